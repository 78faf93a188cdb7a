// What a replica does in the background and needs other nodes for: repair, retention and its entry.
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/module/tasks.h"
#include "core/modules/eventlog/host.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kRepairPause = 2 * kSecond;  // after a page that could not be repaired
constexpr DurationNs kTrimsPause = 2 * kSecond;
constexpr DurationNs kPeerTime = kSecond;
constexpr DurationNs kGapTime = kSecond;
constexpr DurationNs kRestoredGraceMax = 86'400 * kSecond;
constexpr DurationNs kSurvivorTime = 10 * kSecond;  // for the other replica of two to go on alone
// Of the subprotocol kStore. An older member holds back its own trims after every export of its state.
constexpr uint32_t kStateAloneVersion = 5;

}  // namespace

rt::Task<Result<>> Replica::await_work(rt::Cx& cx) {
  if (!is_quiet()) co_return Result<>();
  co_return co_await upkeep_.wait(cx);
}

rt::Task<Result<>> Replica::keep_up(rt::Cx& cx) {
  if (is_sealed()) co_return co_await host_.erase(cx, name(), id());
  if (const std::optional<raft::Member> other = partner()) co_return co_await outlive(cx, *other);
  const std::vector<raft::Member>& members = group()->driver().core().config().members;
  const auto is_gone = [this](const raft::Member& one) { return node_.roster().find(one.node) == nullptr; };
  if (!entry_.durable && (members.empty() || (lacks_leader() && std::ranges::any_of(members, is_gone)))) {
    const replicas::Entry entry = entry_;
    ASPEN_CO_TRY(const bool lost, co_await is_lost(cx));
    if (!lost) co_return Result<>();
    co_return co_await host_.take_over(cx, entry);
  }
  lost_since_ = kNever;
  if (const StoragePtr storage = storage_;
      cx.now() >= repair_after_ && !ASPEN_MUTANT("eventlog-damage-not-repaired")) {
    for (const uint64_t page : storage->damaged()) {
      const Result<> repaired = co_await repair(cx, storage, page);
      if (repaired) continue;
      repair_after_ = cx.now() + kRepairPause;
      if (repaired.error().code != Code::CORRUPT) break;
      if (beyond_repair_.size() < kDamagedPagesMax) beyond_repair_.insert(page);
    }
  }
  if (!leading()) {
    reported_size.reset();
    co_return co_await catch_up_with_trims(cx);
  }
  const Result<> retained = co_await apply_retention(cx);
  ASPEN_CO_CHECK(co_await update_entry(cx));
  if (end_as_leader()) ASPEN_CO_CHECK(co_await host_.admission.report_size(cx, *this));
  co_return retained;
}

// Errors: CORRUPT if no replica has the page intact; UNAVAILABLE if one that might did not answer.
rt::Task<Result<>> Replica::repair(rt::Cx& cx, StoragePtr storage, uint64_t page) {
  if (group() == nullptr) co_return fail(Code::UNAVAILABLE, "the replica is closing");
  const std::vector<raft::Member> members = group()->driver().core().config().members;
  const Request fetch = Fetch{id(), page, storage->inspect([](const State& state) { return state.term; })};
  const std::string log_name = name();
  Result<> outcome = fail(Code::CORRUPT, "no replica has an intact copy");
  for (const raft::Member& member : members) {
    if (member.node == host_.self()) continue;
    const Result<Data> copy =
        expect<Data>(co_await host_.links.ask(cx, member.node, log_name, fetch, kPeerTime));
    Result<> repaired;
    if (copy) repaired = co_await host_.writes->run(cx, [&] { return storage->repair(page, copy->bytes); });
    if (!copy) repaired = std::unexpected(copy.error());
    if (repaired) {
      ++host_.counts.pages_repaired;
      log(LogLevel::warn, "page {} of {} is repaired from member {}", page, title(log_name),
          member.node.short_string());
      co_return repaired;
    }
    if (repaired.error().code == Code::CORRUPT) continue;
    outcome = fail(Code::UNAVAILABLE, "a damaged page of {} waits for repair: {}", title(log_name),
                   repaired.error().message);
  }
  co_return outcome;
}

// A follower without room cannot reach the entry that would free it, so it asks what the leader still keeps.
rt::Task<Result<>> Replica::catch_up_with_trims(rt::Cx& cx) {
  const StoragePtr own = storage();
  if (own == nullptr || !own->refuses_pages || cx.now() < trims_after_ ||
      ASPEN_MUTANT("eventlog-full-follower-misses-trims"))
    co_return Result<>();
  const raft::Member* leader = group()->leader();
  const net::Connection* connection = leader != nullptr ? host_.context.peers.find(leader->node) : nullptr;
  if (connection == nullptr || connection->version(node::kStore) < kStateAloneVersion) co_return Result<>();
  trims_after_ = cx.after(kTrimsPause);
  const Request request = Export{.id = id(), .state = true, .page = kNumberMax};
  const std::string log_name = name();
  ASPEN_CO_TRY(const Data data,
               expect<Data>(co_await host_.links.ask(cx, leader->node, log_name, request, kPeerTime)));
  ASPEN_CO_TRY(const State state, codec::decode<State>(data.bytes, "state of a log"));
  const uint64_t first_page = own->geometry.page_of(state.base.position);
  co_return co_await host_.writes->run(cx, [&] { return own->remove_released(first_page); });
}

// Restored records have the time that they had left in the backup. None goes by age during the first
// `age_max`, or the first day, so the oldest can be read too.
rt::Task<WallNs> Replica::age_limit(rt::Cx& cx) {
  const DurationNs age_max = storage_->inspect([](const State& state) { return state.settings.age_max; });
  if (age_max == 0) co_return 0;
  const WallNs now = group()->driver().standing().wall_now(cx.env());
  if (!gap_) {
    std::ignore = co_await module::within(cx, kGapTime, [this](rt::Cx& task) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(gap_, co_await module::gap_of_log(task, *host_.context.store, name()));
      co_return Result<>();
    });
  }
  if (!gap_ || now - gap_->end < std::min(age_max, kRestoredGraceMax)) co_return 0;
  co_return now - age_max - (now - age_max < gap_->end ? gap_->length() : 0);
}

rt::Task<Result<>> Replica::apply_retention(rt::Cx& cx) {
  ASPEN_CO_CHECK(leading());
  const WallNs oldest = co_await age_limit(cx);
  ASPEN_CO_CHECK(leading());
  Release release;
  Query query;
  const bool due = storage_->inspect([&](const State& state) {
    const Settings& limits = state.settings;
    const Mark& end = state.tail.end;
    query.from = {state.first,
                  limits.bytes_max > 0 ? end.position - std::min(end.position, limits.bytes_max) : 0,
                  limits.age_max > 0 ? oldest : 0};
    query.hint = state.first_page();
    release = {state.base, state.settings_index};
    return state.base.offset < end.offset &&
           (state.base.offset < state.first || state.base.position < query.from.position ||
            oldest_time_ < query.from.time);
  });
  if (!due) co_return Result<>();
  ASPEN_CO_TRY(const Found found, co_await find(cx, query));
  if (found.start != release.base) {
    // Without a limit on bytes or age, only trimmed records go.
    ASPEN_TEST_ASSERT(query.from.position > 0 || query.from.time > 0 ||
                      found.start.offset == query.from.offset);
    release.base = found.start;
    ASPEN_CO_CHECK(co_await propose(cx, codec::encode(release), raft::Driver::Adds::nothing));
    ASPEN_CO_CHECK(leading());
    if (storage_->inspect([](const State& state) { return state.base; }) != found.start) co_return Result<>();
  }
  oldest_time_ = found.time;
  co_return Result<>();
}

// Brings the entry in line with the log's settings.
rt::Task<Result<>> Replica::update_entry(rt::Cx& cx) {
  ASPEN_CO_CHECK(leading());
  const auto settings = [this] {
    return storage_->inspect([](const State& state) { return state.settings; });
  };
  if (settings() == log_.settings && host_.placer.repair_unserved(host_, entry_) == log_.nodes)
    co_return Result<>();
  const uint64_t revision = entry_.revision;
  ASPEN_CO_CHECK(co_await confirm(cx));
  Entry entry = log_;
  entry.settings = settings();
  entry.nodes = host_.placer.repair_unserved(host_, entry_);
  ASPEN_CO_CHECK(co_await host_.catalog.replace(cx, name(), revision, codec::encode(entry)));
  co_return Result<>();
}

uint64_t Replica::stored_bytes() {
  return storage_->inspect([](const State& state) { return state.tail.end.position - state.base.position; });
}

// A page that no replica has intact is lost whichever copy stays.
rt::Task<Result<uint64_t>> Replica::verify(rt::Cx& cx, uint64_t from) {
  const StoragePtr storage = storage_;
  const auto step = [&storage, from] { return Result<uint64_t>(storage->scrub(from, kScrubPages)); };
  ASPEN_CO_TRY(const uint64_t next, co_await host_.reads->run(cx, step));
  for (const uint64_t page : storage->damaged()) {
    const Result<> repaired = co_await repair(cx, storage, page);
    if (!repaired && repaired.error().code != Code::CORRUPT) co_return std::unexpected(repaired.error());
  }
  co_return next;
}

// The other voter of a log in memory that has no leader, if nothing can have been committed without this one.
std::optional<raft::Member> Replica::partner() {
  if (entry_.durable || entry_.nodes.size() != 2 || !lacks_leader()) return std::nullopt;
  const raft::Core& core = group()->driver().core();
  for (const raft::Config* config : {&core.config(), &core.committed_config()}) {
    if (replicas::has_extra(entry_, *config) || !config->is_voter(group()->peer())) return std::nullopt;
  }
  for (const raft::Member& one : core.config().members) {
    if (one.node != host_.self() && core.config().is_voter(one.peer)) return one;
  }
  return std::nullopt;
}

// Goes on alone if the other voter has lost its memory. That one then joins as a new replica.
rt::Task<Result<>> Replica::outlive(rt::Cx& cx, raft::Member other) {
  if (std::ranges::count(node_.roster().removed, other.node, &raft::RemovedMember::node) == 0) {
    const std::string log_name = name();
    ASPEN_CO_TRY(const Standing standing, expect<Standing>(co_await host_.links.ask(cx, other.node, log_name,
                                                                                    Probe{id()}, kPeerTime)));
    if (standing.peer == other.peer || standing.peer == raft::kNobody) co_return Result<>();
  }
  if (partner() != other || ASPEN_MUTANT("replicas-memory-pair-begins-empty")) co_return Result<>();
  co_return group()->force_sole_voter(group()->driver().core().term() + 1);
}

// Whether so many replicas of a log in memory have restarted or were removed that the others can never elect
// a leader.
rt::Task<Result<bool>> Replica::is_lost(rt::Cx& cx) {
  const Entry entry = log_;
  const auto was_removed = [this](const NodeId& node) {
    return node_.roster().find(node) == nullptr &&
           std::ranges::count(node_.roster().removed, node, &raft::RemovedMember::node) > 0;
  };
  const Request probe = Probe{id()};
  std::map<NodeId, Standing> standings;
  for (const NodeId& node : entry.nodes) {
    if (was_removed(node)) continue;
    ASPEN_CO_TRY(standings[node],
                 expect<Standing>(co_await host_.links.ask(cx, node, entry.name, probe, kPeerTime)));
  }
  // The log may be moving away from a member that still has it.
  for (const raft::Member& member : std::vector(node_.roster().members)) {
    if (entry.places_on(member.node)) continue;
    const Result<Reply> reply = co_await host_.links.ask(cx, member.node, entry.name, probe, kPeerTime);
    if (!reply && node_.groups()->is_leaving(member.node)) co_return std::unexpected(reply.error());
    if (Result<Standing> standing = expect<Standing>(reply)) standings[member.node] = *std::move(standing);
  }
  std::map<raft::PeerId, raft::Config> configs;
  for (const auto& [node, standing] : standings) {
    if (standing.config.empty()) continue;
    ASPEN_CO_TRY(configs[standing.peer], raft::decode_config(standing.config));
  }
  // A replica may not have heard that it was dropped. Those who have heard do not vote for it.
  const auto has_dropped = [&configs](raft::PeerId voter, raft::PeerId candidate) {
    return configs.contains(voter) && !ASPEN_MUTANT("replicas-dropped-one-may-lead") &&
           std::ranges::count(configs.at(voter).removed, candidate, &raft::RemovedMember::peer) > 0;
  };
  for (const auto& [candidate, config] : configs) {
    int balance = 0;
    for (const raft::Member& member : config.members) {
      if (member.role != raft::MemberRole::voter) continue;
      const auto known = standings.find(member.node);
      const bool lives =
          known != standings.end() ? known->second.peer == member.peer : !was_removed(member.node);
      balance += lives && !has_dropped(member.peer, candidate) ? 1 : -1;
    }
    if (balance > 0) co_return false;
  }
  if (entry.nodes.size() != 2 || configs.empty()) co_return true;
  lost_since_ = std::min(lost_since_, cx.now());
  co_return cx.now() - lost_since_ >= kSurvivorTime;
}

}  // namespace aspen::eventlog
