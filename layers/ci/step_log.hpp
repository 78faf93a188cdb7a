// The log of one attempt, as its runner writes it: chunks in the store while the step runs, and one blob at
// its end if it is long. Secrets are masked before anything is cut into chunks.
//
// Thread safety: one thread writes and another flushes. seal() and the methods after it require that both
// have ended.
#pragma once

#include "layers/ci/ledger.hpp"
#include "layers/ci/masker.hpp"

namespace ci {

class StepLog {
 public:
  // Chunks are written only while the step's claim has this lease.
  StepLog(const Ledger& ledger, uint64_t run, const StepState& step, uint64_t lease);

  void hide(string_view secret);
  void write(string_view bytes);
  // A line of the runner's own.
  void note(const string& text);
  // For a message that is stored elsewhere.
  string masked(const string& text) const;
  bool mentions(string_view words);
  // Stores a chunk if one is due. After a failure the next call tries again.
  void flush();

  // Uploads the log if it is long. May be repeated.
  void seal();
  // Stores the rest with the attempt's result.
  void commit(aspen::Transaction& txn) const;
  // The attempt has lost its claim, so its chunks stay.
  void disown() { digest_.clear(); }
  // After the commit: deletes the chunks that the blob replaces.
  void drop_chunks() const;

 private:
  void append(string_view shown);

  const Ledger& ledger_;
  const string prefix_, claim_, pin_;
  const uint64_t lease_;
  std::mutex mutex_;
  Masker secrets_;  // never fed
  Masker masker_;
  string text_;
  string tail_;  // the end of what did not fit
  size_t stored_ = 0;
  size_t chunks_ = 0;
  Clock::time_point flushed_at_;
  string digest_;
};

}  // namespace ci
