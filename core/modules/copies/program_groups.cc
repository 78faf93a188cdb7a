#include "core/modules/copies/program_groups.h"

#include "core/group/program_machine.h"
#include "core/module/disk.h"
#include "core/modules/copies/group_archive.h"
#include "core/rt/timeout.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kRowTime = 2 * kSecond;
constexpr DurationNs kDropPeriod = 100 * kMillisecond;

Bytes group_key(uint64_t group) {
  return module::system_key(module::Area::group, fmt::format("{:016x}", group));
}

node::ProgramMachine* program_of(node::Group* group) {
  return group != nullptr ? dynamic_cast<node::ProgramMachine*>(&group->machine()) : nullptr;
}

}  // namespace

// A program's group has no catalog entry that places it. All its members stay, but those that are leaving.
class ProgramGroups::Departures final : public replicas::Mover {
 public:
  Departures(ProgramGroups& owner, uint64_t group)
      : Mover(owner.context_, owner.hosting_.node, {.group = group}), owner_(owner) {}

  rt::Task<Result<>> confirm_entry(rt::Cx& /*cx*/) override {
    if (open_group() == nullptr) co_return fail(Code::NOT_FOUND, "the group is closed");
    entry_.nodes.clear();
    for (const raft::Member& member : open_group()->driver().core().config().members) {
      if (!node_.groups()->is_leaving(member.node)) entry_.nodes.push_back(member.node);
    }
    co_return Result<>();
  }

 private:
  rt::Task<Result<uint64_t>> verify(rt::Cx& cx, uint64_t /*from*/) override {
    if (program_of(open_group()) == nullptr) co_return 0;
    const auto check = [this, index = open_group()->driver().core().log().snapshot().index]() -> Result<> {
      ASPEN_TRY(const auto directory, owner_.hosting_.open_group_files());
      return node::ProgramMachine::check_state(*directory, entry_.group, index);
    };
    ASPEN_CO_CHECK(co_await node_.groups()->on_disk(cx, check));
    co_return 0;
  }

  ProgramGroups& owner_;
};

void ProgramGroups::leave_until(const NodeId& /*node*/, TimeNs until) {
  leaving_until_ = std::max(leaving_until_, until);
  leaving_.notify_one();
}

rt::Task<Result<>> ProgramGroups::drop_leaving(rt::Cx& cx) {
  for (;;) {
    if (cx.now() >= leaving_until_) {
      departures_.clear();
      ASPEN_CO_CHECK(co_await leaving_.wait(cx));
    }
    for (const auto& [group, end] : hosting_.groups().program_log_ends()) {
      std::shared_ptr<Departures>& one = departures_[group];
      if (one == nullptr) one = std::make_shared<Departures>(*this, group);
      if (co_await one->confirm_entry(cx)) (void)co_await one->move(cx);
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kDropPeriod));
  }
}

std::vector<replicas::Fault> ProgramGroups::faults() const {
  std::vector<replicas::Fault> all;
  for (const auto& [group, one] : departures_) {
    if (one->damage()) all.push_back(replicas::fault_of(group, *one->damage()));
  }
  return all;
}

uint64_t ProgramGroups::size_of(node::Group& group) {
  const node::ProgramMachine* program = program_of(&group);
  return group.driver().core().log_size_bytes() + (program != nullptr ? program->saved_bytes() : 0);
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
  region.spawn("group departures", [this](rt::Cx& task) { return drop_leaving(task); });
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

// A group may have parts before it has a row.
rt::Task<Result<std::vector<replicas::Object>>> ProgramGroups::objects(
    rt::Cx& cx, std::shared_ptr<const replicas::Census> census, bool stale, replicas::Targets& targets) {
  ASPEN_CO_TRY(Rows rows, co_await read_rows(cx, stale));
  for (const auto& [node, answer] : census->answers) {
    for (const auto& [group, part] : answer.parts) {
      if (owns(group) && !part.config.empty()) rows.try_emplace(group);
    }
  }
  std::vector<replicas::Object> all;
  for (const auto& [group, voters] : rows) {
    const replicas::Entry entry{std::to_string(group), group, 0, voters};
    all.push_back({census, entry, replicas::quorum_of(*census, entry, &targets)});
  }
  co_return all;
}

rt::Task<Result<>> ProgramGroups::forget(rt::Cx& cx, const replicas::Census& census, uint64_t group) {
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

rt::Task<Result<std::vector<replicas::Entry>>> ProgramGroups::list(rt::Cx& cx, bool stale) {
  ASPEN_CO_TRY(Rows rows, co_await read_rows(cx, stale));
  // A sole member writes no rows.
  for (const node::Group* group : hosting_.groups().all()) {
    if (group->leads() && program_of(hosting_.groups().find(group->id())) != nullptr)
      rows.try_emplace(group->id(), std::vector{context_.identity.id()});
  }
  std::vector<replicas::Entry> all;
  for (const auto& [group, voters] : rows) all.push_back({std::to_string(group), group, 0, voters});
  std::ranges::sort(all, {}, &replicas::Entry::name);
  co_return all;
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
