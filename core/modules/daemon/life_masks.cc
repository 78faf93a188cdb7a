#include "core/modules/daemon/life_masks.h"

#include "core/base/hash.h"
#include "core/base/mutant.h"
#include "core/kv_service/named_store.h"
#include "core/module/history.h"

namespace aspen::daemon {
namespace {

// Only a restore takes a store this far.
constexpr uint64_t kLeaptRevisionsMin = uint64_t{1} << 36;
// A later restore is ahead of an earlier one by the time between them, which has to cover its outputs.
constexpr uint64_t kOutputsPerRevision = 16;

uint64_t first_revision(const module::Context& node) {
  return node.named == nullptr ? 0 : node::first_revision_of_store(node.named->id);
}

}  // namespace

rt::Task<Result<LastRestore>> read_last_restore(rt::Cx& cx, module::SystemStore& store) {
  ASPEN_CO_TRY(const kv::GetReply row, co_await store.get(cx, {module::restore_key()}));
  if (!row.record) co_return LastRestore();
  LastRestore restore{row.record->mod_revision};
  const Hash mixed = hash("aspen restore mask", {row.record->value, std::to_string(restore.revision)});
  for (size_t i = 0; i < sizeof restore.mask && !ASPEN_MUTANT("restore-repeats-outputs"); ++i)
    restore.mask = (restore.mask << 8U) | static_cast<uint8_t>(mixed[i]);
  co_return restore;
}

uint64_t store_mask(const module::Context& node, uint64_t life) {
  const uint64_t first = first_revision(node);
  if (life >= first && life < first + node::kNamedRevisionsApart) return 0;
  return first / node::kNamedRevisionsApart * node::kNamedRevisionsEnd;
}

uint64_t actor_output_floor(const module::Context& node, uint64_t revision) {
  const uint64_t passed = revision - std::min(revision, first_revision(node));
  return passed < kLeaptRevisionsMin ? 0 : passed * kOutputsPerRevision;
}

}  // namespace aspen::daemon
