#include "core/modules/jobs/board/rows.h"

#include "core/module/system_store.h"

namespace aspen::coord::board {

Bytes row_key(std::string_view kind, Table table, BytesView rest) {
  Bytes key = module::system_key(module::Area::job, kind) + '\0' + static_cast<char>(table);
  key += rest;
  return key;
}

Bytes schedule_key(std::string_view kind, std::string_view name) {
  return (module::system_key(module::Area::job_schedule, kind) + '\0').append(name);
}

Bytes failure_key(std::string_view kind, uint64_t id, uint32_t attempt) {
  return row_key(kind, Table::failure, sortable(id) + static_cast<char>(attempt % kFailuresMax));
}

Lane* State::find_lane(const Policy& policy) {
  for (Lane& lane : lanes) {
    if (lane.rank == policy.rank && lane.tags == policy.tags) return &lane;
  }
  return nullptr;
}

void State::join_lane(const Policy& policy, size_t count) {
  if (find_lane(policy) == nullptr) lanes.push_back({++last_number, policy.rank, policy.tags});
  find_lane(policy)->jobs += count;
}

uint64_t State::ready_runs() const {
  uint64_t runs = 0;
  for (const Lane& lane : lanes) runs += lane.ordered() ? lane.ready.size : 0;
  return runs;
}

Result<State> State::decode(BytesView bytes) {
  ASPEN_TRY(State state, decode_state<State>(bytes));
  state.counts.resize(kStatusCount);
  state.totals.resize(kStatusCount);
  return state;
}

}  // namespace aspen::coord::board
