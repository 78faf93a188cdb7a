#include "core/lab/oracles/totals.h"

#include "core/lab/workloads/scripts.h"

namespace aspen::lab {
namespace {

int value_of(Cluster& cluster, const Bytes& key) {
  auto reply = cluster.member(0).replica()->machine().get({key});
  return reply && reply->record ? std::atoi(reply->record->value.c_str()) : 0;
}

}  // namespace

void check_counter(World& world, Cluster& cluster) {
  int sure = 0;
  int maybe = 0;
  for (const Operation& operation : cluster.history().operations()) {
    const WriteCall* write = operation.write();
    if (write == nullptr) continue;
    if (operation.ok() && write->reply.succeeded) ++sure;
    if (operation.ambiguous()) ++maybe;
  }
  int value = value_of(cluster, kCounterKey);
  if (value < sure || value > sure + maybe) {
    world.violate("counter", fmt::format("the counter is {} after {} acknowledged and {} doubtful increments",
                                         value, sure, maybe));
  }
}

void check_bank(World& world, Cluster& cluster) {
  constexpr int kSum = static_cast<int>(kAccounts) * kAccountOpening;
  for (const Operation& operation : cluster.history().operations()) {
    auto* range = std::get_if<RangeCall>(&operation.call);
    if (range == nullptr || !operation.ok()) continue;
    if (range->request.start > account_key(0) || range->reply.more) continue;  // not all of them
    int sum = 0;
    for (const kv::KeyRecord& entry : range->reply.entries) sum += std::atoi(entry.record.value.c_str());
    if (sum != kSum) {
      return world.violate(
          "bank", fmt::format("the accounts held {} instead of {}: {}", sum, kSum, lab::describe(operation)));
    }
  }
  int sum = 0;
  for (size_t i = 0; i < kAccounts; ++i) sum += value_of(cluster, account_key(i));
  if (sum != kSum) world.violate("bank", fmt::format("the accounts hold {} instead of {}", sum, kSum));
}

}  // namespace aspen::lab
