// The state machine's work for worker threads. It only fills caches: every result is computed
// later, from the current state. So errors are ignored here, and met again there.
#include "core/base/buggify.h"
#include "core/kv/index_numbers.h"
#include "core/kv/limits.h"
#include "core/kv/state_machine.h"

namespace aspen::kv {
namespace {

constexpr size_t kPrefetchKeysMax = 16'384;  // of one apply()
constexpr size_t kWarmUpStepsMax = 64;

// Calls `see` for each single key that the transaction may read or write, in either branch.
template <typename See>
void each_named_key(const Transaction& transaction, const See& see) {
  for (const Compare& compare : transaction.compares) {
    if (!compare.end) see(compare.key);
  }
  for (const std::vector<Op>* branch : {&transaction.then, &transaction.otherwise}) {
    for (const Op& op : *branch) {
      if (!op.key.empty() && op.kind != Op::Kind::step) see(op.key);
      for (const Transaction& nested : op.nested) each_named_key(nested, see);
    }
  }
}

// Adds the rows that end with put leases. They were last used a TTL ago.
void add_rows_of_put_leases(const store::Store& store, uint32_t generation, const std::vector<LeaseId>& ids,
                            std::vector<Bytes>& keys) {
  std::vector<Bytes> leases;
  for (const LeaseId id : ids) leases.push_back(layout::put_lease_key(generation, id));
  const std::unique_ptr<store::Reader> rows = store.prefetch(leases);
  if (!rows) return;
  for (Bytes& key : leases) {
    if (const Result<store::RowPtr> row = rows->find(key); row && *row) {
      const auto lease = layout::decode_lease((*row)->value(), layout::RowKind::put_lease);
      if (lease) keys.push_back(layout::record_key(generation, *lease->own_key));
    }
    keys.push_back(std::move(key));
  }
}

}  // namespace

std::move_only_function<void()> StateMachine::prefetch(std::span<const raft::EntryPtr> entries) {
  const store::Reader* cached = store_->cached();
  bool cold = ASPEN_BUGGIFY("kv-apply-prefetches");
  if (cached == nullptr && !cold) return nullptr;
  prefetched_ = std::make_shared<Prefetched>();
  prefetched_->first = entries.front()->index;
  prefetched_->commands.reserve(entries.size());
  std::vector<Bytes> keys;
  std::vector<LeaseId> ending;
  for (const raft::EntryPtr& entry : entries) {
    const Result<Command>& command = prefetched_->commands.emplace_back(decode(*entry));
    if (!command) break;
    if (command->kind == Command::Kind::leases_expire && command->keyspace == Keyspace::user &&
        ending.size() < kPrefetchKeysMax)
      ending.insert(ending.end(), command->leases.begin(), command->leases.end());
    each_named_key(command->transaction, [&](BytesView key) {
      Bytes row_key = layout::record_key(generation(command->keyspace), key);
      cold = cold || !cached->find(row_key);  // after the first miss, the worker looks
      if (cold && keys.size() < kPrefetchKeysMax) keys.push_back(std::move(row_key));
    });
  }
  if (keys.empty() && ending.empty()) return nullptr;
  return [store = store_, ahead = prefetched_, keys = std::move(keys), generation = generation_,
          ending = std::move(ending)]() mutable {
    if (!ending.empty()) add_rows_of_put_leases(*store, generation, ending, keys);
    ahead->rows = store->prefetch(std::move(keys));
  };
}

StateMachine::WarmUp StateMachine::warm_up(GetRequest request, Keyspace keyspace) const {
  return [store = store_, generation = generation(keyspace), request = std::move(request)] {
    (void)record_at(*store, generation, request.key, request.revision);
  };
}

StateMachine::WarmUp StateMachine::warm_up(RangeRequest request, Keyspace keyspace) const {
  return [store = store_, generation = generation(keyspace), request = std::move(request)] {
    RangePage page(*store, generation, request, {limits::kRangeRowsMax, limits::kRangeRowsMax});
    for (size_t steps = 0; steps < kWarmUpStepsMax; ++steps) {
      if (auto reply = page.step_encoded(); !reply || *reply) return;
    }
  };
}

StateMachine::WarmUp StateMachine::warm_up(const IndexScanRequest& request) const {
  const Index* index = indexes_.find(request.index);
  if (index == nullptr || index->state != Index::State::ready) return [] {};
  return [store = store_, generation = generation_, copy = *index, request = as_stored(request, *index)] {
    (void)scan_index_by_value(*store, generation, copy, request, kWarmUpStepsMax * limits::kRangeRowsMax);
  };
}

}  // namespace aspen::kv
