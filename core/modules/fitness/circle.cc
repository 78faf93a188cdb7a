#include "core/modules/fitness/circle.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/module.h"

namespace aspen::fitness {
namespace {

constexpr DurationNs kBeatLifetime = 3500 * kMillisecond;
constexpr DurationNs kProbation = 180 * kSecond;
constexpr DurationNs kClockAheadMax = 60 * kSecond;
constexpr DurationNs kVerdictTimeMin = 3 * kSecond;
constexpr DurationNs kVerdictElections = 10;

WallNs bounded_wall(rt::Env& env) {
  return std::clamp<WallNs>(env.wall_now(), 0, kTimeMax);
}

}  // namespace

Circle::Circle(rt::Executor& executor, net::Endpoint& endpoint, const NodeId& self, Ground ground,
               DurationNs election)
    : executor_(executor),
      endpoint_(endpoint),
      self_(self),
      ground_(std::move(ground)),
      disk_(static_cast<int>(std::max(kVerdictTimeMin, kVerdictElections * election) / kRoundPeriod)),
      epoch_(executor.env().random_u64()) {}

bool Circle::includes(const NodeId& node) const {
  return std::ranges::count(ground_.members(), node, &raft::Member::node) > 0;
}

const Circle::Peer* Circle::heard(const NodeId& node) const {
  if (endpoint_.find_open(node) == nullptr) return nullptr;
  const auto found = peers_.find(node);
  return found != peers_.end() && executor_.now() - found->second.heard_at < kBeatLifetime ? &found->second
                                                                                           : nullptr;
}

void Circle::read_own_clock() {
  const DurationNs offset = bounded_wall(executor_.env()) - executor_.env().now();
  if (std::abs(offset - std::exchange(own_offset_, offset)) <= raft::Standing::kClockTolerance) return;
  ++epoch_;
  stepped_ = true;
}

void Circle::follow_skip(DurationNs time) {
  own_offset_ += time;
  if (std::optional<DurationNs>& held = ground_.journal.standing().clock_offset) *held += time;
  for (auto& [node, peer] : peers_) {
    for (DurationNs& offset : peer.offsets) offset += time;
  }
}

void Circle::send(const NodeId& to, bool wants_reply) {
  net::Connection* connection = endpoint_.find_open(to);
  if (connection == nullptr || connection->liveness() != net::Liveness::answering ||
      !connection->version(module::kFitness))
    return;
  read_own_clock();
  const Beat beat{.circle = ground_.number,
                  .wall = bounded_wall(executor_.env()),
                  .epoch = epoch_,
                  .sync_delay = disk_.delay(),
                  .idle = disk_.idle(),
                  .correcting = ground_.journal.standing().correcting,
                  .wants_reply = wants_reply};
  std::ignore = connection->send_datagram(module::kFitness, codec::encode(beat));
}

void Circle::greet(const NodeId& peer) {
  if (includes(peer)) send(peer, true);
}

bool Circle::receive(const NodeId& from, const Beat& beat) {
  if (!includes(from)) return false;
  Peer& peer = peers_[from];
  const DurationNs offset = beat.wall - executor_.env().now();
  if (peer.heard_at == 0 || peer.last.epoch != beat.epoch) peer.offsets.fill(offset);
  peer = {beat, executor_.now(), {offset, peer.offsets[0], peer.offsets[1]}};
  if (beat.wants_reply) send(from, false);
  settle_clock();
  return true;
}

void Circle::tick() {
  settle_clock();
  const bool stepped = std::exchange(stepped_, false);
  const bool undecided = !ground_.journal.standing().clock_offset;
  for (const raft::Member& member : ground_.members()) {
    if (stepped || (undecided && heard(member.node) == nullptr)) send(member.node, true);
  }
}

void Circle::round() {
  std::erase_if(peers_, [this](const auto& one) { return !includes(one.first); });
  settle_disk();
  for (const raft::Member& member : ground_.members()) send(member.node, false);
}

void Circle::settle_clock() {
  read_own_clock();
  std::vector<DurationNs> known;
  size_t voters = 0;
  bool alone = true;
  for (const raft::Member& member : ground_.members()) {
    if (member.role != raft::MemberRole::voter) continue;
    ++voters;
    alone &= member.node == self_;
    if (const Peer* peer = heard(member.node)) {
      known.push_back(std::ranges::max(peer->offsets));
      continue;
    }
    // An older release does not tell its time, so it cannot contradict.
    const net::Connection* connection = endpoint_.find_open(member.node);
    if (member.node == self_ || (connection != nullptr && !connection->version(module::kFitness)))
      known.push_back(own_offset_);
  }
  std::optional<DurationNs>& held = ground_.journal.standing().clock_offset;
  if (alone || ASPEN_MUTANT("fitness-trusts-its-own-clock")) return held.reset();
  const std::optional<ClockBounds> bounds = bound_clock(std::move(known), voters);
  if (!bounds || (held && ASPEN_MUTANT("fitness-ignores-the-majority-clock"))) return;
  // At first as early as is possible, because stamps cannot be taken back.
  held = bounds->clamp(held.value_or(ground_.last_stamp - executor_.env().now()));
  const DurationNs later = bounds->latest - *held;
  if (doubt_ != 0) doubt_ = later > raft::Standing::kClockTolerance ? later : 0;
}

void Circle::settle_disk() {
  std::vector<Beat> beats;
  for (const auto& [node, peer] : peers_) {
    if (heard(node) != nullptr) beats.push_back(peer.last);
  }
  disk_.judge(ground_.journal.take_sync_delay(), beats);
  raft::Standing& standing = ground_.journal.standing();
  // Such a member takes tickets for expired that are not, so their holders could not reach it as a leader.
  const DurationNs ahead = executor_.env().wall_now() - standing.wall_now(executor_.env());
  const bool unfit = disk_.slow() || (ahead > kClockAheadMax && beats.size() >= 2);
  if (disk_.slow()) standing.probation_ends = executor_.now() + kProbation;
  if (std::exchange(standing.slow, unfit) == unfit) return;
  if (!unfit) return log(LogLevel::info, "this node's disk and clock are like its peers' again");
  if (disk_.slow()) {
    log(LogLevel::warn,
        "this node's disk takes {} ms for a sync, much longer than its peers'; it hands over what it leads",
        slowness() / kMillisecond);
  } else {
    log(LogLevel::warn, "this node's clock is {} s ahead of its peers'; it hands over what it leads",
        ahead / kSecond);
  }
  for (const node::Group* group : ground_.groups.all()) {
    if (group->leads()) ground_.groups.find(group->id())->wake();
  }
}

}  // namespace aspen::fitness
