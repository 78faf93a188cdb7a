#include "core/modules/daemon/daemon_problems.h"

#include <algorithm>
#include <utility>

#include "core/modules/monitor/limits.h"

namespace aspen::monitor {
namespace {

struct DaemonProblemNames {
  std::string_view phase;
  const char* gauge;
};

// By Kind. The last one is that of every other phase.
constexpr std::array<DaemonProblemNames, 6> kDaemonProblemNames{{{"diverged", "diverged"},
                                                                 {"failing", "failing"},
                                                                 {"exited", "fatal"},
                                                                 {"stuck", "stuck"},
                                                                 {"recovering", "unhosted"},
                                                                 {"running", "differed"}}};

}  // namespace

void DaemonProblems::add(std::string name, std::string_view phase, std::string problem) {
  ++checked;
  if (problem.empty()) return;
  size_t index = 0;
  while (index + 1 < counts.size() && kDaemonProblemNames[index].phase != phase) ++index;
  ++counts[index];
  const auto kind = static_cast<Kind>(index);
  named.insert(std::ranges::upper_bound(named, kind, {}, &Daemon::kind),
               {kind, std::move(name), std::move(problem)});
  if (named.size() > kDaemonsNamedMax) named.pop_back();
}

module::Counters DaemonProblems::gauges() const {
  module::Counters all;
  for (size_t i = 0; i < counts.size(); ++i) all[kDaemonProblemNames[i].gauge] = counts[i];
  for (const Daemon& daemon : named) all[module::series("problem", "daemon", daemon.name)] = 1;
  return all;
}

}  // namespace aspen::monitor
