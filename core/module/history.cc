#include "core/module/history.h"

#include "core/base/mutant.h"
#include "core/kv/cluster_versions.h"
#include "core/module/steps/object.h"

namespace aspen::module {
namespace {

constexpr uint64_t kRestoredRevisionMin = uint64_t{1} << 40;

}  // namespace

Bytes history_key() {
  return system_key(Area::blob_index, "history");
}

Bytes restore_key() {
  return system_key(Area::placement, "restore");
}

Bytes log_gap_key(std::string_view log) {
  return system_key(Area::blob_index, "restored-log/").append(log);
}

std::string new_history_id(rt::Env& env) {
  const uint64_t high = env.random_u64();
  return fmt::format("{:016x}{:016x}", high, env.random_u64());
}

History decode_history(BytesView row) {
  return codec::decode<History>(row, "history").value_or(History());
}

Result<History> history_of(coord::Object& object) {
  if (object.index() < kRestoredRevisionMin || object.cluster_version() < kv::kClusterVersionHistories ||
      ASPEN_MUTANT("restore-repeats-ids"))
    return History();
  ASPEN_TRY(const std::optional<Bytes> row, object.get(history_key()));
  return row ? decode_history(*row) : History();
}

rt::Task<Result<Gap>> gap_of_log(rt::Cx& cx, SystemStore& store, std::string log) {
  ASPEN_CO_TRY(const kv::GetReply whole, co_await store.get(cx, {history_key()}));
  ASPEN_CO_TRY(const kv::GetReply alone, co_await store.get(cx, {log_gap_key(log)}));
  const Gap of_cluster = whole.record ? decode_history(whole.record->value).gap : Gap();
  const Gap own = alone.record ? codec::decode<Gap>(alone.record->value, "gap").value_or(Gap()) : Gap();
  co_return ASPEN_MUTANT("restore-lets-logs-expire") ? Gap() : own.end > of_cluster.end ? own : of_cluster;
}

}  // namespace aspen::module
