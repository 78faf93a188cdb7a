// Unpins the oldest results that are blobs while this member is short of space or slots for blobs. All stores
// share that space, so there is one of these on each member, whichever stores it holds.
//
// The jobs and their deduplication ids stay.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/stores/stores.h"

namespace aspen::jobs {

class LargeResults final : public module::Module {
 public:
  static constexpr DurationNs kKeptMin = 15 * kSecond;  // so that a caller who waits gets its result

  LargeResults(const module::Context& context, Jobs& jobs, blob::Blobs& blobs, stores::Stores& stores)
      : context_(context), jobs_(jobs), blobs_(blobs), stores_(stores) {}

  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;

 private:
  struct Candidate {
    std::string store;
    std::string pin;  // which names the kind and its store
    Bytes key;
    Bytes readers;  // its prefix in Table::needed
    board::KeptRow row;
  };
  using Oldest = std::multimap<WallNs, Candidate>;

  rt::Task<Result<>> add_oldest(rt::Cx& cx, std::string store, Jobs& jobs, Oldest& oldest);
  rt::Task<Result<Oldest>> find_oldest(rt::Cx& cx);
  // Returns the bytes that it has freed on this member.
  rt::Task<Result<uint64_t>> unpin(rt::Cx& cx, const Candidate& result);
  rt::Task<Result<>> relieve(rt::Cx& cx, blob::Collected excess);
  rt::Task<Result<>> run(rt::Cx& cx);

  const module::Context context_;
  Jobs& jobs_;
  blob::Blobs& blobs_;
  stores::Stores& stores_;
  // By pin: the last result that was looked at, and the last that went.
  std::map<std::string, Bytes> passed_;
  std::map<std::string, board::CutRow> cuts_;
  std::optional<rt::Join<>> running_;
};

}  // namespace aspen::jobs
