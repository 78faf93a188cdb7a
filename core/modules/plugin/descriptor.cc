#include "core/group/platform.h"
#include "core/module/wiring.h"
#include "core/modules/plugin/plugins.h"

namespace aspen::plugin {
namespace {

constexpr module::Metric kMetrics[] = {
    {"plugins_loaded", "Plug-ins in this node."},
    {"plugins_calls_running", "Their running calls."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Plugins>(wiring.context, wiring.node.platform().loop());
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "plugins", .make = make_module, .metrics = kMetrics, .per_store = true};

}  // namespace aspen::plugin
