// Compares a producer's duplicates with their originals, on the leader.
//
// The state knows the offsets of a producer's last run only, and a record does not name its producer. So
// earlier originals are searched by content: the log must have equal records, in that order, before the run.
// A search resumes where the producer's last one ended, so a long resend reads the log about once.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <span>

#include "core/module/module.h"
#include "core/modules/eventlog/state.h"

namespace aspen::eventlog {

class Originals {
 public:
  using Find = std::function<rt::Task<Result<Found>>(rt::Cx&, Query)>;
  explicit Originals(Find find) : find_(std::move(find)) {}

  // Returns none, changed or uncompared. Errors: those of `find`.
  // Requires: `append` has a rule and records, of which `skipped` counts at least one.
  rt::Task<Result<Remark>> compare(rt::Cx& cx, uint64_t session, const Append& append, Appended skipped,
                                   ProducerRow producer);
  void clear() { progress_.clear(); }

 private:
  using Records = std::span<const BytesView>;
  struct Wanted {
    uint64_t session = 0;
    const Append& append;
    Records records;
    uint64_t before = 0;  // the originals have lower offsets
  };
  struct Scan {
    Mark start;
    uint64_t end = 0;  // the offset after the last record that it read
    bool matched = false;
  };
  struct Progress {
    uint64_t session = 0;
    uint64_t sequence = 0;  // the next one
    uint64_t offset = 0;    // after the last match
    bool earliest = false;  // the session's later records cannot have originals before `offset`
  };

  rt::Task<Result<Remark>> compare_at(rt::Cx& cx, Records records, uint64_t offset);
  rt::Task<Result<Remark>> search(rt::Cx& cx, Wanted wanted);
  rt::Task<Result<Scan>> scan(rt::Cx& cx, Wanted wanted, Mark from);
  void remember(const Wanted& wanted, uint64_t offset, bool earliest);

  const Find find_;
  std::map<std::string, Progress> progress_;  // of at most kProducersMax producers
};

}  // namespace aspen::eventlog
