#include "core/modules/daemon/placement/versions.h"

#include "core/base/mutant.h"

namespace aspen::daemon {

std::string foreign_part(const Reads& reads, uint32_t version, const std::vector<uint32_t>& compatible) {
  const auto is_foreign = [&](uint32_t other) {
    return other != version && std::ranges::count(compatible, other) == 0;
  };
  if (reads.snapshot > version && is_foreign(reads.snapshot) &&
      !ASPEN_MUTANT("daemon-restores-newer-snapshot"))
    return fmt::format("the snapshot of version {}", reads.snapshot);
  if (reads.events && is_foreign(*reads.events) && !ASPEN_MUTANT("daemon-replays-other-version"))
    return fmt::format("the events of version {}", *reads.events);
  return {};
}

Result<> check_understands(const Reads& reads, uint32_t version, const std::vector<uint32_t>& compatible) {
  const std::string part = foreign_part(reads, version, compatible);
  if (part.empty()) return {};
  return fail(Code::NOT_FOUND, "has version {}, which is not `compatible` with {}", version, part);
}

}  // namespace aspen::daemon
