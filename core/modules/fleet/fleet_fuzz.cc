// Decodes the input as a placement rule or a group, and supervises a group that is valid.
#include <cstdlib>

#include "core/modules/fleet/supervisor.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::daemon;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<FleetRow>(bytes) || !codec::refused_or_canonical<Tie>(bytes)) std::abort();

  Result<Group> group = parse_group("g", {.value = Bytes(bytes)});
  if (!group) return 0;
  group->members.resize(group->spec.members.size());
  Supervisor supervisor(*group, size, 0);
  for (const TimeNs now : {TimeNs{0}, kSupervisionTimeMax}) {
    for (const Supervisor::Action& action : supervisor.step(*group, now)) {
      if (action.kind != Supervisor::Action::Kind::start) std::abort();  // no member exists
    }
  }
  return 0;
}
