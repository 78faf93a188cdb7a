#include "core/lab/operations/member_steps.h"

#include <fmt/ranges.h>

#include "core/modules/blob/blobs.h"
#include "core/modules/copies/copies.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/monitor/monitor.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kMembersChange = "members change";
constexpr const char* kOnlyCopy = "only-copy";  // the log's name, or the blob's pin
constexpr DurationNs kJoinTime = 120 * kSecond;

NodeId id_of(Console& console, Machine& machine) {
  console.world.run_until([&] { return machine.engine() != nullptr; }, kJoinTime);
  return machine.engine() != nullptr ? machine.engine()->id() : NodeId();
}

struct OnlyCopy {
  bool is_log = false;
  std::string name = {};  // as messages give it
  NodeId holder = {};
};

rt::Task<Result<>> make_only_copy(rt::Cx& cx, Visit at, OnlyCopy& made) {
  if (made.is_log) {
    ASPEN_CO_TRY(const eventlog::Info log,
                 co_await module_at<eventlog::EventLogs>(at).configure(cx, kOnlyCopy, {.replicas = 1}));
    if (!at.dead()) made = {true, log.name, log.nodes.at(0)};
  } else {
    ASPEN_CO_TRY(const blob::Info blob,
                 co_await module_at<blob::Blobs>(at).put(cx, blob_content(kOnlyCopy, 100),
                                                         {.replicas = 1, .pin = kOnlyCopy}));
    if (!at.dead()) made = {false, blob.digest, blob.holders.at(0)};
  }
  co_return Result<>();
}

rt::Task<Result<>> expect_refusal(rt::Cx& cx, Visit at, OnlyCopy lost) {
  const auto removed = co_await module_at<copies::Copies>(at).remove_member(cx, lost.holder, false);
  if (removed) co_return fail(Code::INTERNAL, "it succeeds, and loses {}", lost.name);
  const bool named =
      removed.error().code == Code::INVALID_ARGUMENT && removed.error().message.contains(lost.name);
  co_return named ? Result<>() : std::unexpected(removed.error());
}

rt::Task<Result<>> expect_loss_reported(rt::Cx& cx, Visit at, OnlyCopy lost) {
  ASPEN_CO_TRY(const monitor::Health health, co_await module_at<monitor::Monitor>(at).health(cx));
  if (health.state == monitor::HealthState::healthy)
    co_return fail(Code::INTERNAL, "the cluster is healthy, but {} is lost", lost.name);
  const std::string problems = fmt::format("{}", fmt::join(health.problems, "; "));
  if (health.state == monitor::HealthState::unhealthy && problems.contains(lost.name)) co_return Result<>();
  co_return fail(Code::UNAVAILABLE, "{} is not reported as lost: {}", lost.name, problems);
}

rt::Task<Result<>> give_up(rt::Cx& cx, Visit at, OnlyCopy lost) {
  if (!lost.is_log) {
    ASPEN_CO_CHECK(co_await module_at<blob::Blobs>(at).unpin(cx, lost.name, kOnlyCopy));
    co_return Result<>();
  }
  const Result<> erased = co_await module_at<eventlog::EventLogs>(at).erase(cx, lost.name);
  co_return !erased && erased.error().code == Code::NOT_FOUND ? Result<>() : erased;
}

}  // namespace

bool remove_node(Console& console, const Machine& machine, NodeId node, bool force) {
  return console.insist(
      kMembersChange, fmt::format("member remove {}", machine.index()),
      [node, force](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
        ASPEN_CO_CHECK(co_await module_at<copies::Copies>(at).remove_member(cx, node, force));
        co_return Result<>();
      });
}

bool add_member(Console& console) {
  console.begin_faults(console.any_expendable());
  return await_join(console, console.cluster.add_member());
}

bool await_join(Console& console, Machine& machine) {
  console.world.note(machine.index(), "operator", "joins");
  if (console.world.run_until([&] { return machine.engine() != nullptr; },
                              kJoinTime + 2 * console.faults_mean))
    return true;
  console.world.violate(kMembersChange, fmt::format("node {} does not join", machine.index()));
  return false;
}

bool remove_member(Console& console, Machine& machine) {
  Cluster& cluster = console.cluster;
  const NodeId node = id_of(console, machine);
  const size_t index = *cluster.index_of(machine);
  const std::optional<size_t> expendable = console.any_expendable();
  console.begin_faults(cluster.size() > 3 && expendable != index ? expendable : std::nullopt);
  cluster.expect_removal(index);
  const auto incarnation = machine.incarnation();
  if (!remove_node(console, machine, node, false)) return false;
  // One that was down may have gone with its copies, and three replicas survive only one such loss.
  if (machine.engine() == nullptr || machine.incarnation() != incarnation) cluster.expendable = SIZE_MAX;
  cluster.retire(index);
  cluster.renew_ticket();
  return true;
}

bool remove_dead_member(Console& console, Machine& machine) {
  const NodeId node = id_of(console, machine);
  console.cluster.retire(*console.cluster.index_of(machine));
  console.begin_faults();
  return remove_node(console, machine, node, false);
}

bool lose_only_copy(Console& console) {
  OnlyCopy lost{.is_log = console.random.chance(0.5)};
  const auto with = [&lost](auto command) {
    return [&lost, command](rt::Cx& cx, Visit at) { return command(cx, at, lost); };
  };
  if (!console.insist(kMembersChange, "store one copy", with(make_only_copy))) return false;
  for (size_t i = 0; i < console.cluster.size(); ++i) {
    Machine& machine = console.cluster.member(i);
    if (id_of(console, machine) != lost.holder) continue;
    console.cluster.retire(i);
    console.begin_faults();
    return console.insist(kMembersChange, "member remove without force", with(expect_refusal)) &&
           remove_node(console, machine, lost.holder, true) &&
           console.insist(kHealthIsTrue, "health after a loss", with(expect_loss_reported)) &&
           console.insist(kMembersChange, "delete what is lost", with(give_up));
  }
  console.world.violate(kMembersChange, fmt::format("no member holds {}", lost.name));
  return false;
}

}  // namespace aspen::lab::operations
