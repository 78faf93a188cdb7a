// Decodes the input as every message and record, then judges decoded holdings.
#include <cstdlib>

#include "core/modules/copies/cut.h"
#include "core/modules/copies/group_archive.h"
#include "core/modules/copies/program_groups.h"
#include "core/modules/copies/survey.h"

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
  const auto census = std::make_shared<replicas::Census>(raft::Config{.members = {{.address = {}}}});
  census->add({}, holdings->parts, holdings->faults.value_or(std::vector<replicas::Fault>()));
  for (const bool flag : {false, true}) {
    (void)merge_inspections(holdings->shortfalls, flag);
    for (const Part& part : holdings->parts) {
      const replicas::Entry entry{"name", part.group, flag ? 3U : 0U, {NodeId()}};
      const replicas::Object object{census, entry, quorum_of(*census, entry)};
      if (judge_health(object).is_fine() && !judge_readiness(object, {}).is_fine()) std::abort();
      (void)judge_loss(object, {NodeId()});
      (void)judge_removal(object, {NodeId(), true}, {NodeId()});
      (void)plan_recovery(*census, entry);
    }
  }
  (void)choose_captures({{NodeId(), {holdings->parts}}});
  return 0;
}
