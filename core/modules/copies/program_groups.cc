#include "core/modules/copies/program_groups.h"

#include "core/group/program_machine.h"
#include "core/module/disk.h"
#include "core/modules/copies/group_archive.h"
#include "core/rt/timeout.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kRowTime = 2 * kSecond;
constexpr DurationNs kDropPeriod = 100 * kMillisecond;

std::string row_name(uint64_t group) {
  return fmt::format("{:016x}", group);
}

Result<replicas::Entry> decode_group(BytesView bytes, const NodeId& /*network*/) {
  ASPEN_TRY(const GroupRow row, codec::decode<GroupRow>(bytes, "row of a group"));
  return replicas::Entry{std::to_string(row.group), row.group, 0, row.voters};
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

ProgramGroups::ProgramGroups(const module::Context& context, const Hosting& hosting)
    : Kind("group",
           "run `aspen group recover` if a replica is left; else restore a backup, or run `aspen group "
           "forget`",
           &listed_),
      context_(context),
      hosting_(hosting),
      listed_(context_, module::Area::group, decode_group) {}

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
  listed_.follow(tasks_.emplace(context_.background));
  tasks_->spawn("group departures", [this](rt::Cx& task) { return drop_leaving(task); });
  tasks_->spawn("group rows", [this](rt::Cx& task) -> rt::Task<Result<>> {
    while (co_await task.sleep_until(next_multiple(task.now(), kRegisterPeriod)))
      (void)co_await try_update_rows(task);
    co_return task.checkpoint();
  });
  co_return Result<>();
}

rt::Task<Result<>> ProgramGroups::stop(rt::Cx& /*cx*/) {
  if (!tasks_) co_return Result<>();
  tasks_->cancel({rt::CancelKind::shutdown, "the node is closing"});
  co_await tasks_->close();
  co_return Result<>();
}

rt::Lane& ProgramGroups::lane() {
  if (lane_ == nullptr) lane_ = context_.disk->open_lane();
  return *lane_;
}

rt::Task<Result<>> ProgramGroups::try_update_rows(rt::Cx& cx) {
  co_return co_await rt::timeout(cx, kRowTime, [this](rt::Cx& task) { return update_rows(task); });
}

rt::Task<Result<>> ProgramGroups::unlist(rt::Cx& cx, uint64_t group) {
  left_.insert(group);
  ASPEN_CO_CHECK(co_await list(cx, false));
  if (listed_.entries().contains(row_name(group))) {
    ASPEN_CO_CHECK(co_await context_.store->write(
        cx, {.then = {{.kind = kv::Op::Kind::erase, .key = listed_.key_of(row_name(group))}}}));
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
    if (listed_.revision() == 0) ASPEN_CO_CHECK(co_await listed_.mirror().refresh(cx, /*local=*/true));
    GroupRow row{group};
    for (const raft::Member& member : end.config.members) {
      if (member.role == raft::MemberRole::voter) row.voters.push_back(member.node);
    }
    const node::Group* open = hosting_.groups().find(group);
    const bool decides = row.voters.size() == 1 || (open != nullptr && open->leads());
    const auto listed = listed_.entries().find(row_name(group));
    if (left_.contains(group) ||
        (listed != listed_.entries().end() && (listed->second.nodes == row.voters || !decides)))
      continue;
    ASPEN_CO_CHECK(co_await context_.store->write(
        cx, {.then = {{.key = listed_.key_of(row_name(group)), .value = codec::encode(row)}}}));
  }
  co_return Result<>();
}

rt::Task<Result<>> ProgramGroups::forget(rt::Cx& cx, const replicas::Census& census, uint64_t group) {
  for (const auto& [node, holdings] : census.answers) {
    if (!node::is_program_group(group) || census.part(node, group) == nullptr) continue;
    co_return fail(Code::INVALID_ARGUMENT,
                   "member {} has a part in group {}; its program has to leave the group",
                   node.short_string(), group);
  }
  ASPEN_CO_CHECK(co_await list(cx, false));
  if (!listed_.entries().contains(row_name(group)))
    co_return fail(Code::NOT_FOUND, "no group {} is known", group);
  co_return co_await unlist(cx, group);
}

rt::Task<Result<std::vector<replicas::Entry>>> ProgramGroups::list(rt::Cx& cx, bool stale) {
  ASPEN_CO_TRY(std::vector<replicas::Entry> all, co_await Kind::list(cx, stale));
  // A sole member writes no rows.
  for (const node::Group* group : hosting_.groups().all()) {
    const uint64_t id = group->id();
    if (group->leads() && program_of(hosting_.groups().find(id)) != nullptr &&
        std::ranges::count(all, id, &replicas::Entry::group) == 0)
      all.push_back({std::to_string(id), id, 0, {context_.identity.id()}});
  }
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
