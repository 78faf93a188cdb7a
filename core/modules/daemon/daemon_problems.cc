#include "core/modules/daemon/daemon_problems.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "core/module/series.h"

namespace aspen::daemon {
namespace {

struct DaemonProblemNames {
  std::string_view phase;
  const char* gauge;
  bool failure;
  const char* remedy;
};

// By Kind. The last one is that of every other phase.
constexpr DaemonProblemNames kDaemonProblemNames[] = {
    {"diverged", "diverged", true, "deploy the earlier code again, or run `aspen daemon accept`"},
    {"failing", "failing", true, "correct its code, or start a host on which it works"},
    {"exited", "fatal", true, "correct its code, then run `aspen daemon resume`"},
    {"stuck", "stuck", false, "find out what it waits for, or run `aspen force restart`"},
    {"recovering", "unhosted", false,
     "start a program that registers its kind, in a version that can read it"},
    {"revoked", "revoked", false, "run `aspen daemon resume` with the team's new ticket, or stop it"},
    {"quarantining", "quarantining", false,
     "run `aspen daemon quarantine NAME`, correct the cause, then add --retry-all"},
    {"running", "differed", false, "it still serves; check its state and correct its code"},
};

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

module::Diagnosis DaemonProblems::diagnosis(const std::optional<Result<>>& listed) const {
  constexpr const char* kList = "run `aspen daemon list`";
  if (!listed) return {"daemons", "not checked without a quorum"};
  if (!*listed && listed->error().code == Code::PERMISSION_DENIED)
    return {"daemons", "not checked: the ticket lacks the permission daemon"};
  if (!*listed && listed->error().code == Code::UNSUPPORTED)
    return {"daemons", "the members run a release without daemons"};
  module::Diagnosis found{"daemons", fmt::format("{} checked, and none has a problem", checked)};
  for (const Daemon& daemon : named) {
    const DaemonProblemNames& kind = kDaemonProblemNames[std::to_underlying(daemon.kind)];
    found.problems.push_back({kind.failure, daemon.problem, kind.remedy});
  }
  if (const uint64_t all = std::reduce(counts.begin(), counts.end()); all > named.size())
    found.problems.push_back({false, fmt::format("more daemons have problems: {} in all", all), kList});
  if (!*listed) {
    found.problems.push_back(
        {false, fmt::format("only {} daemons were checked: {}", checked, listed->error().message), kList});
  }
  return found;
}

}  // namespace aspen::daemon
