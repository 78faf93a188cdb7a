#include "core/net/liveness.h"

#include "core/base/mutant.h"
#include "core/net/paths.h"

namespace aspen::net {
namespace {

// These five grow by kOverdueRoundTrips round trips.
constexpr DurationNs kLateAnswerTime = 10 * kMillisecond;
constexpr DurationNs kOverdueTime = 100 * kMillisecond;
constexpr DurationNs kBackgroundOverdueTime = 600 * kMillisecond;
constexpr DurationNs kFreshAnswerTime = 200 * kMillisecond;
constexpr DurationNs kRefusalGrace = 1200 * kMillisecond;
constexpr DurationNs kOverdueRoundTrips = 3;

constexpr DurationNs kRestingPingPeriod = 10 * kSecond;
constexpr DurationNs kPingsSavedMax = 4;  // in a row, by packets that acknowledge nothing
constexpr DurationNs kLateTickTime = 20 * kMillisecond;

constexpr DurationNs kAvoidedTime = 500 * kMillisecond;  // after a loss, unless the peer is dialed again
constexpr DurationNs kLossMemory = 2 * kSecond;

}  // namespace

Liveness Connection::liveness() const {
  const LivenessDetector* own = detector();
  return own != nullptr ? own->state() : Liveness::answering;
}

void Connection::probe() const {
  if (LivenessDetector* own = detector()) own->probe();
}

bool Connection::confirm(bool after_idling) const {
  LivenessDetector* own = detector();
  return own == nullptr || own->confirm(after_idling);
}

Connection* Endpoint::find(const NodeId& peer) {
  Connection* connection = find_open(peer);
  return connection != nullptr && connection->liveness() != Liveness::unreachable ? connection : nullptr;
}

std::vector<Connection*> Endpoint::connections() {
  std::vector<Connection*> all = open_connections();
  std::erase_if(all, [](const Connection* one) { return one->liveness() == Liveness::unreachable; });
  return all;
}

void LivenessDetector::start(Connection& connection, DurationNs round_trip) {
  connection_ = &connection;
  const auto is_vital = [&](const Subprotocol& one) { return one.vital && connection.version(one.id); };
  if (std::ranges::any_of(options_.subprotocols, is_vital)) scale_ = 2;
  answered(false, round_trip);
}

void LivenessDetector::stop() {
  connection_ = nullptr;
  timer_.disarm();
}

void LivenessDetector::sent() {
  if (connection_ == nullptr || awaits_answer()) return;
  asked_at_ = executor_.env().now();
  watched_ = hurried_ || is_watched();
  arm();
}

void LivenessDetector::heard() {
  heard_at_ = executor_.now();
  if (connection_ == nullptr) return;
  if (state_ != Liveness::answering && heard_at_ - pinged_at_ >= kOverdueTime) ping();
  if (std::exchange(resting_, false)) arm();
}

void LivenessDetector::answered(bool outstanding, DurationNs round_trip) {
  if (connection_ == nullptr) return;
  round_trip_ = round_trip;
  answered_at_ = heard_at_ = executor_.now();
  asked_at_ = outstanding ? answered_at_ : kNever;
  refused_at_ = dial_ends_ = kNever;
  hurried_ &= outstanding;
  resting_ = broken_ = probed_ = excused_ = false;
  returned_ |= state_ == Liveness::unreachable;
  if (std::exchange(answer_wanted_, false) || state_ != Liveness::answering) enter(Liveness::answering);
  arm();
}

void LivenessDetector::path_broke() {
  if (connection_ == nullptr || std::exchange(broken_, true)) return;
  ping();
  enter(std::max(state_, Liveness::silent));
  arm();
}

void LivenessDetector::refused() {
  if (connection_ == nullptr || ASPEN_MUTANT("net-refusal-ignored")) return;
  refused_at_ = std::min(refused_at_, executor_.now());
  path_broke();
  arm();
}

void LivenessDetector::probe() {
  if (connection_ == nullptr || state_ != Liveness::answering || std::exchange(probed_, true)) return;
  ping();
  arm();
}

bool LivenessDetector::confirm(bool after_idling) {
  if (answer_is_late() || (after_idling && executor_.now() - answered_at_ > stretched(kFreshAnswerTime)))
    probe();
  if (state_ == Liveness::answering && !probed_) return true;
  answer_wanted_ = true;
  return false;
}

bool LivenessDetector::answer_is_late() const {
  return awaits_answer() && executor_.now() - asked_at_ >= stretched(kLateAnswerTime);
}

void LivenessDetector::begin_dial() {
  if (dialing()) return;
  dial_ends_ = executor_.now() + options_.unreachable_after;
  arm();
}

void LivenessDetector::fail_dial(Error why) {
  if (!dialing()) return;
  dial_ends_ = kNever;
  lost_ = std::move(why);
  carrier_.liveness_changed();
}

bool LivenessDetector::tell() {
  if (connection_ == nullptr) return false;
  const auto run = [this](const auto& callback, const auto&... more) {
    if (callback) executor_.contained([&] { callback(*connection_, more...); });
    return true;
  };
  if (lost_) return run(options_.on_unreachable, *std::exchange(lost_, {}));
  if (std::exchange(returned_, false)) return run(options_.on_reachable);
  return std::exchange(changed_, false) && run(options_.on_liveness);
}

void LivenessDetector::tick() {
  const TimeNs now = executor_.now();
  if (const DurationNs late = now - due_; awaits_answer() && !ASPEN_MUTANT("net-own-pause-counts")) {
    asked_at_ = std::min(asked_at_ + late, now);
    if (refused_at_ != kNever) refused_at_ += late;
    // The answer may still be in the socket's buffer.
    excused_ = late > kLateTickTime && !excused_;
    if (excused_) return timer_.arm(due_ = now + kLateTickTime);
  }
  if (now >= close_at()) return carrier_.give_up(silence());
  judge();
  if (!awaits_answer()) resting_ = !is_watched();
  if (now >= ping_at()) ping();
  arm();
}

void LivenessDetector::judge() {
  if (executor_.now() >= dial_ends_) fail_dial({Code::UNAVAILABLE, silence().message});
  if (executor_.now() >= verdict_at()) {
    if (state_ == Liveness::silent) lost_ = silence();
    enter(state_ == Liveness::silent ? Liveness::unreachable : Liveness::silent);
  }
  if (state_ != Liveness::unreachable || ASPEN_MUTANT("net-every-stream-is-patient")) return;
  for (Stream* stream : carrier_.open_streams()) {
    if (!stream->patient() || ASPEN_MUTANT("net-silence-ends-calls"))
      stream->reset(Code::CONNECTION_LOST, silence().message);
  }
}

void LivenessDetector::ping() {
  pinged_at_ = executor_.now();
  sent();
  carrier_.ping();
}

void LivenessDetector::enter(Liveness state) {
  state_ = state;
  changed_ = true;
  carrier_.liveness_changed();
}

void LivenessDetector::arm() {
  due_ = std::max(executor_.now(), std::min({ping_at(), verdict_at(), close_at(), dial_ends_}));
  timer_.arm(due_);
}

// A tunnel that carries nothing is closed.
bool LivenessDetector::is_watched() {
  return vital() || connection_->path() == std::string_view("tcp") ||
         std::ranges::any_of(carrier_.open_streams(), &Stream::awaited);
}

TimeNs LivenessDetector::ping_at() const {
  if (awaits_answer()) {
    // The first one comes before the verdict, because QUIC does not repeat every packet that is lost.
    const TimeNs last = std::max(asked_at_, pinged_at_);
    return last + std::min(std::max(overdue_time(), last - asked_at_) / 2,
                           options_.keep_alive + executor_.lateness());
  }
  DurationNs period = (scale_ * options_.keep_alive) + std::min(executor_.lateness(), options_.keep_alive);
  if (resting_) period = std::max(period, std::min(kRestingPingPeriod, options_.idle_timeout / 3));
  if (!connection_->dialed()) period += period / 16;  // so that the two ends do not both ping
  return std::min(heard_at_ + period, answered_at_ + (kPingsSavedMax * period));
}

TimeNs LivenessDetector::verdict_at() const {
  if (!awaits_answer() || state_ == Liveness::unreachable) return kNever;
  if (state_ == Liveness::answering) return asked_at_ + overdue_time();
  // The peer's silence counts from its last answer. A peer that was asked late still gets most of that time,
  // and a distant one time for two answers. A late node may need four of its own turns for one exchange.
  const DurationNs patience = (scale_ * options_.unreachable_after) + (4 * executor_.lateness());
  return std::max({answered_at_ + patience, asked_at_ + (patience * 7 / 8), asked_at_ + (2 * stretched(0))});
}

TimeNs LivenessDetector::close_at() const {
  if (!awaits_answer() || ASPEN_MUTANT("net-silence-unnoticed")) return kNever;
  return std::min(asked_at_ + options_.idle_timeout,
                  refused_at_ != kNever ? refused_at_ + stretched(kRefusalGrace) : kNever);
}

DurationNs LivenessDetector::overdue_time() const {
  const DurationNs in_background = std::min(kBackgroundOverdueTime, options_.unreachable_after / 2);
  return stretched(urgent() ? kOverdueTime : in_background) + (2 * executor_.lateness());
}

DurationNs LivenessDetector::stretched(DurationNs time) const {
  return time + (kOverdueRoundTrips * round_trip_);
}

Error LivenessDetector::silence() const {
  const std::string address = connection_->remote_address();
  const Paths* paths = connection_->endpoint().paths();
  const std::string problem = paths != nullptr ? paths->send_problem(connection_->peer()) : "";
  return {Code::CONNECTION_LOST,
          fmt::format("node {}{}{} fell silent{}{}{}", connection_->peer().short_string(),
                      address.empty() ? "" : " at ", address,
                      refused_at_ != kNever ? ", and its port is closed" : "", problem.empty() ? "" : "; ",
                      problem)};
}

void UnconnectedPeers::dial_began(const NodeId& peer, TimeNs now) {
  Absence& absence = peers_[peer];
  absence.dialed_at = now;
  if (absence.lost_at < now - kLossMemory) absence.lost_at.reset();
}

void UnconnectedPeers::ended(const NodeId& peer, const Error& why, TimeNs now) {
  if (why.code == kClosedUnused) return connected(peer);
  peers_[peer] = {kNever, now};
  if (now < sweep_at_) return;
  sweep_at_ = now + kLossMemory;
  std::erase_if(peers_, [now](const auto& one) {
    return one.second.dialed_at == kNever && one.second.lost_at < now - kLossMemory;
  });
}

Liveness UnconnectedPeers::of(const NodeId& peer, TimeNs now) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return Liveness::answering;
  const auto& [dialed_at, lost_at] = found->second;
  if (dialed_at == kNever) return lost_at > now - kAvoidedTime ? Liveness::unreachable : Liveness::answering;
  if (now - dialed_at < limits::kDialOverdueTime) return lost_at ? Liveness::silent : Liveness::answering;
  return lost_at || now - dialed_at >= limits::kUnreachableAfter ? Liveness::unreachable : Liveness::silent;
}

}  // namespace aspen::net
