#include "core/base/defaults_gen.h"
#include "core/group/platform.h"
#include "core/module/wiring.h"
#include "core/modules/bus/buses.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::bus {
namespace {

constexpr module::Metric kBusMetrics[] = {
    {"bus_handles", "Open event bus handles of this node."},
    {"bus_subscriptions", "Open event bus subscriptions of this node."},
    {"bus_emitted_total", "Events that this node emitted."},
    {"bus_stored_total", "Emitted events that the back end stored."},
    {"bus_duplicates_total", "Emitted events that the back end had already."},
    {"bus_dropped_total", "Emitted events that the overflow policy or a close dropped."},
    {"bus_retries_total", "Failed attempts to store a batch."},
    {"bus_delivered_total", "Events delivered to polls and subscriptions."},
    {"bus_missed_total", "Unread events that retention removed and a reader skipped."},
    {"bus_buffered_bytes", "Bytes of events that the back end has not acknowledged."},
    {"bus_failing", "1 if the last attempt to store a batch failed."},
};

module::Made make_module(const module::Wiring& wiring) {
  const bool simulated = wiring.node.platform().loop() == nullptr;
  const std::string_view rule = wiring.node.options().defaults.value(defaults::kChangedResend);
  return std::make_unique<Buses>(wiring.context, wiring.get<eventlog::EventLogs>(),
                                 simulated ? wiring.node.options().process.host : "",
                                 wiring.node.options().mode != node::Mode::embedded, rule == "refuse");
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "bus", .needs = "event_logs", .make = make_module, .metrics = kBusMetrics};

}  // namespace aspen::bus
