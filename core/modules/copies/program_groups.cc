#include "core/modules/copies/program_groups.h"

#include "core/module/disk.h"
#include "core/modules/copies/group_archive.h"
#include "core/rt/timeout.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kRowTime = 2 * kSecond;

Bytes group_key(uint64_t group) {
  return module::system_key(module::Area::group, fmt::format("{:016x}", group));
}

void judge_departure(const Census& census, const Standing& standing, const std::string& name,
                     module::Shortfall& found) {
  const NodeId& node = census.departure->node;
  const bool votes = std::ranges::count(standing.voters, node, &Standing::Voter::node) > 0;
  if ((!votes && standing.config.find(node) == nullptr) || !standing.can_have_majority()) return;
  const size_t others = standing.voters.size() - (votes ? 1 : 0);
  const size_t running = std::ranges::count_if(standing.voters, [&](const Standing::Voter& one) {
    return one.state == Standing::State::running && one.node != node;
  });
  if (census.departure->moves && standing.has_running_majority() && 2 * running > others) {
    found.lacking.add(name, "has yet to take the member out");
  } else if (others == 0) {
    found.lost.add(name, "has no other member; open it on one");
  } else if (!standing.can_have_majority(census.going)) {
    found.lost.add(name, fmt::format("would lose its quorum, with {}; open it on all its members",
                                     standing.survivors(census.going)));
  } else if (!standing.is_sure_of_majority(census.going)) {
    found.lacking.add(name, "needs another member, which does not answer, for its quorum");
  }
}

}  // namespace

module::Shortfall judge_program_groups(const Census& census, std::map<uint64_t, std::vector<NodeId>> rows) {
  for (const auto& [node, holdings] : census.answers) {
    for (const Part& part : holdings.parts) {
      if (node::is_program_group(part.group) && !part.config.empty()) rows.try_emplace(part.group);
    }
  }
  module::Shortfall found{
      "group",
      "restore a backup; or leave the group where it still has a part, and run `aspen group "
      "forget`"};
  for (const auto& [group, voters] : rows) {
    const std::string name = std::to_string(group);
    const Standing standing = standing_of(census, group, voters);
    const size_t absent = standing.count(Standing::State::away) + standing.count(Standing::State::gone);
    if (census.departure) {
      judge_departure(census, standing, name, found);
    } else if (!standing.can_have_majority()) {
      found.lost.add(name, fmt::format("has lost its quorum for good, with {}", standing.survivors()));
    } else if (absent > 0) {
      found.lacking.add(
          name, fmt::format("has {} of {} voters", standing.voters.size() - absent, standing.voters.size()));
    }
  }
  return found;
}

rt::Task<Result<>> ProgramGroups::start(rt::Cx& /*cx*/) {
  if (!context_.disk->has_home()) co_return Result<>();
  keeper_ = context_.background.spawn("group rows", [this](rt::Cx& task) { return keep_rows(task); });
  co_return Result<>();
}

rt::Task<Result<>> ProgramGroups::stop(rt::Cx& /*cx*/) {
  if (keeper_) keeper_->cancel({rt::CancelKind::shutdown, "the node is closing"});
  co_return Result<>();
}

rt::Lane& ProgramGroups::lane() {
  if (lane_ == nullptr) lane_ = context_.disk->open_lane();
  return *lane_;
}

rt::Task<Result<ProgramGroups::Rows>> ProgramGroups::read_rows(rt::Cx& cx, bool stale) {
  const Result<kv::RangeReply> all = co_await rt::timeout(cx, kRowTime, [&](rt::Cx& task) {
    return module::read_span(task, *context_.store, module::Span::prefix(module::Area::group, {}), stale);
  });
  Rows rows;
  // Under a leader of an older release there are none.
  if (!all && (all.error().code == Code::UNSUPPORTED || all.error().code == Code::PERMISSION_DENIED))
    co_return rows;
  ASPEN_CO_CHECK(all);
  for (const kv::KeyRecord& one : all->entries) {
    ASPEN_CO_TRY(GroupRow row, codec::decode<GroupRow>(one.record.value, "row of a group"));
    rows[row.group] = std::move(row.voters);
  }
  co_return rows;
}

rt::Task<Result<>> ProgramGroups::keep_rows(rt::Cx& cx) {
  rt::Region region(cx);
  region.spawn("listed groups", [this](rt::Cx& task) { return listed_.run(task); });
  while (co_await cx.sleep_until(next_multiple(cx.now(), kRegisterPeriod)))
    (void)co_await try_update_rows(cx);
  co_await region.close();
  co_return cx.checkpoint();
}

rt::Task<Result<>> ProgramGroups::try_update_rows(rt::Cx& cx) {
  co_return co_await rt::timeout(cx, kRowTime, [this](rt::Cx& task) { return update_rows(task); });
}

rt::Task<Result<>> ProgramGroups::unlist(rt::Cx& cx, uint64_t group) {
  left_.insert(group);
  ASPEN_CO_TRY(const Rows rows, co_await read_rows(cx, false));
  if (rows.contains(group)) {
    ASPEN_CO_CHECK(co_await context_.store->write(
        cx, {.then = {{.kind = kv::Op::Kind::erase, .key = group_key(group)}}}));
  }
  left_.erase(group);
  co_return Result<>();
}

rt::Task<Result<>> ProgramGroups::update_rows(rt::Cx& cx) {
  while (!left_.empty()) ASPEN_CO_CHECK(co_await unlist(cx, *left_.begin()));
  // A sole member cannot be removed, and its store takes no revision for this.
  if (hosting_.members().members.size() < 2) co_return Result<>();
  for (const auto& [group, end] : hosting_.groups().program_log_ends()) {
    if (!end.config.is_voter(end.peer)) continue;
    if (listed_.revision() == 0) ASPEN_CO_CHECK(co_await listed_.refresh(cx, /*local=*/true));
    GroupRow row{group};
    for (const raft::Member& member : end.config.members) {
      if (member.role == raft::MemberRole::voter) row.voters.push_back(member.node);
    }
    const node::Group* open = hosting_.groups().find(group);
    const bool decides = row.voters.size() == 1 || (open != nullptr && open->leads());
    const auto listed = listed_.rows().find(group_key(group));
    if (left_.contains(group) ||
        (listed != listed_.rows().end() && (listed->second.value == codec::encode(row) || !decides)))
      continue;
    ASPEN_CO_CHECK(co_await context_.store->write(
        cx, {.then = {{.key = group_key(group), .value = codec::encode(row)}}}));
  }
  co_return Result<>();
}

rt::Task<Result<module::Shortfalls>> ProgramGroups::judge(rt::Cx& cx, const Census& census) {
  ASPEN_CO_TRY(Rows rows, co_await read_rows(cx, !census.departure));
  co_return module::Shortfalls{judge_program_groups(census, std::move(rows))};
}

rt::Task<Result<>> ProgramGroups::forget(rt::Cx& cx, const Census& census, uint64_t group) {
  for (const auto& [node, holdings] : census.answers) {
    if (!node::is_program_group(group) || census.part(node, group) == nullptr) continue;
    co_return fail(Code::INVALID_ARGUMENT,
                   "member {} has a part in group {}; its program has to leave the group",
                   node.short_string(), group);
  }
  ASPEN_CO_TRY(const Rows rows, co_await read_rows(cx, false));
  if (!rows.contains(group)) co_return fail(Code::NOT_FOUND, "no group {} is known", group);
  co_return co_await unlist(cx, group);
}

rt::Task<Result<std::vector<module::BackedGroup>>> ProgramGroups::backed_groups(rt::Cx& cx) {
  ASPEN_CO_TRY(const Rows rows, co_await read_rows(cx, false));
  std::vector<module::BackedGroup> groups;
  groups.reserve(rows.size());
  for (const auto& [group, voters] : rows) groups.push_back({group, fmt::format("group {}", group)});
  co_return groups;
}

std::unique_ptr<module::Capture> ProgramGroups::capture(uint64_t group) {
  return node::is_program_group(group) ? capture_group(hosting_, lane(), group) : nullptr;
}

rt::Task<Result<>> ProgramGroups::back_up(rt::Cx& cx, module::Backup& backup) {
  for (const uint64_t group : backup.captured()) {
    if (!node::is_program_group(group)) continue;
    const Result<> copied = co_await backup.copy(cx, group);
    if (copied) continue;
    if (!backup.stale() || backup.broken() || cx.cancelled())
      co_return fail(copied.error().code, "cannot back up group {}: {}", group, copied.error().message);
    backup.omit({"group", std::to_string(group), copied.error().message});
  }
  co_return Result<>();
}

rt::Task<Result<>> ProgramGroups::restore(rt::Cx& cx, const module::BackupSource& source) {
  for (GroupRestorer restorer(hosting_, node::fresh_peer(cx.env()));;) {
    ASPEN_CO_TRY(const Bytes record, co_await source(cx));
    if (record.empty()) co_return Result<>();
    ASPEN_CO_CHECK(co_await lane().run(cx, [&] { return restorer.take(record); }));
  }
}

}  // namespace aspen::copies
