#include "core/raft/driver.h"

#include <algorithm>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/mutant.h"
#include "core/raft/limits.h"

namespace aspen::raft {
namespace {

// Of applying, in one turn. What an entry takes is only known afterwards: steps begin small, and are so while
// they take long.
constexpr size_t kApplyEntriesMax = 2048;
constexpr DurationNs kApplyTime = 5 * kMillisecond;
constexpr size_t kApplyStepMax = 64;
constexpr size_t kApplyStepBytes = 1u << 20;
constexpr DurationNs kApplyStepTime = kMillisecond;
constexpr size_t kApplyAtOnceBytes = 256u << 10;
// How soon a state machine that was not ready is asked again.
constexpr DurationNs kReadyPeriod = 2 * kMillisecond;

// In elections: after so many a disk that does nothing is in trouble, and so long nobody is asked again to
// take over. One that is only slow is often slow for all, and a change of leaders costs them more: snapshots
// under way begin anew.
constexpr int kStallElections = 10;
constexpr int kStateStallElections = 20;  // of the state, which catches up more easily than it is copied
constexpr int kHandOverElections = 10;
// For so long, a leader that chose a reluctant heir does not take over again.
constexpr int kYieldElections = 100;
constexpr DurationNs kLagMax = 3 * kSecond;

bool is_heartbeat(const Message& message) {
  return message.kind == MessageKind::heartbeat || message.kind == MessageKind::quiet;
}

bool only_commands(const LogWrite& write) {
  return !write.hard_state && write.truncate_from == 0 &&
         std::ranges::all_of(write.entries,
                             [](const EntryPtr& entry) { return entry->kind == EntryKind::command; });
}

// A state that is older than the log will be replaced by one that is not.
Core make_core(Options options, Durable durable, Index applied, TimeNs now) {
  applied = std::max(applied, durable.snapshot.index);
  if (options.appends_in_flight_bytes_max == 0)
    options.appends_in_flight_bytes_max = fit_memory(MemoryPart::buffer, limits::kAppendsInFlightBytesMax);
  return {std::move(options), std::move(durable), applied, now};
}

}  // namespace

Error Driver::not_leader(Applied applied) {
  return Error(Code::NOT_LEADER, applied,
               applied == Applied::NO
                   ? "this member is not the leader"
                   : "this member lost leadership before the command was known to be committed");
}

// A crash between a restore and the log's reset leaves a state machine that is ahead of its log.
Result<Durable> Driver::load(LogStore& log, const StateMachine& machine, bool may_halt) {
  ASPEN_TRY(Durable durable, log.load());
  Index last = durable.entries.empty() ? durable.snapshot.index : durable.entries.back()->index;
  std::optional<SnapshotMeta> restored = machine.restored();
  if (restored && restored->index > durable.snapshot.index) {
    bool known = restored->index <= last &&
                 durable.entries[restored->index - durable.snapshot.index - 1]->term == restored->term;
    if (!known) {
      ASPEN_CHECK(log.reset_now(*restored));
      return log.load();
    }
  }
  if (machine.applied() > last) {
    return fail(Code::CORRUPT, "the state has applied entry {} but the log ends at {}", machine.applied(),
                last);
  }
  if (machine.applied() < durable.snapshot.index && !may_halt) {
    return fail(
        Code::CORRUPT,
        "the state has applied entry {} but the log begins after {}; a member whose network lives on may be "
        "emptied (remove journal and state) and joined again",
        machine.applied(), durable.snapshot.index);
  }
  return durable;
}

Driver::Driver(rt::Executor& executor, rt::Lane& background, LogStore& log, StateMachine& machine,
               Transport& transport, DriverOptions options, Durable durable)
    : executor_(executor),
      background_(background),
      log_(log),
      machine_(machine),
      transport_(transport),
      options_(std::move(options)),
      core_(make_core(options_.core, std::move(durable), machine.applied(), executor.now())),
      turn_([this] { turn(); }),
      timer_(executor, [this] { wake(); }),
      apply_step_(kApplyStepMax),
      turned_at_(executor.now()),
      unfinished_(executor),
      queued_bytes_max_(fit_memory(MemoryPart::queued_commands, limits::kProposalsQueuedBytesMax)) {
  log_.reopen();
  wake();
}

Driver::~Driver() = default;

Status Driver::status() const {
  Status status = core_.status();
  if (failure_ && status.role == Role::leader) status.role = Role::follower;
  status.leader = leader();
  return status;
}

bool Driver::empty() const {
  return core_.config().members.empty() && core_.term() == 0 && core_.commit() == 0;
}

WallNs Driver::stamp() {
  const WallNs wall = standing().wall_now(executor_.env());
  if (!log_clock_) return wall;
  return log_clock_->read(core_.log().last_time(), wall, executor_.now(), standing().correcting);
}

bool Driver::behind() const {
  if (leader() == kNobody || core_.role() == Role::leader || ASPEN_MUTANT("raft-driver-never-behind"))
    return false;
  return !damage_.empty() || standing().slow || write_is_stalled() || lag_.at(awake_) >= kLagMax;
}

void Driver::recall_commit(Index index, Term term) {
  if (frozen()) return;
  core_.recall_commit(index, term);
  if (core_.commit() >= index) applied_before_ = std::min(applied_before_, index);
  wake();
}

void Driver::bootstrap(const Member& self) {
  core_.bootstrap(self, executor_.env().wall_now(), executor_.now());
  wake();
}

Result<> Driver::force_sole_voter(const Member& self, Term term) {
  if (frozen() || term <= core_.term()) return fail(Code::UNAVAILABLE, "the replica has stopped or changed");
  ASPEN_CHECK(check_room_for_log());
  core_.force_sole_voter(self, term, stamp(), executor_.now());
  wake();
  return {};
}

void Driver::wake() {
  executor_.at_turn_end(turn_);
}

// A heartbeat says how far the leader knows this member's log to reach. What was acknowledged, and is not
// there, may be missing to a majority. Then others may commit something else in its place: to who has it, the
// leader's entries show that.
Result<> Driver::check_memory(const Message& message) const {
  if (message.term != core_.term()) return {};
  auto differs = [this](Index index, Term term) {
    return index <= core_.commit() && core_.term_at(index).value_or(term) != term;
  };
  const bool contradicted =
      message.kind == MessageKind::append &&
      (differs(message.index, message.log_term) ||
       std::ranges::any_of(message.entries, [&](const EntryPtr& e) { return differs(e->index, e->term); }));
  if (contradicted && !ASPEN_MUTANT("raft-driver-contradicted-quietly")) {
    return fail(
        Code::CORRUPT,
        "the leader has other entries where this member's, up to {}, are committed: others were put back "
        "to older files and lost them; keep this directory, it may be the only one that has them",
        core_.commit());
  }
  const bool known = is_heartbeat(message);
  if (!known || message.commit <= core_.last_index() || ASPEN_MUTANT("raft-driver-forgets-quietly"))
    return {};
  return fail(
      Code::CORRUPT,
      "this member's log ends at entry {}, but it has acknowledged entry {}: its files are older than that; "
      "if its directory was copied and the other copy has run, keep this one stopped and restart the other; "
      "otherwise empty its directory and let it join again",
      core_.last_index(), message.commit);
}

// A new leader's own entry is small, and without it nobody could read.
bool Driver::takes(const std::vector<EntryPtr>& entries) {
  size_t bytes = 0;
  bool commands = false;
  for (const EntryPtr& entry : entries) {
    bytes += entry->size_bytes();
    commands |= entry->kind == EntryKind::command;
  }
  return !commands || (check_room_for_log() && takes_without_room(bytes));
}

// What is under way when the state's disk is found full, and what may give room back: that stays in memory,
// and in the log, which must leave the state the room that it needs to give any back.
bool Driver::takes_without_room(size_t bytes) {
  if (machine_.check_room()) {
    roomless_bytes_ = 0;
    return true;
  }
  const size_t most = std::min(options_.log_bytes_max, queued_bytes_max_);
  if (roomless_bytes_ + bytes > most && !ASPEN_MUTANT("raft-driver-log-takes-the-last-room")) return false;
  roomless_bytes_ += bytes;
  return true;
}

void Driver::step(Message message) {
  if (frozen()) return;
  if (auto known = check_memory(message); !known) return fail_stop(known.error());
  if (message.from == core_.leader() && message.commit > machine_.applied())
    lag_.committed(message.commit, awake_);
  if (!message.entries.empty() && !takes(message.entries)) return;
  // A slow member can still lead, and some changes need that, such as the removal of the other voters.
  if (message.kind == MessageKind::timeout_now && trouble_.empty() &&
      !ASPEN_MUTANT("raft-driver-slow-never-leads")) {
    core_.set_reluctant(false);
    // It has to hear who else is reluctant before it hands over in its turn.
    if (standing().slow) hand_over_after_ = executor_.now() + options_.core.election;
  }
  // A promise must not begin before the heartbeat was sent: the turn's time may be older than the message.
  bool promises = options_.core.lease_reads && is_heartbeat(message);
  core_.step(std::move(message), promises ? executor_.env().now() : executor_.now());
  wake();
}

void Driver::propose(Bytes command, Reply reply, Adds adds) {
  if (failure_) return reply(std::unexpected(*failure_));
  if (closing_) return reply(std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing")));
  if (core_.quiet()) end_quiet();  // also for a command that is refused or held
  if (core_.role() != Role::leader) return reply(std::unexpected(not_leader(Applied::NO)));
  Result<> room = check_room_for_log();
  if (room && (adds == Adds::data || !takes_without_room(command.size()))) room = machine_.check_room();
  if (room && adds == Adds::data) room = check_room_for_data(command.size());
  if (!room && !ASPEN_MUTANT("raft-driver-fills-the-disk")) return reply(std::unexpected(room.error()));
  // The core would refuse all commands of this turn, not only the excess.
  const size_t queued = proposals_bytes_ + uncommitted_bytes_;
  bool full = queued + command.size() > queued_bytes_max_;
  if (full || ASPEN_BUGGIFY("raft-driver-proposals-full")) {
    return reply(
        fail(Code::OVERLOADED, "{} bytes of commands are queued; at most {}", queued, queued_bytes_max_));
  }
  proposals_bytes_ += command.size();
  proposals_.emplace_back(std::move(command), std::move(reply));
  wake();
}

Result<> Driver::check_room() const {
  ASPEN_CHECK(check_room_for_log());
  return machine_.check_room();
}

Result<> Driver::check_room_for_data(size_t bytes) const {
  const size_t wanted = bytes + proposals_bytes_ + uncommitted_bytes_;
  ASPEN_CHECK(machine_.check_room_for_data(wanted + committed_bytes_));
  const std::optional<uint64_t> room = core_.followers_room();
  if (!room || *room >= wanted || ASPEN_MUTANT("raft-driver-fills-the-followers")) return {};
  return fail(Code::OVERLOADED,
              "the disk is nearly full on members that a majority needs, with room for {} of {} bytes: "
              "delete what is not needed, or make room",
              *room, wanted);
}

std::optional<uint64_t> Driver::little_room() const {
  constexpr int kAwayElections = 20;
  const std::optional<uint64_t> own = own_room();
  const std::optional<uint64_t> others = core_.followers_room(kAwayElections * options_.core.election);
  if (own && others) return std::min(*own, *others);
  return own ? own : others;
}

Result<> Driver::check_room_for_log() const {
  if (committed_bytes_ > queued_bytes_max_) {
    return fail(Code::OVERLOADED, "{} bytes of commands wait for this member's state; at most {}",
                committed_bytes_, queued_bytes_max_);
  }
  ASPEN_CHECK(log_.check_room());
  return check_log();
}

void Driver::read(ReadKind kind, ReadReady ready) {
  if (failure_) return ready(std::unexpected(*failure_));
  if (closing_) return ready(fail(Code::SHUTDOWN, "the node is closing"));
  if (core_.quiet()) end_quiet();
  bool leads = core_.role() == Role::leader;
  if (!leads && kind != ReadKind::member) return ready(std::unexpected(not_leader(Applied::NO)));
  queued(kind).push_back(std::move(ready));
  wake();
}

void Driver::change_members(std::vector<Member> members, ReadReady done, ChangeVia via) {
  if (failure_) return done(std::unexpected(*failure_));
  if (closing_) return done(std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing")));
  if (core_.quiet()) end_quiet();
  if (Result<> allowed = check_may_add(members); !allowed) {
    wake();
    return done(std::move(allowed));
  }
  auto index =
      core_.propose_config(std::move(members), standing().wall_now(executor_.env()), executor_.now(), via);
  if (!index) return done(std::unexpected(index.error()));
  changes_.emplace(*index, std::move(done));
  wake();
}

uint64_t Driver::ask_members() {
  wake();
  return core_.ask_members(executor_.now());
}

Result<> Driver::transfer_leadership(PeerId to) {
  if (failure_) return std::unexpected(*failure_);
  auto result = core_.transfer_leadership(to, executor_.now());
  // Such an heir would hand it back at once, as when the only replica moves to a slow member.
  const auto progress = core_.status().progress;
  if (const auto heir = progress.find(to); result && heir != progress.end() && heir->second.reluctant)
    hand_over_after_ = executor_.now() + kYieldElections * options_.core.election;
  wake();
  return result;
}

void Driver::campaign_early() {
  if (frozen()) return;
  core_.campaign_early(executor_.now());
  wake();
}

void Driver::end_quiet() {
  if (frozen()) return;
  core_.wake(executor_.now());
  wake();
}

// The turn also cuts the log, if its share of the journal has shrunk.
void Driver::check_quiet() {
  if (frozen()) return;
  core_.check_quiet(executor_.now());
  wake();
}

void Driver::say_farewell() {
  for (const Message& message : core_.farewells()) transport_.send(message);
}

bool Driver::write_is_stalled() const {
  return write_in_flight_ && awake_ - write_began_ >= kStallElections * options_.core.election;
}

// What keeps this member from doing a leader's work.
std::string Driver::find_trouble() const {
  if (!damage_.empty()) return damage_;
  if (auto room = check_room(); !room) return room.error().message;
  if (auto room = machine_.check_room_for_data(0); !room) return room.error().message;
  if (write_is_stalled()) {
    return fmt::format("the disk has not finished a write to the log in {} ms",
                       (awake_ - write_began_) / kMillisecond);
  }
  const DurationNs behind = awake_ - applied_at_;
  if (!committed_.empty() && behind >= kStateStallElections * options_.core.election) {
    return fmt::format("the state has taken no command for {} ms", behind / kMillisecond);
  }
  return "";
}

void Driver::look_after_disk() {
  // A process that was paused did not wait for its disk.
  const DurationNs since = executor_.now() - std::exchange(turned_at_, executor_.now());
  const bool paused = since > 2 * options_.core.heartbeat && !ASPEN_MUTANT("raft-driver-counts-pauses");
  awake_ += paused ? 2 * options_.core.heartbeat : since;
  core_.set_room(own_room());
  std::string found = find_trouble();
  if (found.empty() != trouble_.empty()) {
    if (found.empty()) {
      log(LogLevel::info, "the disk is well again");
    } else {
      log(LogLevel::warn, "this member had better not lead: {}", found);
    }
  }
  lag_.applied(machine_.applied());
  const bool reluctant = !found.empty() || (standing().slow && !ASPEN_MUTANT("raft-driver-leads-while-slow"));
  const bool yields = core_.role() != Role::leader &&
                      hand_over_after_ - executor_.now() > kHandOverElections * options_.core.election;
  core_.set_reluctant(reluctant || yields);
  if (trouble_.empty()) troubled_at_ = awake_;
  trouble_ = std::move(found);
  const bool leads = core_.role() == Role::leader && !ASPEN_MUTANT("raft-driver-leads-without-a-disk");
  // Full disks are often full everywhere, a little later: who takes over then could not begin to lead.
  const bool full = !check_room() || !machine_.check_room_for_data(0);
  const DurationNs patience = full ? kStallElections * options_.core.election : 0;
  const bool waits = executor_.now() < hand_over_after_ || awake_ - troubled_at_ < patience;
  if (!reluctant || !leads || waits) return;
  // There may be nobody else, or a group that was quiet has yet to hear from them.
  const bool again_soon = !core_.transfer_leadership(kNobody, executor_.now()) && standing().slow;
  hand_over_after_ = executor_.now() + (again_soon ? 1 : kHandOverElections) * options_.core.election;
}

void Driver::turn() {
  if (frozen()) return;
  const DurationNs held = executor_.now() - turned_at_;
  look_after_disk();
  const bool late = expected_at_ != kNever && executor_.now() - expected_at_ > options_.core.heartbeat;
  if (late && !ASPEN_MUTANT("raft-driver-blames-others-for-pauses")) core_.resumed(executor_.now(), held);
  core_.tick(executor_.now());
  propose_queued();
  start_reads();
  apply();
  take_effects();
  maybe_compact();
  TimeNs next = core_.next_tick();
  if (!committed_.empty()) next = std::min(next, executor_.now() + kReadyPeriod);
  if (!proposals_.empty() && held_until_ != 0) next = std::min(next, held_until_);
  if (next != kNever && ASPEN_BUGGIFY("raft-driver-tick-late")) next += options_.core.heartbeat;
  expected_at_ = next;
  timer_.arm(next);
  if (std::exchange(wakes_, core_.wakes()) != core_.wakes() && options_.on_wake) options_.on_wake();
}

void Driver::hold(TimeNs until) {
  if (executor_.now() >= held_until_) held_until_ = until;
}

void Driver::release() {
  if (std::exchange(held_until_, 0) != 0 && !proposals_.empty()) wake();
}

void Driver::propose_queued() {
  if (proposals_.empty() || (held_until_ != 0 && executor_.now() < held_until_)) return;
  std::deque<std::pair<Bytes, Reply>> replies;
  if (ASPEN_BUGGIFY("raft-driver-proposals-cut")) {
    replies.push_back(std::move(proposals_.front()));
    proposals_.pop_front();
    wake();  // for the others
  } else {
    replies = std::exchange(proposals_, {});
  }
  std::vector<Bytes> commands;
  commands.reserve(replies.size());
  size_t bytes = 0;
  for (auto& [command, reply] : replies) {
    bytes += command.size();
    commands.push_back(std::move(command));
  }
  proposals_bytes_ -= bytes;
  auto first = core_.propose(std::move(commands), stamp(), executor_.now());
  if (first) uncommitted_bytes_ += bytes;
  Index index = first.value_or(0);
  for (auto& [command, reply] : replies) {
    if (!first) {
      reply(std::unexpected(first.error()));
    } else {
      waiting_.emplace(index++, std::move(reply));
    }
  }
}

void Driver::start_reads() {
  read_by_lease();
  start_reads(ReadKind::index);
  start_reads(ReadKind::member);
}

// By a clock that is read now, after all of them came.
void Driver::read_by_lease() {
  auto& waiting = queued(ReadKind::lease);
  if (waiting.empty()) return;
  if (auto index = core_.lease_read(executor_.env().now())) {
    confirmed_.emplace(*index, std::exchange(waiting, {}));
    return serve_reads();
  }
  std::ranges::move(std::exchange(waiting, {}), std::back_inserter(queued(ReadKind::index)));
}

void Driver::start_reads(ReadKind kind) {
  auto& waiting = queued(kind);
  if (waiting.empty()) return;
  // A read that is confirmed later than it could be sees a later state.
  if (ASPEN_BUGGIFY("raft-driver-reads-wait")) return wake();
  if (ASPEN_MUTANT("raft-driver-read-without-read-index")) {
    confirmed_.emplace(core_.commit(), std::exchange(waiting, {}));
    return serve_reads();
  }
  uint64_t round = next_round_++;
  if (ASPEN_BUGGIFY("raft-driver-read-alone")) {
    rounds_[round].push_back(std::move(waiting.front()));
    waiting.erase(waiting.begin());
    if (!waiting.empty()) wake();
  } else {
    rounds_.emplace(round, std::exchange(waiting, {}));
  }
  if (kind == ReadKind::member) {
    core_.read_from_leader(round, executor_.now());
  } else {
    core_.read_index(round, executor_.now());
  }
}

void Driver::send(std::vector<Message>& messages) {
  for (Message& message : messages) {
    if (failure_) return;
    if (message.kind != MessageKind::snapshot) {
      transport_.send(message);
      continue;
    }
    send_snapshot(std::move(message));
  }
}

void Driver::take_effects() {
  while (core_.has_effects() && !frozen()) {
    Effects effects = core_.take_effects();
    if (effects.empty()) break;
    send(effects.messages);
    if (failure_) return;
    if (ASPEN_MUTANT("raft-driver-ack-before-sync")) {
      send(effects.messages_after_sync);
      effects.messages_after_sync.clear();
    }
    if (effects.sync_token != 0 || write_in_flight_ || !writes_.empty()) {
      if (effects.sync_token != 0 || !effects.messages_after_sync.empty()) {
        writes_.push_back({{effects.hard_state, effects.truncate_from, std::move(effects.entries)},
                           effects.sync_token,
                           std::move(effects.messages_after_sync)});
      }
    } else {
      send(effects.messages_after_sync);
    }
    for (Index index : effects.proposals_dropped) {
      if (auto dropped = waiting_.extract(index)) {
        dropped.mapped()(std::unexpected(not_leader(Applied::NO)));
      }
    }
    for (EntryPtr& entry : effects.committed) {
      committed_bytes_ += entry->size_bytes();
      uncommitted_bytes_ -= std::min(uncommitted_bytes_, entry->data.size());
      committed_.push_back(std::move(entry));
    }
    if (core_.role() != Role::leader) uncommitted_bytes_ = 0;
    if (was_leader_ && core_.role() != Role::leader) {
      reject_waiting(not_leader(Applied::MAYBE), committed_.empty() ? 0 : committed_.back()->index);
      unfinished_.drop_copies();
    }
    was_leader_ = core_.role() == Role::leader;
    // What takes long waits until the others have heard that it is committed: they carry it out at the same
    // time, instead of taking this member for dead. A follower's writes and answers go first too: the leader
    // waits for those.
    const bool later = committed_bytes_ > kApplyAtOnceBytes || (!was_leader_ && !committed_.empty());
    later ? executor_.schedule(apply_later_) : apply();
    if (failure_) return;
    for (auto& read : effects.reads_ready) {
      if (auto round = rounds_.extract(read.id)) confirmed_.emplace(read.index, std::move(round.mapped()));
    }
    for (uint64_t id : effects.reads_failed) {
      if (auto round = rounds_.extract(id)) {
        for (auto& ready : round.mapped()) ready(std::unexpected(not_leader(Applied::NO)));
      }
    }
    serve_reads();
    if (effects.state_changed && options_.on_state) options_.on_state(core_.status());
  }
  if (ASPEN_BUGGIFY("raft-driver-write-late")) return wake();
  start_write();
}

void Driver::start_write() {
  if (write_in_flight_ || writes_.empty() || failure_) return;
  write_in_flight_ = true;
  write_began_ = awake_;
  auto batch = std::make_shared<std::vector<Write>>();
  if (ASPEN_BUGGIFY("raft-driver-write-alone")) {
    batch->push_back(std::move(writes_.front()));
    writes_.erase(writes_.begin());
  } else {
    *batch = std::exchange(writes_, {});
  }
  std::vector<LogWrite> log;
  for (Write& write : *batch) {
    write.log.lazy = options_.lazy_sync && only_commands(write.log);
    if (write.token != 0) log.push_back(std::move(write.log));
  }
  log_.write(std::move(log), [this, batch](Result<> result) { write_done(std::move(*batch), result); });
}

void Driver::write_done(std::vector<Write> writes, const Result<>& result) {
  write_in_flight_ = false;
  const bool given_up = given_up_on_close(result);
  if (given_up) writes_.clear();  // they follow what is missing now
  if (!result && !given_up) fail_stop(result.error());
  if (failure_ || given_up) {
    begin_install();
    return finish_close();
  }
  for (Write& write : writes) {
    if (write.token != 0) core_.synced(write.token, executor_.now());
    send(write.messages_after_sync);
  }
  if (installing_) return begin_install();
  if (closing_) {
    start_write();
    return finish_close();
  }
  // Not in the next turn: what the sync allows should leave now.
  if (!frozen()) turn();
}

void Driver::apply() {
  if (committed_.empty()) applied_at_ = awake_;
  if (committed_.empty() || ASPEN_BUGGIFY("raft-driver-apply-late")) return;
  if (pool_ && !prefetching_ && may_apply() && pool_->enlist(applier_, committed_.size())) return;
  const TimeNs began = executor_.env().now();
  const size_t most = ASPEN_BUGGIFY("raft-driver-apply-one") ? 1 : kApplyEntriesMax;
  const Index last = committed_.front()->index + most;
  for (TimeNs now = began; now - began < kApplyTime;) {
    if (prefetching_ || halted_ || paused_) return;
    if (!machine_.ready() && !ASPEN_MUTANT("raft-driver-waits-for-the-state")) return;
    applied_at_ = awake_;
    apply_some(prefetched_ > 0 ? prefetched_ : std::min(apply_step_, most));
    if (prefetching_) return;
    const TimeNs after = executor_.env().now();
    adapt_step(after - now);
    if (committed_.empty() || frozen()) return;
    if (committed_.front()->index >= last) break;
    now = after;
  }
  wake();
}

void Driver::adapt_step(DurationNs took) {
  apply_step_ =
      took > kApplyStepTime ? std::max<size_t>(1, apply_step_ / 2) : std::min(2 * apply_step_, kApplyStepMax);
}

ApplyPool::Step Driver::pooled_step() {
  if (committed_.empty() || frozen() || prefetching_ || !may_apply()) return {};
  applied_at_ = awake_;
  struct Progress {
    std::vector<EntryPtr> entries;
    ApplyPool::Work prefetch = nullptr;
    DurationNs took = 0;
  };
  const auto step = std::make_shared<Progress>(next_entries(prefetched_ > 0 ? prefetched_ : apply_step_));
  const auto work = [this, step] {
    const TimeNs began = executor_.env().now();
    if (prefetched_ == 0) step->prefetch = machine_.prefetch(step->entries);
    if (!step->prefetch) machine_.apply_ahead(step->entries);
    step->took = executor_.env().now() - began;
  };
  const auto done = [this, step] {
    if (start_prefetch(std::move(step->prefetch), step->entries.size())) return;
    adapt_step(step->took);
    prefetched_ = step->entries.size();
    apply_some(prefetched_);
    wake();
  };
  return {work, done};
}

bool Driver::start_prefetch(ApplyPool::Work work, size_t entries) {
  if (!work) return false;
  auto token = std::make_shared<bool>();
  auto done = [this, alive = std::weak_ptr(token)] {
    if (alive.expired()) return;
    prefetching_.reset();
    wake();
  };
  if (!prefetch_lane_->submit(std::move(work), std::move(done))) return false;
  prefetching_ = std::move(token);
  prefetched_ = entries;
  return true;
}

std::vector<EntryPtr> Driver::next_entries(size_t most) const {
  std::vector<EntryPtr> entries;
  size_t bytes = 0;
  while (entries.size() < std::min(most, committed_.size()) && bytes < kApplyStepBytes) {
    entries.push_back(committed_[entries.size()]);
    bytes += entries.back()->size_bytes();
  }
  return entries;
}

void Driver::apply_some(size_t most) {
  const std::vector<EntryPtr> entries = next_entries(most);
  const bool may_prefetch = prefetch_lane_ != nullptr && std::exchange(prefetched_, 0) == 0;
  if (may_prefetch && start_prefetch(machine_.prefetch(entries), entries.size())) return;
  committed_.erase(committed_.begin(), committed_.begin() + std::ssize(entries));
  for (const EntryPtr& entry : entries) committed_bytes_ -= entry->size_bytes();
  if (machine_.answers_later()) {
    for (const EntryPtr& entry : entries) {
      if (auto waiting = waiting_.extract(entry->index))
        machine_.expect(entry->index, std::move(waiting.mapped()));
    }
  }
  auto replies = machine_.apply(entries);
  if (!replies) {
    halted_ = true;
    committed_.insert(committed_.begin(), entries.begin(), entries.end());
    for (const EntryPtr& entry : entries) committed_bytes_ += entry->size_bytes();
    if (!survives(replies.error(), true)) fail_stop(replies.error());
    return;
  }
  core_.applied(entries.back()->index);
  for (size_t i = 0; i < entries.size(); ++i) {
    const Entry& entry = *entries[i];
    ASPEN_ASSERT(i < replies->size());
    // What still waits was proposed in this member's reign, or was committed in it: the entry is the one it
    // meant.
    if (auto waiting = waiting_.extract(entry.index)) waiting.mapped()(std::move((*replies)[i]));
    if (auto change = changes_.extract(entry.index)) change.mapped()({});
  }
  serve_reads();
}

void Driver::serve_reads() {
  while (!confirmed_.empty() && confirmed_.begin()->first <= machine_.applied()) {
    auto readers = std::move(confirmed_.begin()->second);
    confirmed_.erase(confirmed_.begin());
    for (auto& ready : readers) ready({});
  }
}

void Driver::reject_waiting(const Error& error, Index committed) {
  Error unsent(error.code, Applied::NO, error.message);
  // What is in the log here may be in the others' and be committed, whatever has happened to this member.
  Error in_doubt(error.code, Applied::MAYBE, error.message);
  if (ASPEN_MUTANT("raft-driver-stop-says-not-applied")) in_doubt.applied = error.applied;
  for (auto& [command, reply] : std::exchange(proposals_, {})) reply(std::unexpected(unsent));
  proposals_bytes_ = 0;
  auto undecided = [committed](auto& all) {
    auto rest = std::exchange(all, {});
    while (!rest.empty() && rest.begin()->first <= committed) all.insert(rest.extract(rest.begin()));
    return rest;
  };
  for (auto& [index, reply] : undecided(waiting_)) reply(std::unexpected(in_doubt));
  for (auto& [index, done] : undecided(changes_)) done(std::unexpected(in_doubt));
  for (auto& waiting : std::exchange(reads_, {})) {
    for (auto& ready : waiting) ready(std::unexpected(unsent));
  }
  for (auto& [round, readers] : std::exchange(rounds_, {})) {
    for (auto& ready : readers) ready(std::unexpected(unsent));
  }
  for (auto& [index, readers] : std::exchange(confirmed_, {})) {
    for (auto& ready : readers) ready(std::unexpected(unsent));
  }
}

// A write that waited for room on the disk when the driver was closed: nothing of it was promised to anybody.
bool Driver::given_up_on_close(const Result<>& result) const {
  return !result && closing_ && result.error().applied == Applied::NO;
}

void Driver::fail_stop(const Error& error) {
  if (failure_) return;
  failure_ = error;
  // A replica that has moved to another member, or whose member was removed, has not failed.
  log(error.code == Code::NOT_A_MEMBER ? LogLevel::info : LogLevel::error, "consensus stops: {}",
      error.to_string());
  timer_.disarm();
  reject_waiting(error);
  machine_.give_up_answers(Error(error.code, Applied::MAYBE, error.message));
  say_farewell();
  if (options_.on_wake) options_.on_wake();
  if (options_.on_failure) options_.on_failure(error);
}

void Driver::close(std::move_only_function<void()> done) {
  closing_ = true;
  closed_ = std::move(done);
  timer_.disarm();
  unfinished_.close();
  const Error closing(Code::SHUTDOWN, "the node is closing");
  reject_waiting(closing);
  machine_.give_up_answers(closing);
  log_.close();
  start_write();
  finish_close();
}

void Driver::finish_close() {
  if (!closing_ || !closed_ || write_in_flight_ || compacting_ || installing_) return;
  auto closed = std::make_shared<std::move_only_function<void()>>(std::move(closed_));
  closed_ = nullptr;
  auto flush = [this] {
    if (failure_) return;
    if (auto flushed = machine_.flush(); !flushed) {
      log(LogLevel::warn, "the state was not flushed on close, the log brings it forward: {}",
          flushed.error().to_string());
    }
  };
  if (!background_.submit(flush, [closed] { (*closed)(); })) (*closed)();
}

}  // namespace aspen::raft
