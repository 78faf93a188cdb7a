#include "core/group/group.h"

#include <algorithm>
#include <numeric>

#include "core/base/log.h"
#include "core/base/mutant.h"

namespace aspen::node {
namespace {

constexpr DurationNs kLinger = 3 * kMillisecond;  // several commits on a local network (raft::Options)
constexpr DurationNs kHandOverTimeout = 2 * kSecond;
constexpr DurationNs kAnswerTimeout = 500 * kMillisecond;  // of members, before others rely on them
constexpr DurationNs kPollPeriod = kMillisecond;
constexpr DurationNs kPollPeriodMax = 100 * kMillisecond;
constexpr DurationNs kLonelyAfter = 1 * kSecond;  // without a leader, a member asks whether it still is one

// A quarter of the wait so far, because thousands of groups may wait at once.
DurationNs poll_period(const GroupOptions& options, DurationNs waited) {
  return options.quiet_after > 0 ? std::clamp(waited / 4, kPollPeriod, kPollPeriodMax) : kPollPeriod;
}

// A joint configuration still needs the votes of those that leave.
bool lists(const raft::Config& config, const NodeId& node) {
  return std::ranges::count(config.members, node, &raft::Member::node) > 0 ||
         std::ranges::count(config.leaving, node, &raft::Member::node) > 0;
}

// Whose id was probably meant.
std::string suggestion(const raft::Config& config, const NodeId& wrong) {
  const std::string text = wrong.to_string();
  for (const raft::Member& member : config.members) {
    const std::string id = member.node.to_string();
    const size_t same = std::inner_product(id.begin(), id.end(), text.begin(), size_t{0}, std::plus(),
                                           [](char a, char b) { return size_t{a == b}; });
    if (2 * same > id.size()) return fmt::format("; did you mean {}?", id);
  }
  return "";
}

Error removed(raft::GroupId group) {
  if (group == kStoreGroup) {
    return Error(
        Code::NOT_A_MEMBER,
        "this node was removed from the members; to have it again, empty its data directory and let it "
        "join with a ticket");
  }
  return Error(Code::NOT_A_MEMBER,
               fmt::format("this node was removed from the members of group {}; to have it "
                           "again, leave the group here and open it anew",
                           group));
}

}  // namespace

raft::PeerId fresh_peer(rt::Env& env) {
  raft::PeerId peer;
  do peer = env.random_u64();
  while (peer == raft::kNobody);
  return peer;
}

Result<Group::Log> Group::open_log(raft::LogWriter& writer, raft::GroupId id, raft::PeerId fresh,
                                   const raft::StateMachine& machine, bool may_halt) {
  ASPEN_TRY(raft::LogStore store, raft::LogStore::open(writer, id, fresh));
  ASPEN_TRY(raft::Durable durable, raft::Driver::load(store, machine, may_halt));
  return Log{store, std::move(durable)};
}

Group::Group(const Ground& ground, raft::StateMachine& machine, GroupOptions options, Log log)
    : executor_(ground.executor),
      options_(std::move(options)),
      machine_(machine),
      log_(log.store),
      transport_(ground.links, options_.id, ground.region, ground.background),
      steward_({.dead_voter_after = options_.dead_voter_after,
                .round = std::max(options_.election, raft::StewardOptions().round)}) {
  raft::DriverOptions driver;
  driver.core.self = log_.peer();
  if (options_.heartbeat > 0) driver.core.heartbeat = options_.heartbeat;
  if (options_.election > 0) driver.core.election = options_.election;
  driver.core.linger = std::min(kLinger, driver.core.heartbeat / 4);
  driver.core.lease_reads = options_.lease_reads;
  if (options_.clock_drift_ppm_max > 0) driver.core.clock_drift_ppm_max = options_.clock_drift_ppm_max;
  driver.core.random = [this] { return executor_.env().random_u64(); };
  driver.on_state = [this](const raft::Status& status) { state_changed(status, executor_.now()); };
  driver.on_failure = options_.on_failure;
  driver.on_wake = [this] {
    led_at_ = executor_.now();
    if (options_.on_wake) options_.on_wake();
  };
  driver.core.quiet_after = options_.quiet_after;
  driver.core.node_heard = std::bind_front(&RaftTransport::node_heard, &transport_);
  driver.lazy_sync = options_.lazy_sync;
  if (options_.log_entries_max > 0) driver.log_entries_max = options_.log_entries_max;
  if (options_.log_bytes_max > 0) driver.log_bytes_max = options_.log_bytes_max;
  driver_ = std::make_unique<raft::Driver>(executor_, ground.background, log_, machine_, transport_,
                                           std::move(driver), std::move(log.durable));
  transport_.attach(driver_.get());
}

void Group::bootstrap() {
  driver_->bootstrap(
      {.peer = peer(), .node = options_.node, .address = options_.address, .role = raft::MemberRole::voter});
}

bool Group::is_voter() const {
  const raft::Core& core = driver_->core();
  const bool early = ASPEN_MUTANT("node-voter-before-committed");
  const raft::Member* self = (early ? core.config() : core.committed_config()).find(peer());
  return self != nullptr && self->role == raft::MemberRole::voter;
}

bool Group::is_alone() const {
  const raft::Config& config = driver_->core().config();
  const auto is_other = [this](const raft::Member& one) { return one.peer != peer() && takes_part(one); };
  return config.find(peer()) != nullptr && !config.joint() && std::ranges::none_of(config.members, is_other);
}

const raft::Member* Group::leader() const {
  return driver_->core().config().find(driver_->leader());
}

void Group::join(const NodeId& node, const JoinRequest& request, raft::Driver::ReadReady done) {
  const raft::PeerId peer = request.peer;
  std::vector<raft::Member> members = driver_->core().config().members;
  auto it = std::ranges::find(members, node, &raft::Member::node);
  const bool was_member = request.again || std::ranges::count(driver_->core().config().removed, peer,
                                                              &raft::RemovedMember::peer) > 0;
  if (was_member && it == members.end() && !ASPEN_MUTANT("node-removed-comes-back")) {
    // This may be a leader of the past, and a removal that is not committed may never be.
    return driver_->read(raft::ReadKind::index, [this, node, done = std::move(done)](Result<> leads) mutable {
      if (leads && !lists(driver_->core().config(), node) &&
          !lists(driver_->core().committed_config(), node)) {
        leads = std::unexpected(removed(id()));
      }
      done(std::move(leads));
    });
  }
  const raft::MemberRole role = request.data ? raft::MemberRole::data : raft::MemberRole::learner;
  if (it == members.end()) {
    members.push_back({.peer = peer, .node = node, .address = request.address, .role = role});
  } else if (takes_part(*it) == request.data) {
    return done(fail(Code::INVALID_ARGUMENT, "{} is a {}; to change that, run `aspen member remove` first",
                     node.short_string(), request.data ? "voter" : "data member"));
  } else if (it->peer == peer && it->address == request.address) {
    return driver_->read(raft::ReadKind::index, std::move(done));
  } else if (it->peer == peer) {
    it->address = request.address;
  } else {
    if (leads()) {
      log(LogLevel::warn, "{} lost its data and comes back as a new {}", node.short_string(),
          request.data ? "data member" : "learner");
    }
    *it = {.peer = peer, .node = node, .address = request.address, .role = role};
  }
  driver_->change_members(std::move(members), std::move(done));
}

void Group::remove(const NodeId& node, std::move_only_function<void(Result<MemberRemoved>)> done) {
  if (!leads()) return done(fail(Code::NOT_LEADER, "this member is not the leader"));
  auto members = raft::without(driver_->core().config(), node);
  if (!members) return done(std::unexpected(members.error()));
  if (!*members && lists(driver_->core().committed_config(), node)) {
    return done(fail(Code::UNAVAILABLE, "{} is being removed", node.to_string()));
  }
  if (!*members) {
    return driver_->read(raft::ReadKind::index, [this, node, done = std::move(done)](Result<> leads) mutable {
      if (!leads) return done(std::unexpected(leads.error()));
      const raft::Config& config = driver_->core().config();
      if (std::ranges::count(config.removed, node, &raft::RemovedMember::node) > 0) {
        return done(MemberRemoved{.was_member = false});
      }
      done(fail(Code::NOT_FOUND, "{} is no member, and none of the last {} that were removed{}",
                node.to_string(), limits::kMembersMax, suggestion(config, node)));
    });
  }
  const raft::Member* going = driver_->core().config().find(node);
  if (check_resignation && going != nullptr && going->role == raft::MemberRole::voter) {
    if (const Result<> may = check_resignation(); !may) return done(std::unexpected(may.error()));
  }
  auto take_out = [this, node, rest = **members, done = std::move(done)](Result<> quorum) mutable {
    if (!quorum) {
      return done(fail(quorum.error().code, "without {} {}", node.to_string(), quorum.error().message));
    }
    if (node == options_.node) return remove_itself(std::move(done));
    driver_->change_members(
        std::move(rest), [node, group = id(), done = std::move(done)](Result<> changed) mutable {
          if (!changed) return done(std::unexpected(changed.error()));
          if (group == kStoreGroup)
            log(LogLevel::warn, "{} was removed from the members", node.short_string());
          if (group != kStoreGroup)
            log(LogLevel::info, "{} was taken out of group {}", node.short_string(), group);
          done(MemberRemoved{.was_member = true});
        });
  };
  check_quorum(**members, std::move(take_out), !ASPEN_MUTANT("replicas-resignation-starves"));
}

void Group::change_to(const std::vector<raft::Member>& members) {
  check_quorum(members, [this, members](const Result<>& quorum) {
    if (quorum) driver_->change_members(members, [](const Result<>&) {});
  });
}

Result<> Group::force_sole_voter(raft::Term term) {
  return driver_->force_sole_voter({peer(), options_.node, options_.address, raft::MemberRole::voter}, term);
}

void Group::remove_itself(std::move_only_function<void(Result<MemberRemoved>)> done) {
  transfer({.group = id(), .to = {}, .from = options_.node},
           [done = std::move(done)](Result<NewLeader> leader) mutable {
             done(leader ? fail(Code::NOT_LEADER, "it has handed over") : std::unexpected(leader.error()));
           });
}

void Group::check_quorum(std::vector<raft::Member> members, raft::Driver::ReadReady done, bool is_requested) {
  if (check_ && (check_->is_requested || !is_requested))
    return done(fail(Code::UNAVAILABLE, "another membership change is under way"));
  check_ = {.before = driver_->core().config().members,
            .members = std::move(members),
            .asked = driver_->ask_members(),
            .until = executor_.now() + kAnswerTimeout,
            .done = std::move(done),
            .is_requested = is_requested};
  finish_check();
}

void Group::finish_check() {
  if (!check_) return;
  const raft::Status status = driver_->status();
  Result<> result = raft::check_quorum(status, check_->members, check_->asked);
  if (status.role != raft::Role::leader) {
    result = fail(Code::NOT_LEADER, "this member is not the leader");
  } else if (status.config.members != check_->before) {
    result = fail(Code::UNAVAILABLE, "the members have changed meanwhile");
  } else if (!result && executor_.now() < check_->until) {
    return;
  }
  auto done = std::move(check_->done);
  check_.reset();
  done(std::move(result));
}

void Group::transfer(const TransferRequest& request, std::move_only_function<void(Result<NewLeader>)> done) {
  const bool anybody = request.to == NodeId();
  const bool so_already = anybody ? request.from != options_.node : request.to == options_.node;
  if (leads() && so_already) {
    return driver_->read(raft::ReadKind::index,
                         [self = options_.node, done = std::move(done)](Result<> leads) mutable {
                           if (!leads) return done(std::unexpected(leads.error()));
                           done(NewLeader{self});
                         });
  }
  // One that was deposed, and has not heard of it, knows only who was a voter, and in contact, before.
  auto refuse = [this, &done](const Error& error) {
    if (ASPEN_MUTANT("node-deposed-leader-refuses")) return done(std::unexpected(error));
    driver_->read(raft::ReadKind::index, [error, done = std::move(done)](const Result<>& leads) mutable {
      done(std::unexpected(leads ? error : leads.error()));
    });
  };
  raft::PeerId to = raft::kNobody;
  if (leads() && !anybody) {
    const std::vector<raft::Member>& members = driver_->core().config().members;
    auto it = std::ranges::find(members, request.to, &raft::Member::node);
    if (it == members.end() || it->role != raft::MemberRole::voter) {
      return refuse(
          Error(Code::NOT_FOUND, fmt::format("{} is no voter of the group", request.to.to_string())));
    }
    to = it->peer;
  }
  if (transfer_) return done(fail(Code::UNAVAILABLE, "leadership is being handed over already"));
  if (auto begun = driver_->transfer_leadership(to); !begun) return refuse(begun.error());
  transfer_ = {request.to, executor_.now() + kHandOverTimeout, std::move(done)};
}

void Group::finish_transfer() {
  if (!transfer_) return;
  const raft::Member* leader = this->leader();
  const bool over = executor_.now() >= transfer_->until || driver_->failure();
  if (!over && (leads() || leader == nullptr)) return;
  const NodeId to = transfer_->to;
  auto done = std::move(transfer_->done);
  transfer_.reset();
  if (!leads() && leader != nullptr) {
    // The next leader is to be asked if it is not the right one.
    if (to != NodeId() && leader->node != to) return done(fail(Code::NOT_LEADER, "a third member leads now"));
    return done(NewLeader{leader->node});
  }
  done(std::unexpected(Error(Code::UNAVAILABLE, Applied::MAYBE, "nobody has taken over in time")));
}

void Group::state_changed(const raft::Status& status, TimeNs now) {
  transport_.connect_members();
  if (options_.quiet_after > 0) transport_.pulse_members();
  const bool leads = status.role == raft::Role::leader;
  const bool learners =
      std::ranges::count(status.config.members, raft::MemberRole::learner, &raft::Member::role) > 0;
  const bool demotes =
      options_.dead_voter_after > 0 && status.config.members.size() > raft::StewardOptions().voters_min;
  needs_care_ = leads && (learners || demotes);
  if (!leads) (void)steward_.decide(status, now);  // which forgets what it saw
  finish_transfer();
  if (!leads) finish_check();
  if (options_.on_state) options_.on_state(status);
}

// Only a member that was listed can tell from its log that it is no more: one that is catching up has not
// come to the entry that adds it.
void Group::notice_removal() {
  const raft::Core& core = driver_->core();
  const bool early = ASPEN_MUTANT("node-removal-before-committed");
  if ((early ? core.config() : core.committed_config()).find(peer()) != nullptr) {
    listed_ = admitted_ = true;
  } else if (listed_ && core.config().find(peer()) == nullptr) {
    driver_->removed(removed(id()));
  }
}

Error Group::stopped_here(Error error) const {
  const bool others = std::ranges::any_of(
      driver_->core().config().members,
      [this](const raft::Member& member) { return member.peer != peer() && takes_part(member); });
  if (!driver_->failure() || !others) return error;
  return Error(Code::UNAVAILABLE, error.applied, "this member has stopped: " + error.message);
}

void Group::detach() {
  driver_->say_farewell();
  transport_.attach(nullptr);
}

void Group::keep_links() {
  transport_.connect_members();
  if (options_.quiet_after > 0) transport_.pulse_members();
  if (quiet()) driver_->check_quiet();
}

void Group::close(std::move_only_function<void()> done) {
  const auto closing = fail(Code::SHUTDOWN, "the group is closing here");
  if (auto transfer = std::exchange(transfer_, std::nullopt)) transfer->done(closing);
  if (auto check = std::exchange(check_, std::nullopt)) check->done(closing);
  driver_->close(std::move(done));
}

void Group::keep(TimeNs now) {
  finish_transfer();
  finish_check();
  if (driver_->failure()) return;
  notice_removal();
  if (driver_->leader() != raft::kNobody) {
    led_at_ = now;
  } else if (admitted_ && now - led_at_ >= kLonelyAfter) {
    led_at_ = now;
    announce();
  }
  if (!needs_care_) return;
  raft::Status status = driver_->status();
  for (const raft::Member& member : status.config.members) {
    if (member.role == raft::MemberRole::learner && options_.may_promote &&
        !options_.may_promote(member.node))
      status.progress.erase(member.peer);
  }
  auto change = steward_.decide(status, now);
  // A change already under way refuses this one, and the next round decides again.
  if (!change || check_) return;
  auto done = [promoted = change->promoted, demoted = change->demoted](const Result<>& result) {
    if (!result) return;
    for (const NodeId& node : promoted) {
      log(LogLevel::info, "{} has caught up and is a voter", node.short_string());
    }
    for (const NodeId& node : demoted) {
      log(LogLevel::warn, "{} was dead or lagged and is a learner", node.short_string());
    }
  };
  check_quorum(change->members, [this, change = *change, done](const Result<>& quorum) {
    if (quorum) driver_->change_members(change.members, done, change.via);
  });
}

rt::Task<Result<>> Group::enter(rt::Cx& cx, rt::Region& region, Join join, bool admitted) {
  region_ = &region;
  join_ = std::move(join);
  admitted_ = admitted;
  led_at_ = cx.now();
  const raft::Member* self = driver_->core().config().find(peer());
  const auto other = [self](const raft::Member& member) { return &member != self && takes_part(member); };
  const bool alone = self != nullptr && std::ranges::none_of(driver_->core().config().members, other);
  while (alone && !leads()) {
    if (const auto& failure = driver_->failure()) co_return std::unexpected(*failure);
    ASPEN_CO_CHECK(co_await cx.sleep(kPollPeriod));
  }
  self = driver_->core().config().find(peer());
  const bool moved = self != nullptr && !options_.address.empty() && self->address != options_.address;
  if (self == nullptr || (alone && moved)) {
    ASPEN_CO_CHECK(co_await join_(cx, admitted_));
    co_return co_await wait_for_membership(cx);
  }
  // A learner may have been added by an entry that only its own log still has: nobody else would know of it.
  if (moved || self->role == raft::MemberRole::learner || (admitted_ && !alone)) announce();
  if (alone || ASPEN_MUTANT("node-serves-before-it-has-caught-up")) co_return Result<>();
  co_return co_await catch_up(cx);
}

// Until a read would see all that was committed before this member came back; for half of the time there is
// at most. One that has failed serves too: it asks others.
rt::Task<Result<>> Group::catch_up(rt::Cx& cx) {
  const TimeNs latest = cx.deadline() == kNever ? kNever : cx.now() + (cx.deadline() - cx.now()) / 2;
  std::shared_ptr<std::optional<Result<>>> answer;  // the driver may have it longer
  const TimeNs began = cx.now();
  TimeNs led = began;
  while (cx.now() - led < kLonelyAfter && cx.now() < latest && !driver_->failure()) {
    if (answer && *answer && **answer) co_return Result<>();
    const bool has_leader = driver_->leader() != raft::kNobody;
    if (has_leader) led = cx.now();
    if (has_leader && (!answer || *answer)) {
      answer = std::make_shared<std::optional<Result<>>>();
      driver_->read(raft::ReadKind::member, [answer](Result<> ready) { *answer = std::move(ready); });
    }
    ASPEN_CO_CHECK(co_await cx.sleep(poll_period(options_, cx.now() - began)));
  }
  log(options_.quiet_after > 0 ? LogLevel::debug : LogLevel::info,
      "this member serves; it may still be behind the others");
  co_return Result<>();
}

void Group::announce() {
  if (announcing_ || region_ == nullptr) return;
  announcing_ = true;
  region_->spawn("announce", [this](rt::Cx& cx) { return ask_again(cx); });
}

rt::Task<Result<>> Group::ask_again(rt::Cx& cx) {
  Result<> answered = co_await join_(cx, admitted_);
  announcing_ = false;
  if (!answered && answered.error().code == Code::NOT_A_MEMBER) driver_->removed(answered.error());
  co_return answered;
}

rt::Task<Result<>> Group::wait_for_membership(rt::Cx& cx) {
  std::optional<raft::Index> wanted;  // not the newest commit index: under load that is always ahead
  for (const TimeNs began = cx.now();;) {
    if (const auto& failure = driver_->failure()) co_return std::unexpected(*failure);
    const raft::Core& core = driver_->core();
    if (is_voter() && core.leader() != raft::kNobody) {
      if (!wanted) wanted = core.commit();
      if (machine_.applied() >= *wanted) co_return Result<>();
    }
    // It may have been dropped before it received the entry that added it.
    if (id() != kStoreGroup && core.leader() == raft::kNobody && cx.now() - led_at_ >= kLonelyAfter &&
        !ASPEN_MUTANT("replicas-learner-waits-for-ever")) {
      led_at_ = cx.now();
      announce();
    }
    if (auto slept = co_await cx.sleep(poll_period(options_, cx.now() - began)); !slept) {
      co_return fail(slept.error().code, "{}, joined but not caught up: entry {} of {} is applied",
                     slept.error().message, machine_.applied(), core.commit());
    }
  }
}

rt::Task<Result<>> Group::hand_over(rt::Cx& cx) {
  TimeNs deadline = cx.now() + kHandOverTimeout;
  if (!leads() || !driver_->transfer_leadership(raft::kNobody)) co_return Result<>();
  while (leads() && cx.now() < deadline) ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  co_return Result<>();
}

}  // namespace aspen::node
