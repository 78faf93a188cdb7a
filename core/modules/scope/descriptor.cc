#include "core/module/wiring.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/scope/scopes.h"

namespace aspen::scope {
namespace {

constexpr module::Metric kMetrics[] = {
    {"scopes_open", "Scopes that this node owns."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Scopes>(wiring.context, wiring.get<coord::Client>(), wiring.get<jobs::Jobs>(),
                                  wiring.get<daemon::Daemons>(), wiring.get<daemon::Fleet>(), wiring.node);
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "scopes",
                                            .needs = "coord jobs daemon fleet",
                                            .make = make_module,
                                            .metrics = kMetrics,
                                            .per_store = true};

}  // namespace aspen::scope
