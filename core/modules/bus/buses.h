// A node's event buses. capi/api/bus.toml documents the operations.
//
// Each handle has a task in the background that opens its back end, runs its producer and closes the back
// end. So no operation waits for a broker past its deadline, and buffered events outlive a close.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/bus/backend.h"
#include "core/modules/bus/types.h"
#include "core/rt/notify.h"

namespace aspen::bus {

class Buses final : public module::Module {
 public:
  using Events = std::vector<Event>;

  Buses(const module::Context& context, eventlog::EventLogs& logs, std::string simulated_host, bool networked,
        bool refuses_changes)
      : context_(context),
        logs_(logs),
        simulated_host_(std::move(simulated_host)),
        warns_of_default_(networked),
        refuses_changes_(refuses_changes) {}

  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;

  rt::Task<Result<uint64_t>> open(rt::Cx& cx, std::string name, OpenOptions options);
  void close(uint64_t bus);
  module::Ordered<> emit(uint64_t bus, std::vector<Bytes> events, EmitOptions options);
  module::Ordered<> flush(uint64_t bus);
  // Also of those that are closing. Errors: UNAVAILABLE, with the first failure.
  module::Ordered<> flush_all();
  rt::Task<Result<Statistics>> statistics(rt::Cx& cx, uint64_t bus);
  // The last element is not an event: it has no data, and holds the cursor and `more`.
  rt::Task<Result<Events>> poll(rt::Cx& cx, uint64_t bus, ReadOptions options);

  rt::Task<Result<uint64_t>> subscribe(rt::Cx& cx, uint64_t bus, ReadOptions options);
  rt::Task<Result<Events>> next(rt::Cx& cx, uint64_t subscription);
  void close_subscription(uint64_t subscription);

 private:
  struct Handle;
  struct Subscription;
  using HandlePtr = std::shared_ptr<Handle>;

  Result<HandlePtr> find(uint64_t bus) const;
  rt::Task<Result<>> connect(rt::Cx& cx, Handle& handle);
  // Wakes the idle subscriptions of a broker's bus when it changes.
  rt::Task<Result<>> watch(rt::Cx& cx, Handle& handle, Backend& watcher);
  rt::Task<Result<>> run(rt::Cx& cx, uint64_t bus);
  void wake_subscriptions(const std::string& name);

  const module::Context context_;
  eventlog::EventLogs& logs_;
  const std::string simulated_host_;  // empty on a real node
  bool warns_of_default_;             // once, of a bus without a URL
  const bool refuses_changes_;        // the node's changed_resend is "refuse"
  MemoryBuses memory_;
  std::map<uint64_t, HandlePtr> handles_;  // until their tasks end
  std::map<uint64_t, std::shared_ptr<Subscription>> subscriptions_;
  uint64_t last_id_ = 0;
  rt::Notify ended_;
  std::map<std::string, Statistics> retired_;  // the counts of closed handles, by name
};

}  // namespace aspen::bus
