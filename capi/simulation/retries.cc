#include "capi/simulation/retries.h"

#include "capi/simulation/run.h"
#include "core/module/area.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/queue/rows.h"

namespace aspen::simulation {
namespace {

constexpr uint32_t kFewAttempts = 5;
constexpr uint32_t kManyFailures = 3;  // each one doubles the back-off

template <typename Row>
std::vector<Row> rows_in(const kv::StateMachine& store, module::Area area) {
  const Bytes prefix = module::system_key(area, "");
  const auto page = store.range({.start = prefix, .end = prefix_end(prefix)}, kv::Keyspace::system);
  std::vector<Row> rows;
  if (!page) return rows;
  for (const kv::KeyRecord& entry : page->entries) {
    if (Result<Row> row = codec::decode<Row>(entry.record.value, "row")) rows.push_back(*std::move(row));
  }
  return rows;
}

void add_retries(node::Group& group, Retries& retries) {
  const auto* store = dynamic_cast<const kv::StateMachine*>(&group.machine());
  if (store == nullptr) return;
  const auto add = [&](uint32_t failures, uint32_t attempts_max) {
    retries.scarce = retries.scarce || failures + kFewAttempts >= attempts_max || failures >= kManyFailures;
    retries.last = retries.last || (failures > 0 && failures + 1 == attempts_max);
  };
  for (const auto& job : rows_in<coord::board::JobRow>(*store, module::Area::job)) {
    if (!job.ended()) add(job.failures, job.policy.attempts_max);
  }
  for (const auto& item : rows_in<coord::queue::ItemRow>(*store, module::Area::queue)) {
    if (item.token != 0) add(item.attempt - 1, coord::queue::kAttemptsDefault);
  }
}

}  // namespace

Retries survey_retries(Run& run) {
  Retries retries;
  for (uint32_t host = 1; run.is_member(host); ++host) {
    node::Engine* engine = run.hosts()[host].slots[0].machine->engine();
    if (engine == nullptr || engine->groups() == nullptr) continue;
    add_retries(engine->replica()->group(), retries);
    for (const node::Group* group : engine->groups()->all()) {
      if (node::is_named_store_group(group->id())) add_retries(*engine->groups()->find(group->id()), retries);
    }
  }
  return retries;
}

}  // namespace aspen::simulation
