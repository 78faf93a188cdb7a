#include "core/group/groups.h"

#include <algorithm>

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/group/member_access.h"
#include "core/group/protocol.h"
#include "core/net/limits.h"
#include "core/rt/backoff.h"
#include "core/rt/oneshot.h"

namespace aspen::node {
namespace {

// Three times the store's: of many groups most are idle, and what they cost then is their heartbeats.
constexpr DurationNs kHeartbeat = 150 * kMillisecond;
constexpr DurationNs kElection = 900 * kMillisecond;
// Of event logs. A heartbeat may be 250 ms late, as in the store's group.
constexpr DurationNs kEngineElection = kHeartbeat + (250 * kMillisecond);
constexpr DurationNs kAskAgainMin = 5 * kMillisecond;
constexpr DurationNs kAskAgainMax = 200 * kMillisecond;
constexpr DurationNs kBusyFor = kSecond;
constexpr DurationNs kHandOverTimeout = 2 * kSecond;
constexpr DurationNs kKeepPeriod = 2 * kHousekeepingPeriod;
constexpr DurationNs kRejoinPauseMax = 2 * kSecond;
constexpr int kQuietElections = 3;  // for which a group of the engine is idle before it goes quiet
// A patrol of all groups takes so many rounds of housekeeping, or more if a round would visit over
// kPatrolMax.
constexpr size_t kPatrolRounds = 16;
constexpr size_t kPatrolMax = 32;
static_assert(limits::kGroupsMax / kPatrolMax * kKeepPeriod < GroupLinks::kPulseTime / 2);
// In a round after a link has changed: a dead member's groups elect new leaders a few at a time.
constexpr size_t kSuspectsMax = 256;
constexpr size_t kWakesMax = 32;

template <typename T>
using Answer = std::shared_ptr<rt::Oneshot<Result<T>>>;

// What a driver answers, for a task that may be gone by then.
template <typename T>
Answer<T> awaited() {
  return std::make_shared<rt::Oneshot<Result<T>>>();
}

LogEnd end_of(const Group& group) {
  const raft::Core& core = group.driver().core();
  return {group.peer(), core.term(), core.last_index(), core.log().last_term(), core.config()};
}

LogEnd end_of(raft::PeerId peer, const raft::Durable& log) {
  LogEnd end{peer, log.hard_state.term, log.snapshot.index, log.snapshot.term, log.snapshot.config};
  for (const raft::EntryPtr& entry : log.entries) {
    end.last_index = entry->index;
    end.last_term = entry->term;
    if (entry->kind == raft::EntryKind::config)
      end.config = raft::decode_config(entry->data).value_or(end.config);
  }
  return end;
}

}  // namespace

Groups::Groups(Platform& platform, GroupLinks& links, LogHost& logs, MemberAccess& router,
               GroupOptions defaults)
    : platform_(platform),
      links_(links),
      logs_(logs),
      router_(router),
      ending_(platform.executor()),
      defaults_(std::move(defaults)),
      background_(platform.open_lane(LaneUse::background)) {
  if (defaults_.heartbeat == 0) defaults_.heartbeat = kHeartbeat;
  raft::LogJournal& journal = logs_.writer().logs();
  for (const raft::GroupId id : journal.groups()) {
    if (id == kStoreGroup) continue;
    // A new log or store stays closed while the default store has no quorum, and a stale backup needs its
    // end. Damage is reported by whoever opens the group.
    closed_[id] = end_of(*journal.peer(id), journal.peek(id).value_or(raft::Durable()));
  }
}

Groups::~Groups() {
  ASPEN_ASSERT(parts_.empty());
}

Group* Groups::find(raft::GroupId id) {
  auto it = parts_.find(id);
  return it == parts_.end() || it->second->closing ? nullptr : it->second->group.get();
}

std::vector<const Group*> Groups::all() const {
  std::vector<const Group*> groups;
  for (const auto& [id, part] : parts_) {
    if (!part->closing) groups.push_back(part->group.get());
  }
  return groups;
}

std::map<raft::GroupId, LogEnd> Groups::log_ends() const {
  std::map<raft::GroupId, LogEnd> ends = closed_;
  for (const auto& [id, part] : parts_) {
    if (part->group != nullptr) ends[id] = end_of(*part->group);
  }
  return ends;
}

std::map<raft::GroupId, LogEnd> Groups::program_log_ends() const {
  std::map<raft::GroupId, LogEnd> ends;
  for (const auto& [id, end] : closed_) {
    if (is_program_group(id)) ends[id] = end;
  }
  for (const auto& [id, part] : parts_) {
    if (is_program_group(id)) ends[id] = end_of(*part->group);
  }
  return ends;
}

rt::Task<Result<raft::Durable>> Groups::read_closed(rt::Cx& cx, raft::GroupId id) {
  ASPEN_CO_TRY(auto turn, co_await log_turn_.acquire(cx));
  if (parts_.contains(id) || logs_changing_.contains(id) || !closed_.contains(id))
    co_return fail(Code::UNAVAILABLE, "group {} was opened or left meanwhile", id);
  co_return co_await background_->run(cx, [this, id] { return logs_.writer().logs().load(id); });
}

void Groups::mark_leaving(const NodeId& node, TimeNs until) {
  leaving_[node] = until;
  std::erase_if(leaving_, [this](const auto& one) { return one.second <= platform_.executor().now(); });
}

bool Groups::is_leaving(const NodeId& node) const {
  const auto found = leaving_.find(node);
  return found != leaving_.end() && platform_.executor().now() < found->second;
}

Result<Group*> Groups::need(raft::GroupId id) {
  if (Group* group = find(id)) return group;
  return std::unexpected(Error(Code::NOT_FOUND, Applied::NO,
                               fmt::format("this node has no part in group {}; open it first", id)));
}

// --- opening and closing ---

Result<> Groups::check_new(const GroupSpec& spec) const {
  const bool has_machine = spec.machine != nullptr || spec.make != nullptr;
  if (spec.id <= kStoreGroup || spec.id > raft::kNumberMax || !has_machine) {
    return fail(Code::INVALID_ARGUMENT,
                "group {}: a group has a state machine and a number from {} to 2^62 - 1; {} is the store's",
                spec.id, kStoreGroup + 1, kStoreGroup);
  }
  if (parts_.contains(spec.id)) return fail(Code::ALREADY_EXISTS, "group {} is open on this node", spec.id);
  if (logs_changing_.contains(spec.id)) {
    return fail(Code::UNAVAILABLE, "group {} is being opened, or left", spec.id);
  }
  if (is_program_group(spec.id) && !closed_.contains(spec.id) && is_leaving(defaults_.node)) {
    return fail(Code::UNAVAILABLE, "this member is being removed; open group {} on another one", spec.id);
  }
  if (const size_t open = parts_.size() + logs_changing_.size(); open >= limits::kGroupsMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} groups are open; at most {}", open, limits::kGroupsMax);
  }
  return {};
}

// One after the other: who waits for the lane otherwise must not find it full.
rt::Task<Result<Groups::Opened>> Groups::open_log(rt::Cx& cx, GroupSpec& spec) {
  ASPEN_CO_TRY(auto turn, co_await log_turn_.acquire(cx));
  if (spec.in_memory && memory_logs_ == nullptr) {
    ASPEN_CO_TRY(memory_logs_, LogHost::open_in_memory(platform_));
  }
  raft::LogWriter& writer = spec.in_memory ? memory_logs_->writer() : logs_.writer();
  auto open = [&, fresh = fresh_peer(cx.env())]() -> Result<Opened> {
    std::unique_ptr<raft::StateMachine> machine = std::move(spec.machine);
    if (spec.make) {
      ASPEN_TRY(machine, spec.make(!writer.logs().peer(spec.id)));
    }
    const raft::PeerId first = spec.first_peer ? spec.first_peer() : raft::kNobody;
    ASPEN_TRY(Group::Log log,
              Group::open_log(writer, spec.id, first != raft::kNobody ? first : fresh, *machine));
    log.store.share_standing(logs_.writer().standing());
    return Opened{std::move(machine), std::move(log)};
  };
  co_return co_await background_->run(cx, std::move(open));
}

Group* Groups::add_part(const GroupSpec& spec, Opened opened) {
  auto part = std::make_unique<Part>(platform_.executor());
  part->machine = std::move(opened.machine);
  part->in_memory = spec.in_memory;
  part->on_closed = spec.on_closed;
  GroupOptions options = defaults_;
  options.id = spec.id;
  if (options.election == 0) options.election = is_program_group(spec.id) ? kElection : kEngineElection;
  options.log_entries_max = spec.log_entries_max;
  if (spec.log_bytes_max > 0 && (options.log_bytes_max == 0 || spec.log_bytes_max < options.log_bytes_max)) {
    options.log_bytes_max = spec.log_bytes_max;
  }
  options.lazy_sync = spec.lazy_sync;
  if (!is_program_group(spec.id)) options.quiet_after = kQuietElections * options.election;
  const auto woken = [this, id = spec.id, tell = spec.on_wake] {
    awake_.insert(id);
    if (tell) tell();
  };
  options.on_wake = woken;
  options.may_promote = [this, allows = spec.may_promote](const NodeId& node) {
    return (!is_leaving(node) || ASPEN_MUTANT("replicas-promote-leaving")) && (!allows || allows(node));
  };
  options.on_state = [this](const raft::Status&) { changed_.notify_all(); };
  options.on_failure = [this, id = spec.id](const Error& error) {
    changed_.notify_all();
    const bool moved = error.code == Code::NOT_A_MEMBER;
    log(moved ? LogLevel::info : LogLevel::error, "group {} has stopped on this node: {}", id,
        error.to_string());
  };
  const Group::Ground ground{platform_.executor(), part->region, *background_, links_};
  part->group = std::make_unique<Group>(ground, *part->machine, std::move(options), std::move(opened.log));
  Group* group = part->group.get();
  parts_.emplace(spec.id, std::move(part));
  woken();
  return group;
}

rt::Task<Result<>> Groups::open(rt::Cx& cx, GroupSpec spec) {
  const raft::GroupId id = spec.id;
  ASPEN_CO_CHECK(check_new(spec));
  logs_changing_.insert(id);
  Result<Opened> opened = co_await open_log(cx, spec);
  logs_changing_.erase(id);
  if (!opened) co_return std::unexpected(opened.error());
  Group* group = add_part(spec, *std::move(opened));
  Result<> entered;
  if (spec.found && group->empty()) {
    Result<bool> elsewhere = co_await is_elsewhere(cx, id);
    if (!elsewhere) entered = std::unexpected(elsewhere.error());
    if (elsewhere && !*elsewhere) group->bootstrap();
  }
  if (entered) {
    entered = co_await group->enter(
        cx, parts_.at(id)->region, [this, id](rt::Cx& task, bool again) { return join(task, id, again); },
        group->driver().core().was_admitted());
  }
  parts_.at(id)->opening = false;
  if (!entered) (void)co_await begin_to_end(cx, id);
  co_return entered;
}

// The program of a machine that was replaced founds again what the others have.
rt::Task<Result<bool>> Groups::is_elsewhere(rt::Cx& cx, raft::GroupId id) {
  const Group& group = *parts_.at(id)->group;
  const Request request{.kind = RequestKind::join,
                        .body = encode(JoinRequest{id, group.peer(), defaults_.address, false})};
  if (defaults_.address.empty() || ASPEN_MUTANT("node-group-founded-twice")) co_return false;
  for (const NodeId& node : router_.reachable()) {
    // One that has no time, or changes other members, is asked again.
    for (const TimeNs latest = cx.now() + kBusyFor;;) {
      bool reached = false;
      const Response response = co_await router_.ask(cx, node, request, &reached);
      ASPEN_CO_CHECK(cx.checkpoint());
      const Code code = response.body ? Code::OK : response.body.error().code;
      if (code == Code::OK || code == Code::NOT_LEADER || code == Code::NOT_A_MEMBER) co_return true;
      const bool busy = code == Code::UNAVAILABLE || code == Code::OVERLOADED;
      if (!reached || !busy || cx.now() >= latest) break;
      ASPEN_CO_CHECK(co_await cx.sleep(kAskAgainMax));
    }
  }
  co_return false;
}

rt::Task<Result<>> Groups::join(rt::Cx& cx, raft::GroupId id, bool again) {
  // Without a quorum, thousands of the engine's groups may be asking whether they were removed.
  rt::Backoff backoff(kAskAgainMin, again && !is_program_group(id) ? kRejoinPauseMax : kAskAgainMax);
  for (std::string last;;) {
    Group* group = find(id);
    if (group == nullptr) co_return fail(Code::SHUTDOWN, "group {} is closing", id);
    const JoinRequest join{id, group->peer(), defaults_.address, again};
    Result<> joined;
    if (group->leads()) {  // it is alone, and has moved
      auto moved = awaited<void>();
      group->join(defaults_.node, join, [moved](Result<> result) { moved->set(std::move(result)); });
      ASPEN_CO_TRY(joined, co_await moved->recv(cx));
    } else {
      joined = co_await ask_to_join(cx, {.kind = RequestKind::join, .body = encode(join)});
    }
    if (joined || joined.error().code == Code::NOT_A_MEMBER) co_return joined;
    // An attempt that the deadline cut short says less than the one before.
    if (last.empty() || !cx.cancelled()) last = joined.error().to_string();
    if (auto slept = co_await cx.sleep(backoff.next()); !slept) {
      co_return fail(slept.error().code, "{}, joining group {}; last: {}", slept.error().message, id, last);
    }
  }
}

// All nodes in turn, and whom they name. Errors: what the last of them said.
rt::Task<Result<>> Groups::ask_to_join(rt::Cx& cx, Request request) {
  Error last(Code::UNAVAILABLE, "no other node of the network is known");
  const std::vector<NodeId> nodes = router_.reachable();
  for (const NodeId& node : nodes) {
    Response response = co_await router_.ask(cx, node, request, nullptr);
    if (!response.body && response.leader && response.leader->node != node &&
        response.body.error().code != Code::NOT_A_MEMBER) {
      router_.learn(response.leader->node, response.leader->address);
      response = co_await router_.ask(cx, response.leader->node, request, nullptr);
    }
    if (response.body) co_return Result<>();
    last = response.body.error();
    if (last.code == (request.kind == RequestKind::join ? Code::NOT_A_MEMBER : Code::NOT_FOUND)) break;
  }
  co_return std::unexpected(last);
}

// Who asked may be cancelled; what was begun goes on.
rt::Task<Result<>> Groups::begin_to_end(rt::Cx& cx, raft::GroupId id) {
  parts_.at(id)->closing = true;
  auto ended = awaited<void>();
  ending_.spawn("close group", [this, id](rt::Cx& task) { return end(task, id); })
      .then([ended](rt::Outcome<> outcome) { ended->set(std::move(outcome).result()); });
  rt::Cx::Mask mask(cx);
  ASPEN_CO_TRY(Result<> result, co_await ended->recv(cx));
  co_return result;
}

rt::Task<Result<>> Groups::end(rt::Cx& cx, raft::GroupId id) {
  Part& part = *parts_.at(id);
  part.closing = true;
  changed_.notify_all();
  part.region.cancel({rt::CancelKind::shutdown, "the group is closing"});
  co_await part.region.close();
  part.group->detach();
  rt::Oneshot<bool> closed;
  part.group->close([&closed] { closed.set(true); });
  Result<bool> done = co_await closed.recv(cx);
  if (part.on_closed) (void)co_await part.on_closed(cx);
  if (!part.in_memory) closed_[id] = end_of(*part.group);
  parts_.erase(id);
  if (!done) co_return std::unexpected(done.error());
  co_return Result<>();
}

Result<> Groups::check_open(raft::GroupId id) {
  ASPEN_CHECK(need(id));
  if (parts_.at(id)->opening) return fail(Code::UNAVAILABLE, "group {} is being opened", id);
  return {};
}

rt::Task<Result<>> Groups::close(rt::Cx& cx, raft::GroupId id) {
  ASPEN_CO_CHECK(check_open(id));
  co_return co_await begin_to_end(cx, id);
}

rt::Task<Result<>> Groups::leave(rt::Cx& cx, raft::GroupId id, Erase erase) {
  if (Group* group = find(id)) {
    ASPEN_CO_CHECK(check_open(id));
    const raft::Driver& driver = group->driver();
    if (!driver.failure() && driver.core().config().members.size() > 1) {
      const MemberRequest self{id, defaults_.node};
      ASPEN_CO_CHECK(co_await change(cx, id, {.kind = RequestKind::remove_member, .body = encode(self)}));
    }
    ASPEN_CO_CHECK(co_await close(cx, id));
  }
  if (parts_.contains(id) || logs_changing_.contains(id)) {
    co_return fail(Code::UNAVAILABLE, "group {} is being opened, closed or left", id);
  }
  logs_changing_.insert(id);
  Result<> erased = co_await erase_log(cx, id, std::move(erase));
  logs_changing_.erase(id);
  if (erased) closed_.erase(id);
  co_return erased;
}

rt::Task<Result<>> Groups::erase_log(rt::Cx& cx, raft::GroupId id, Erase erase) {
  ASPEN_CO_TRY(auto turn, co_await log_turn_.acquire(cx));
  auto run = [&]() -> Result<> {
    const bool in_memory = memory_logs_ != nullptr && memory_logs_->writer().logs().peer(id);
    raft::LogJournal& logs = (in_memory ? *memory_logs_ : logs_).writer().logs();
    if (id <= kStoreGroup || !logs.peer(id)) {
      return fail(Code::NOT_FOUND, "this node has no part in group {} that it could leave", id);
    }
    ASPEN_CHECK(logs.erase(id));
    return erase ? erase() : Result<>();
  };
  co_return co_await background_->run(cx, run);
}

rt::Task<Result<>> Groups::on_disk(rt::Cx& cx, Erase work) {
  ASPEN_CO_TRY(auto turn, co_await log_turn_.acquire(cx));
  co_return co_await background_->run(cx, std::move(work));
}

rt::Task<Result<>> Groups::close_all(rt::Cx& cx) {
  co_await ending_.close();
  while (!parts_.empty()) (void)co_await end(cx, parts_.begin()->first);
  co_return Result<>();
}

// --- use ---

rt::Task<Result<Bytes>> Groups::propose(rt::Cx& cx, raft::GroupId id, Bytes command) {
  constexpr rt::Window::Limits kCommandsInFlight{.bytes = 8U << 20};
  std::shared_ptr<rt::Window> window;
  rt::Window::Permit permit;
  if (command.size() > limits::kSmallMessageBytes) {
    ASPEN_CO_CHECK(need(id));
    std::shared_ptr<rt::Window>& kept = parts_.at(id)->large_commands;
    if (!kept)
      kept = std::make_shared<rt::Window>(cx.executor(), "a Raft group's commands", kCommandsInFlight);
    window = kept;
    ASPEN_CO_TRY(permit, co_await window->enter(cx, command.size()));
  }
  rt::Backoff backoff(kAskAgainMin, kAskAgainMax);
  for (;;) {
    ASPEN_CO_TRY(Group * group, need(id));
    if (const auto& stopped = group->driver().failure())
      co_return std::unexpected(Error(stopped->code, Applied::NO, stopped->message));
    Result<Bytes> reply = std::unexpected(Error(Code::NOT_LEADER, Applied::NO, "nobody leads the group"));
    const raft::Member* leader = group->leader();
    group->wake();
    if (group->leads()) {
      auto answer = awaited<Bytes>();
      group->driver().propose(command, [answer](Result<Bytes> result) { answer->set(std::move(result)); });
      ASPEN_CO_TRY(reply, co_await answer->recv(cx));
    } else if (leader != nullptr) {
      router_.learn(leader->node, leader->address);
      const Request request{.kind = RequestKind::group_command, .body = encode(GroupCommand{id, command})};
      reply = (co_await router_.ask(cx, leader->node, request, nullptr)).body;
    }
    const bool twice = ASPEN_MUTANT("node-group-command-sent-again");
    bool again = !reply && (reply.error().applied == Applied::NO || twice) &&
                 (reply.error().code == Code::NOT_LEADER || reply.error().code == Code::UNAVAILABLE ||
                  reply.error().code == Code::NOT_FOUND || reply.error().code == Code::CONNECTION_LOST);
    if (!again) co_return reply;
    if (auto slept = co_await cx.sleep(backoff.next()); !slept) {
      co_return std::unexpected(
          Error(slept.error().code, Applied::NO,
                fmt::format("{}; last: {}", slept.error().message, reply.error().to_string())));
    }
  }
}

Result<raft::Status> Groups::status(raft::GroupId id) {
  ASPEN_TRY(Group * group, need(id));
  return group->driver().status();
}

rt::Task<Result<raft::StateMachine*>> Groups::readable(rt::Cx& cx, raft::GroupId id) {
  rt::Backoff backoff(kAskAgainMin, kAskAgainMax);
  for (;;) {
    ASPEN_CO_TRY(Group * group, need(id));
    if (const auto& stopped = group->driver().failure()) co_return std::unexpected(*stopped);
    auto answer = awaited<void>();
    auto kind = group->leads() ? raft::ReadKind::index : raft::ReadKind::member;
    if (ASPEN_MUTANT("node-group-query-unconfirmed")) answer->set({});
    group->driver().read(kind, [answer](Result<> result) { answer->set(std::move(result)); });
    ASPEN_CO_TRY(Result<> ready, co_await answer->recv(cx));
    ASPEN_CO_TRY(group, need(id));
    if (ready && !group->driver().replacing()) co_return parts_.at(id)->machine.get();
    if (ready) ready = fail(Code::UNAVAILABLE, "the state is being replaced by a snapshot");
    const Code code = ready.error().code;
    if (code != Code::NOT_LEADER && code != Code::UNAVAILABLE) co_return std::unexpected(ready.error());
    if (auto slept = co_await cx.sleep(backoff.next()); !slept) {
      co_return fail(slept.error().code, "{}; last: {}", slept.error().message, ready.error().to_string());
    }
  }
}

rt::Task<Result<Bytes>> Groups::query(rt::Cx& cx, raft::GroupId id, Query ask) {
  ASPEN_CO_TRY(raft::StateMachine * machine, co_await readable(cx, id));
  co_return ask(*machine);
}

rt::Task<Result<Bytes>> Groups::ask(rt::Cx& cx, raft::GroupId id, Bytes question) {
  ASPEN_CO_TRY(raft::StateMachine * machine, co_await readable(cx, id));
  auto answer = awaited<Bytes>();
  machine->query(std::move(question), [answer](Result<Bytes> reply) { answer->set(std::move(reply)); });
  ASPEN_CO_TRY(Result<Bytes> reply, co_await answer->recv(cx));
  co_return reply;
}

rt::Task<Result<Bytes>> Groups::change(rt::Cx& cx, raft::GroupId id, Request request) {
  Applied applied = Applied::NO;
  rt::Backoff backoff(kAskAgainMin, kAskAgainMax);
  for (;;) {
    // A replica of the engine that cannot open has to search for the leader, to be removed.
    if (find(id) == nullptr && !is_program_group(id) && id > kStoreGroup &&
        request.kind == RequestKind::remove_member) {
      ASPEN_CO_CHECK(co_await ask_to_join(cx, std::move(request)));
      co_return encode(MemberRemoved{.was_member = true});
    }
    ASPEN_CO_TRY(Group * group, need(id));
    Error last(Code::NOT_LEADER, Applied::NO, "nobody leads the group");
    group->wake();
    if (const raft::Member* leader = group->leader()) {
      router_.learn(leader->node, leader->address);
      Response response = co_await router_.ask(cx, leader->node, request, nullptr);
      if (response.body) co_return std::move(response.body);
      last = response.body.error();
      if (last.applied == Applied::MAYBE) applied = Applied::MAYBE;
      if (!is_transient(last, Repeat::request)) co_return std::unexpected(last);
    }
    if (auto slept = co_await cx.sleep(backoff.next()); !slept) {
      co_return std::unexpected(Error(slept.error().code, applied,
                                      fmt::format("{}; last: {}", slept.error().message, last.to_string())));
    }
  }
}

// --- housekeeping ---

rt::Task<Result<>> Groups::keep(rt::Cx& cx, Store store) {
  const auto link_changed = [this, &store] {
    const bool begins = std::exchange(suspects_, parts_.size()) == 0;
    if (begins) patrol(store, std::min(suspects_, kSuspectsMax));
  };
  rt::Region pulses(cx);
  pulses.spawn("pulses", [&](rt::Cx& task) {
    const DurationNs timeout = defaults_.election > 0 ? defaults_.election : kEngineElection;
    return links_.pulse(task, defaults_.heartbeat, timeout, link_changed);
  });
  for (size_t due = 0; co_await cx.sleep_until(next_multiple(cx.now(), kKeepPeriod));) {
    keep_awake(cx.now());
    due += parts_.size();
    const size_t usual = std::min(due / kPatrolRounds, kPatrolMax);
    due %= kPatrolRounds;
    patrol(store, std::max(usual, std::min(suspects_, kSuspectsMax)));
  }
  pulses.cancel({rt::CancelKind::shutdown, "the node is closing"});
  co_await pulses.close();
  co_return cx.checkpoint();
}

void Groups::keep_awake(TimeNs now) {
  for (auto next = awake_.begin(); next != awake_.end();) {
    const auto current = next++;
    Group* group = find(*current);
    if (group != nullptr) group->keep(now);
    if (group == nullptr || !group->needs_keeping()) awake_.erase(current);
  }
}

void Groups::patrol(const Store& store, size_t count) {
  if (parts_.empty()) suspects_ = 0;
  size_t wakes = 0;
  for (count = std::min(count, parts_.size()); count > 0 && wakes < kWakesMax; --count) {
    auto next = parts_.upper_bound(patrolled_);
    if (next == parts_.end()) next = parts_.begin();
    patrolled_ = next->first;
    if (suspects_ > 0) --suspects_;
    if (next->second->closing) continue;
    Group& group = *next->second->group;
    const bool was_quiet = group.quiet();
    look_after(group, store);
    if (was_quiet && !group.quiet()) ++wakes;
  }
}

void Groups::look_after(Group& group, const Store& store) {
  group.keep_links();
  if (!group.leads()) return;
  // Without the store this node does not know who is a member of the network.
  if (store.has_stopped() && !ASPEN_MUTANT("node-stopped-store-leads-on")) {
    (void)group.driver().transfer_leadership(raft::kNobody);
    return;
  }
  const std::vector<raft::Member>& members = group.driver().core().config().members;
  auto gone = std::ranges::find_if(members, store.has_removed, &raft::Member::node);
  // One at a time; what is refused now is tried again.
  if (gone != members.end()) group.remove(NodeId(gone->node), [](const Result<MemberRemoved>&) {});
}

rt::Task<Result<>> Groups::hand_over(rt::Cx& cx) {
  for (auto& [id, part] : parts_) {
    if (part->group->leads()) (void)part->group->driver().transfer_leadership(raft::kNobody);
  }
  const TimeNs deadline = cx.now() + kHandOverTimeout;
  auto hands_over = [](const auto& item) {
    const raft::Core& core = item.second->group->driver().core();
    return core.role() == raft::Role::leader && core.config().members.size() > 1;
  };
  while (std::ranges::any_of(parts_, hands_over) && cx.now() < deadline) {
    ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  }
  co_return Result<>();
}

void Groups::storage_failed(const Error& error) {
  for (auto& [id, part] : parts_) part->group->driver().storage_failed(error);
}

}  // namespace aspen::node
