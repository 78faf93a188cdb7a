#include "capi/simulation/leaks.h"

#include "capi/simulation/run.h"
#include "core/modules/queue/queues.h"

namespace aspen::simulation {
namespace {

struct Counted {
  const char* module;
  const char* count;
  const char* progress;
  const char* what;
};
constexpr Counted kCounted[] = {{"rpc", "requests_pending", "requests_started_total", "calls"},
                                {"jobs", "handlers_running", "attempts_total", "jobs"},
                                {"queues", "handlers_running", "", "queue items"}};

using QueueList = std::vector<coord::queue::Info>;

rt::Task<Result<QueueList>> list_queues(rt::Cx& cx, coord::Queues& queues) {
  QueueList all;
  for (;;) {
    ASPEN_CO_TRY(const QueueList page, co_await queues.list(cx, all.empty() ? "" : all.back().name));
    if (page.empty()) co_return all;
    all.insert(all.end(), page.begin(), page.end());
  }
}

}  // namespace

void Leaks::opened(const void* handle, std::string node, std::string_view kind) {
  const std::lock_guard lock(mutex_);
  handles_.insert_or_assign(handle, Handle{std::move(node), kind == "held" ? "lock or permit" : kind});
}

void Leaks::closed(const void* handle) {
  const std::lock_guard lock(mutex_);
  handles_.erase(handle);
}

bool Leaks::is_open(std::string_view kind) {
  const std::vector<HostedNode*> nodes = run_.nodes();
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(handles_, [&](const auto& entry) {
    return entry.second.kind == kind &&
           std::ranges::find(nodes, entry.second.node, &HostedNode::id) != nodes.end();
  });
}

bool Leaks::settle() {
  if (settled_ || run_.failed() || run_.stopped()) return true;
  run_.take_inputs();
  if (!began_) {
    began_ = run_.now();
    run_.faults.heal();
  }
  const bool lists = reading_ == 0;
  const bool had_list = listed_;
  for (HostedNode* node : run_.nodes()) {
    if (lists || !node->takes_items) sample(*node);
  }
  const auto stuck = std::ranges::find_if(gauges_, [](const auto& entry) { return !entry.second.moved; });
  const bool waits = stuck != gauges_.end() || (reading_ > 0 && !had_list);
  if (waits && run_.now() < *began_ + kSettleTimeMax) return false;
  if (stuck != gauges_.end()) {
    run_.fail(fmt::format("unanswered {}: {} after the test has ended for {}; answer, ack or nack each one",
                          stuck->first, stuck->second.count, duration_text(kSettleTimeMax)));
  }
  check_handles();
  return settled_ = true;
}

void Leaks::record(const std::string& what, uint64_t count, uint64_t progress) {
  Gauge& gauge = gauges_.try_emplace(what, Gauge{count, progress}).first->second;
  gauge.moved = gauge.moved || count == 0 || count < gauge.count || progress != gauge.progress;
  gauge.count = count;
}

void Leaks::sample(HostedNode& node) {
  size_t number = 0;
  node.visit_stores([&](const node::StoreClient& store) {
    const std::string in_store = number++ > 0 ? fmt::format(" in its store {}", number) : "";
    for (const auto& module : store.modules->all()) {
      for (const Counted& counted : kCounted) {
        if (std::string_view(module->name()) != counted.module) continue;
        module::Counters counters = module->status();
        record(fmt::format("{} on {} (node {:.8}){}", counted.what, run_.hosts()[node.host()].name, node.id(),
                           in_store),
               counters[counted.count], counters[counted.progress]);
      }
    }
    if (!node.takes_items) return;
    ++reading_;
    store.operations
        ->spawn("list queues", [&queues = store.modules->get<coord::Queues>()](
                                   rt::Cx& cx) { return list_queues(cx, queues); })
        .then([this, in_store](rt::Outcome<QueueList> outcome) {
          listed_ = --reading_ == 0 || listed_;
          for (const coord::queue::Info& queue : std::move(outcome).result().value_or(QueueList()))
            record(fmt::format("items of the queue {:?}{}", queue.name, in_store), queue.in_flight,
                   queue.acked);
        });
  });
}

void Leaks::check_handles() {
  std::map<std::string_view, size_t> left;
  const std::lock_guard lock(mutex_);
  for (const Host::Slot& slot : run_.hosts()[0].slots) {
    const HostedNode& node = *slot.node;
    if (!node.closed() && !node.adopted) ++left["node"];
    // Bindings close a node's handles with it; in C each has to be freed.
    if (node.closed() && run_.options().scheduled) continue;
    for (const auto& [key, handle] : handles_) {
      if (handle.node == node.id()) ++left[handle.kind];
    }
  }
  std::string text;
  for (const auto& [kind, count] : left)
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", kind, count);
  if (!text.empty())
    run_.fail(fmt::format("the test has leaked handles: {}; close each one before it returns", text));
}

}  // namespace aspen::simulation
