// Unpins the oldest results that are blobs while this member is short of space or slots for blobs.
//
// The jobs and their deduplication ids stay.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::jobs {

class LargeResults {
 public:
  static constexpr DurationNs kKeptMin = 15 * kSecond;  // so that a caller who waits gets its result

  LargeResults(const module::Context& context, Jobs& jobs, blob::Blobs& blobs)
      : context_(context), jobs_(jobs), blobs_(blobs) {}

  // Until it is cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  void report(module::Counters& counters) const;

 private:
  struct Candidate {
    std::string kind;
    Bytes key;
    board::KeptRow row;
  };
  // Of the last result of a kind that went.
  struct Cut : board::CutRow {
    Bytes key = {};
  };

  rt::Task<Result<std::multimap<WallNs, Candidate>>> find_oldest(rt::Cx& cx);
  // Returns the bytes that it has freed.
  rt::Task<Result<uint64_t>> unpin(rt::Cx& cx, const Candidate& result);
  rt::Task<Result<>> relieve(rt::Cx& cx, blob::Collected excess);

  const module::Context& context_;
  Jobs& jobs_;
  blob::Blobs& blobs_;
  std::map<std::string, Cut> cuts_;
};

}  // namespace aspen::jobs
