// Decodes the input as every message and record, then judges decoded holdings.
#include <cstdlib>

#include "core/modules/copies/cut.h"
#include "core/modules/copies/group_archive.h"
#include "core/modules/copies/program_groups.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::copies;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Request>(bytes) || !codec::refused_or_canonical<Reply>(bytes) ||
      !codec::refused_or_canonical<GroupRecord>(bytes) || !codec::refused_or_canonical<GroupRow>(bytes)) {
    std::abort();
  }
  const Result<Holdings> holdings = codec::decode<Holdings>(bytes, "input");
  if (!holdings) return 0;
  Census census{.members = {.members = {{.address = {}}}}, .answers = {{NodeId(), *holdings}}};
  for (const bool departs : {false, true}) {
    if (departs) census.departure = {NodeId(), true};
    (void)merge_inspections(census);
    const module::Shortfall groups = judge_program_groups(census, {});
    if (groups.lost.count + groups.lacking.count > holdings->parts.size()) std::abort();
  }
  (void)choose_captures({{NodeId(), {holdings->parts}}});
  return 0;
}
