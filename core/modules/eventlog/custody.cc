#include "core/modules/eventlog/custody.h"

#include <fmt/chrono.h>

#include "core/base/log.h"
#include "core/modules/eventlog/backup.h"
#include "core/modules/eventlog/host.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

using Voters = copies::Standing;

constexpr DurationNs kListTime = 2 * kSecond;
constexpr DurationNs kRecoveryTime = 15 * kSecond;
constexpr DurationNs kRecoveryPoll = 10 * kMillisecond;
// Beyond any term of the lost replicas, in case one that was removed still runs, cut off from the others.
constexpr raft::Term kRecoveryLeap = 1 << 20;

Voters voters_of(const copies::Census& census, const Entry& entry) {
  return copies::standing_of(census, kFirstLogGroup + entry.id(), entry.nodes,
                             raft::decode_config(entry.founders).value_or(raft::Config()));
}

void judge_replicas(const copies::Census& census, const Entry& entry, module::Shortfall& found) {
  const Voters group = voters_of(census, entry);
  // A silent member may have been handing the log over.
  const bool known = group.newest != nullptr || census.complete();
  if (known && !group.can_have_majority() && entry.settings.durability != Durability::memory) {
    return found.lost.add(entry.name, group.count(Voters::State::gone) == group.voters.size() && !group.newest
                                          ? "has no replica left"
                                          : "has lost its majority for good, with " + group.survivors());
  }
  const size_t running = group.count(Voters::State::running);
  const size_t wanted = std::min<size_t>(
      entry.settings.replicas,
      census.members.members.size() -
          std::ranges::count(census.members.members, raft::MemberRole::learner, &raft::Member::role));
  if (running < std::max(wanted, group.voters.size())) {
    found.lacking.add(entry.name,
                      fmt::format("has {} of {} replicas{}", running, std::max(wanted, group.voters.size()),
                                  group.has_running_majority() ? "" : ", and no quorum"));
  }
}

void judge_departure(const copies::Census& census, const Entry& entry, module::Shortfall& found) {
  const NodeId& node = census.departure->node;
  const Voters group = voters_of(census, entry);
  const bool has_newest = group.newest != nullptr && group.holder == node;
  const bool durable = entry.settings.durability != Durability::memory;
  // An entry names a log's next members before they have a copy, and a silent member cannot say that it has
  // one.
  if (durable && group.newest == nullptr && !census.answers.contains(node) && !entry.places_on(node) &&
      group.count(Voters::State::away) == 0) {
    return found.lost.add(entry.name, "has no replica on the other members");
  }
  if (!entry.places_on(node) && group.config.find(node) == nullptr && !has_newest) return;
  if (!group.can_have_majority()) {
    if (durable && has_newest)
      found.lost.add(entry.name, "has lost its majority, and should be recovered first");
    return;
  }
  // Replicas that are closed reopen by themselves.
  const size_t present = group.count(Voters::State::running) + group.count(Voters::State::stopped);
  if (census.departure->moves && 2 * present > group.voters.size()) {
    found.lacking.add(entry.name, !group.leads() ? "has no leader"
                                  : entry.places_on(node)
                                      ? "has found no other member with enough free disk space"
                                      : "is being copied");
  } else if (durable && !group.can_have_majority(census.going)) {
    found.lost.add(entry.name, group.voters.size() == 1
                                   ? "has no other replica"
                                   : "would lose its majority, with " + group.survivors(census.going));
  } else if (durable && !group.is_sure_of_majority(census.going)) {
    found.lacking.add(entry.name, "needs another member, which does not answer, for its majority");
  }
}

std::string what_may_be_missing(const std::string& name, const copies::Recovery& outcome) {
  const std::chrono::sys_seconds time{std::chrono::seconds(outcome.time / kSecond)};
  return fmt::format(
      "{} is recovered from member {}; records from offset {} on{}, and cursors saved since, may be missing, "
      "and "
      "those offsets will be used again",
      title(name), outcome.source.short_string(), outcome.end,
      outcome.time > 0 ? fmt::format(", appended after {:%FT%TZ}", time) : "");
}

}  // namespace

module::Shortfall judge_logs(const copies::Census& census, const NodeId& network, const Rows& rows) {
  module::Shortfall found{
      "log", "run `aspen log recover` if a replica is left; else restore a backup, or delete the log"};
  for (const Row& row : rows.rows) {
    if (row.entry.network != network) {
      found.lacking.add(row.entry.name, "is being restored");
    } else if (census.departure) {
      judge_departure(census, row.entry, found);
    } else {
      judge_replicas(census, row.entry, found);
    }
  }
  return found;
}

rt::Task<Result<Rows>> Custody::list(rt::Cx& cx, bool stale) {
  Result<Rows> rows =
      co_await rt::timeout(cx, kListTime, [&](rt::Cx& task) { return host_.catalog.list(task, stale); });
  if (!rows && rows.error().code == Code::UNSUPPORTED) co_return Rows();  // the cluster is too old for logs
  co_return rows;
}

rt::Task<Result<module::Shortfalls>> Custody::judge(rt::Cx& cx, const copies::Census& census) {
  ASPEN_CO_TRY(const Rows rows, co_await list(cx, !census.departure));
  co_return module::Shortfalls{judge_logs(census, host_.context.identity.network, rows)};
}

rt::Task<Result<module::Shortfalls>> Custody::inspect(rt::Cx& /*cx*/,
                                                      std::optional<module::Departure> departure,
                                                      TimeNs /*until*/) {
  module::Shortfall damaged{"log", "restore a backup, or trim or delete the log"};
  for (const auto& [name, replica] : host_.replicas()) {
    if (!departure && replica->is_beyond_repair())
      damaged.lost.add(name, "has a damaged page with no intact copy");
  }
  co_return damaged.lost.count > 0 ? module::Shortfalls{damaged} : module::Shortfalls();
}

uint64_t Custody::received_bytes() const {
  return host_.received_bytes();
}

rt::Task<Result<bool>> Custody::recover(rt::Cx& cx, const copies::Census& census, std::string name,
                                        copies::Recovery& outcome) {
  ASPEN_CO_TRY(const Rows found, co_await host_.catalog.find(cx, name));
  if (found.rows.empty()) co_return no_such_log(name);
  const Row& row = found.rows[0];
  const Voters group = voters_of(census, row.entry);
  if (group.can_have_majority() || row.entry.settings.durability == Durability::memory ||
      row.entry.network != host_.context.identity.network) {
    co_return fail(Code::INVALID_ARGUMENT, "{} has not lost its majority, and needs no recovery",
                   title(name));
  }
  // A sole replica that has lost its journal still has its pages.
  const NodeId source = group.newest != nullptr ? group.holder : row.entry.nodes.front();
  const std::shared_ptr<Replica> replica = host_.find(name);
  const bool here = source == host_.self() && replica != nullptr && replica->id() == row.entry.id();
  if (group.newest == nullptr && (census.members.find(source) == nullptr || row.entry.nodes.size() > 1 ||
                                  (source == host_.self() && (!here || !replica->has_only_pages())))) {
    co_return fail(Code::CORRUPT, "{} has no replica left; restore a backup, or delete the log", title(name));
  }
  if (!here)
    co_return fail(Code::NOT_LEADER, "the newest replica of {} is on {}", title(name), source.short_string());
  if (group.newest == nullptr) {
    ASPEN_CO_CHECK(co_await host_.found_again(cx, row));
    replica->reopen(0);
  } else {
    raft::Term term = 0;
    for (const auto& [node, holdings] : census.answers) {
      if (const copies::Part* part = census.part(node, group.newest->group))
        term = std::max(term, part->term);
    }
    replica->reopen(term + kRecoveryLeap);
  }
  std::optional<Mark> end;
  for (const TimeNs until = cx.after(kRecoveryTime); !(end = replica->end_as_leader());) {
    if (cx.now() >= until) {
      co_return std::unexpected(Error(
          Code::IO, Applied::MAYBE,
          fmt::format("{} has not started; see the log of member {}", title(name), source.short_string())));
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kRecoveryPoll));
  }
  outcome = {source, end->offset, end->offset > 0 ? end->time : 0,
             static_cast<uint32_t>(group.voters.size() - group.count(Voters::State::gone)),
             static_cast<uint32_t>(group.voters.size())};
  outcome.warning = what_may_be_missing(name, outcome);
  log(LogLevel::warn, "{}", outcome.warning);
  co_return true;
}

rt::Task<Result<std::vector<module::BackedGroup>>> Custody::backed_groups(rt::Cx& cx) {
  ASPEN_CO_TRY(const Rows all, co_await list(cx, false));
  std::vector<module::BackedGroup> groups;
  for (const Row& row : all.rows) {
    if (row.entry.settings.durability != Durability::memory)
      groups.push_back({kFirstLogGroup + row.entry.id(), title(row.entry.name)});
  }
  co_return groups;
}

std::unique_ptr<module::Capture> Custody::capture(uint64_t group) {
  const std::shared_ptr<Replica> replica = host_.find_group(group);
  if (replica == nullptr || replica->row().entry.settings.durability == Durability::memory ||
      !(replica->end_as_leader() || replica->lacks_leader()))
    return nullptr;
  return capture_log(replica, host_.keep_files(replica->id()));
}

}  // namespace aspen::eventlog
