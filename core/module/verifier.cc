#include "core/module/verifier.h"

#include "core/base/mutant.h"

namespace aspen::module {

Result<> check_fit(const LogSpan& log, raft::Index applied, const std::optional<raft::SnapshotMeta>& restored,
                   const std::string& where) {
  const bool log_follows = restored && restored->index == applied;  // it is begun by the next start
  if (ASPEN_MUTANT("node-verify-state-alone")) return {};
  if (applied > log.last && !log_follows) {
    return fail(Code::CORRUPT, "{}: the state has applied entry {} but the log ends at {}", where, applied,
                log.last);
  }
  if (applied < log.compacted) {
    return fail(Code::CORRUPT, "{}: the state has applied entry {} but the log begins at {}", where, applied,
                log.compacted + 1);
  }
  return {};
}

void StoppedMember::note_missing(const std::string& name, const std::string& contents) {
  if (ASPEN_MUTANT("verify-only-what-is-there")) return;
  note(fail(Code::CORRUPT, "{} is missing, with {}; only another member or a backup can replace it",
            path(name), contents));
}

}  // namespace aspen::module
