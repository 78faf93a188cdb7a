// Decides whether a connection's peer is answering, silent or gone. QUIC and the lab's transport both use it.
//
//   answering -> silent -> unreachable -> closed      any answer leads back to `answering`
//
// Only an acknowledgement, or bulk data, is an answer. So both ends notice a cut in one direction. Time in
// which this process did not run is not counted. docs/concepts/liveness.md has the times and their effects.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <utility>

#include "core/net/endpoint.h"
#include "core/rt/executor.h"

namespace aspen::net {

// The shortest pause before a packet is repeated, unless its connection is hurried().
inline constexpr DurationNs kBackgroundRepeatTime = 100 * kMillisecond;

// What a node that stays late adds to the times of a handshake.
inline DurationNs handshake_allowance(const rt::Executor& executor) {
  return std::clamp<DurationNs>(64 * (executor.lateness() - (rt::Lateness::kFirstStep / 2)), 0, 10 * kSecond);
}

class LivenessDetector {
 public:
  // The link under the connection.
  class Carrier {
   public:
    // Sends something that the peer acknowledges, at the end of the turn.
    virtual void ping() = 0;
    // Those that have not ended, and that their owners know of.
    virtual std::vector<Stream*> open_streams() = 0;
    // Asks for tell().
    virtual void liveness_changed() = 0;
    virtual void give_up(const Error& why) = 0;

   protected:
    ~Carrier() = default;
  };

  LivenessDetector(rt::Executor& executor, const EndpointOptions& options, Carrier& carrier)
      : executor_(executor), options_(options), carrier_(carrier), timer_(executor, [this] { tick(); }) {}

  // The events below count only between these two.
  void start(Connection& connection, DurationNs round_trip);
  void stop();

  // Something is about to leave that is neither a ping nor of a Stream::background.
  void hurry() {
    if (!std::exchange(hurried_, true) && connection_ != nullptr && awaits_answer()) arm();
  }
  // Something has left that the peer must acknowledge.
  void sent();
  // Any packet has come. It proves nothing, but saves a ping.
  void heard();
  // `outstanding`: more is yet to be acknowledged.
  void answered(bool outstanding, DurationNs round_trip);
  // The tunnel or the relay under the connection has gone.
  void path_broke();
  // The peer's host says that the port is closed. Firewalls say so too, so other paths get a moment.
  void refused();

  // As Connection's.
  Liveness state() const { return state_; }
  void probe();
  bool confirm(bool after_idling);

  bool awaits_answer() const { return asked_at_ != kNever; }
  bool answer_is_late() const;
  // Since hurry(), not everything has been acknowledged.
  bool hurried() const { return hurried_; }
  // Somebody is waiting for the answer that is owed.
  bool urgent() const { return hurried_ || watched_ || probed_; }
  // The two ends share a Subprotocol::vital.
  bool vital() const { return scale_ > 1; }
  // The silence has a known cause: path_broke() or refused().
  bool broken() const { return broken_; }
  bool was_refused() const { return refused_at_ != kNever; }

  // Endpoint::connect for an unreachable peer: on_reachable or on_unreachable follows.
  void begin_dial();
  void fail_dial(Error why);
  bool dialing() const { return dial_ends_ != kNever; }

  // Runs the next of the endpoint's callbacks that is due. False if none is.
  bool tell();

 private:
  void tick();
  void judge();
  void ping();
  void enter(Liveness state);
  void arm();
  bool is_watched();
  TimeNs ping_at() const;
  TimeNs verdict_at() const;
  TimeNs close_at() const;
  DurationNs overdue_time() const;
  DurationNs stretched(DurationNs time) const;
  Error silence() const;

  rt::Executor& executor_;
  const EndpointOptions& options_;
  Carrier& carrier_;
  Connection* connection_ = nullptr;
  DurationNs scale_ = 1;  // of the options' times; see Subprotocol::vital
  DurationNs round_trip_ = 0;
  Liveness state_ = Liveness::answering;

  TimeNs asked_at_ = kNever;  // since when an answer is owed
  TimeNs refused_at_ = kNever;
  TimeNs answered_at_ = 0;
  TimeNs heard_at_ = 0;
  TimeNs pinged_at_ = 0;
  TimeNs dial_ends_ = kNever;
  bool resting_ = false;  // nobody waits for the peer
  bool hurried_ = false;
  bool watched_ = false;  // when the answer became owed
  bool broken_ = false;
  bool probed_ = false;
  bool excused_ = false;  // the last tick came late, and judged nothing

  // For tell().
  bool answer_wanted_ = false;
  bool changed_ = false;
  bool returned_ = false;
  std::optional<Error> lost_;

  TimeNs due_ = kNever;
  rt::Timer timer_;
};

// The liveness of an endpoint's peers that have no connection.
class UnconnectedPeers {
 public:
  void dial_began(const NodeId& peer, TimeNs now);
  void connected(const NodeId& peer) { peers_.erase(peer); }
  // A connection or a dial.
  void ended(const NodeId& peer, const Error& why, TimeNs now);
  Liveness of(const NodeId& peer, TimeNs now) const;

 private:
  struct Absence {
    TimeNs dialed_at = kNever;
    std::optional<TimeNs> lost_at;
  };
  std::map<NodeId, Absence> peers_;
  TimeNs sweep_at_ = 0;
};

}  // namespace aspen::net
