#include "core/modules/inspect/own_listing.h"

#include "core/modules/stores/stores.h"
#include "core/rt/tree.h"

namespace aspen::inspect {
namespace {

// By the end of an operation's name. The first match counts.
constexpr std::pair<std::string_view, const char*> kAwaited[] = {
    {"lock_acquire", "the lock"},
    {"semaphore_acquire", "permits"},
    {"election_campaign", "the leadership"},
    {"rate_limiter_acquire", "its turn"},
    {"barrier_wait", "the other parties"},
    {"held_wait_lost", "the end of the hold"},
    {"keep_lease", "the end of the lease"},
    {"queue_take", "an item"},
    {"service_next", "calls"},
    {"service_receive", "the caller's next part"},
    {"service_send", "the reader"},
    {"stream_send", "the reader"},
    {"stream_next", "the next part"},
    {"host_next", "work"},
    {"worker_next", "work"},
    {"worker_turn", "its steps, timers, signals or children"},
    {"subscription_next", "messages"},
    {"sequence_next", "the cluster"},
    {"_next", "changes"},
    {"_result", "the end of the job"},
    {"_drain", "running handlers"},
    {"_wait", "its condition"},
    {"_call", "a reply"},
    {"_call_all", "replies"},
};

// The store's operations are named in words inside the engine.
std::string public_name(const module::Activity& operation) {
  std::string name = operation.name == "watch" ? "watch_next" : operation.name;
  std::ranges::replace(name, ' ', '_');
  return operation.on_key ? "kv_" + name : name;
}

const char* awaited_by(std::string_view name) {
  for (const auto& [ending, awaited] : kAwaited) {
    if (name.ends_with(ending)) return awaited;
  }
  return "the cluster";
}

bool needs_store(std::string_view name) {
  constexpr std::string_view kWithout[] = {"service_",        "rpc_",      "subscription_",
                                           "channel_publish", "producer_", "mesh_"};
  return std::ranges::none_of(kWithout, [&](std::string_view prefix) { return name.starts_with(prefix); });
}

DurationNs time_left(TimeNs deadline, TimeNs now) {
  return deadline == kNever ? 0 : std::max<DurationNs>(deadline - now, 1);
}

Entry gap(size_t listed) {
  return {.awaits = fmt::format("only the first {} entries of this node are listed", listed)};
}

}  // namespace

module::Activities gather(module::Host& node) {
  module::Activities all;
  node.list_operations(all);
  std::erase_if(
      all, [](const module::Activity& one) { return one.name == "inspect" || one.name == "wait_revoked"; });
  for (module::Activity& one : all) {
    one.name = public_name(one);
    if (!needs_store(one.name)) one.awaits.clear();
    one.awaits.insert(0, awaited_by(one.name));  // before the node's obstacle, if it has one
  }
  const auto add = [&](const std::string& store, module::ModuleSet& modules) {
    const size_t first = all.size();
    for (const auto& one : modules.all()) {
      if (auto* inspected = dynamic_cast<module::Inspected*>(one.get())) inspected->list_activities(all);
    }
    for (size_t i = first; i < all.size(); ++i) all[i].store = store;
  };
  add("", node.modules());
  for (const auto& [store, modules] : node.modules().get<stores::Stores>().in_use()) add(store, *modules);
  return all;
}

std::vector<Entry> to_entries(module::Activities all, TimeNs now, DurationNs age_min) {
  std::erase_if(all, [&](const module::Activity& one) { return now - one.since < age_min; });
  std::ranges::sort(
      all, {}, [](const module::Activity& one) { return std::pair(one.since, one.kind != Kind::handler); });
  std::vector<Entry> entries;
  std::map<uint64_t, uint32_t> handlers;
  size_t bytes = 0;
  for (module::Activity& one : all) {
    if (entries.size() + 1 == kEntriesMax || bytes > kListingBytesMax) {
      entries.push_back(gap(entries.size()));
      break;
    }
    const auto parent = handlers.find(one.origin.handler);
    const Entry& entry = entries.emplace_back(Entry{.kind = one.kind,
                                                    .name = std::move(one.name),
                                                    .object = std::move(one.object),
                                                    .store = std::move(one.store),
                                                    .age = now - one.since,
                                                    .time_left = time_left(one.deadline, now),
                                                    .parent = parent != handlers.end() ? parent->second : 0,
                                                    .origin = one.origin,
                                                    .awaits = std::move(one.awaits),
                                                    .caller = one.caller,
                                                    .units = one.units,
                                                    .capacity = one.capacity,
                                                    .abandoned = one.abandoned,
                                                    .on_key = one.on_key});
    if (one.kind == Kind::handler) handlers[one.origin.handler] = static_cast<uint32_t>(entries.size());
    bytes += entry.object.size() + entry.store.size() + entry.awaits.size();
  }
  return entries;
}

std::vector<Entry> engine_entries(rt::Executor& executor) {
  constexpr Kind kKinds[] = {Kind::region, Kind::task, Kind::obligation};
  const TimeNs now = executor.now();
  std::vector<Entry> entries;
  for (rt::Tree::Entry& one : rt::Tree::list(executor, kEntriesMax)) {
    entries.push_back({.kind = kKinds[std::to_underlying(one.kind)],
                       .name = std::move(one.name),
                       .age = one.since != kNever ? now - one.since : 0,
                       .time_left = time_left(one.deadline, now),
                       .parent = static_cast<uint32_t>(one.parent),
                       .awaits = std::move(one.state)});
  }
  if (entries.size() == kEntriesMax) entries.back() = gap(kEntriesMax - 1);
  return entries;
}

}  // namespace aspen::inspect
