// The gauges of queues. The same pass measures the limits that all kinds of objects have.
#include "core/module/steps/limits.h"
#include "core/module/steps/sampling.h"
#include "core/modules/queue/queues.h"
#include "core/modules/queue/rows.h"

namespace aspen::coord {
namespace {

rt::Task<Result<>> add_queue_gauges(module::SystemStore* store, const std::function<uint64_t()>& capacity,
                                    rt::Cx& cx, std::string name, Header header,
                                    module::ObjectGauges& gauges) {
  if (header.kind == Kind::job_board) co_return Result<>();
  module::note_use(gauges.limits, "object_bytes", header.bytes, grown_limit(kObjectBytesMax, capacity()),
                   name);
  module::note_use(gauges.limits, "object_claims", header.claims, kClaimsMax, name);
  if (header.kind != Kind::queue) co_return Result<>();
  ASPEN_CO_TRY(const queue::State state, queue::decode_state(header.state));
  if (!state.exists) co_return Result<>();
  module::note_use(gauges.limits, "queue_items", state.items(), state.settings.items_max, name);
  module::note_use(gauges.limits, "queue_dedup_ids", state.seen,
                   grown_limit(queue::kDedupIdsMax, capacity(), queue::kDedupIdBytes), name);
  gauges.add("ready", name, state.ready.size);
  gauges.add("in_flight", name, state.in_flight);
  gauges.add("dead", name, state.dead);
  gauges.add("acked_total", name, state.acked);
  if (state.ready.size == 0) co_return Result<>();
  const Bytes key = queue::row_key(name, state.generation, queue::Table::item, sortable(state.ready.head));
  ASPEN_CO_TRY(const std::optional<Bytes> row, co_await first_value(cx, *store, key, key + '\0'));
  ASPEN_CO_TRY(const auto item, codec::decode<queue::ItemRow>(row.value_or(""), "queue item"));
  if (item.due != 0) gauges.add_waiting(name, item.ready_since());
  co_return Result<>();
}

}  // namespace

rt::Task<Result<>> Queues::sample(rt::Cx& cx) {
  return sample_objects(cx, *context_.store, "", std::bind_front(add_queue_gauges, context_.store, capacity_),
                        sampled_);
}

}  // namespace aspen::coord
