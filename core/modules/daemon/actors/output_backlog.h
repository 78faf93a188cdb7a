// The outputs of one kind's actors that cannot leave yet. Sans-I/O.
//
// An actor whose output has to wait is parked: it is unloaded, and only its name waits in line for the
// receiver. A receiver that has failed gets one output at a time, so a backlog of any size costs no reads.
//
// An actor with outputs has no stored alarm for its timers, so their times are kept here too.
// Nothing here is durable: scans of the alarms find the actors again.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "core/modules/daemon/actors/actor_row.h"

namespace aspen::daemon {

class OutputBacklog {
 public:
  // Whether a kind of actors has a host.
  using IsHosted = std::function<bool(const std::string& kind)>;

  explicit OutputBacklog(IsHosted is_hosted) : is_hosted_(std::move(is_hosted)) {}

  // True if the delivery may begin; end() has to follow. Otherwise the actor is parked.
  bool begin(const std::string& actor, const ActorMessage& output, TimeNs now, bool at_once = false);
  // After a failure the actor is parked.
  void end(const std::string& actor, const ActorMessage& output, bool delivered, TimeNs now);
  // kNever: it has no timer, or no output.
  void set_timer(const std::string& actor, WallNs due);

  // Both remove and return at most `count_max` actors that are to be woken.
  std::vector<std::string> take_ready(TimeNs now, size_t count_max);
  std::vector<std::string> take_due(WallNs now, size_t count_max);
  bool is_parked(const std::string& actor) const { return parked_.contains(actor); }
  // Whether either of those can return an actor later.
  bool has_waiting() const { return !parked_.empty() || !timers_.empty(); }

 private:
  struct Line {
    size_t limit = 0;
    size_t in_flight = 0;
    TimeNs retry_at = 0;
    std::set<std::string> actors = {};
    std::string last_woken = {};

    bool is_unused() const { return in_flight == 0 && actors.empty(); }
  };
  using TargetName = std::pair<ActorEffect, std::string>;
  // A kind of actors, a daemon, or all channels.
  struct Target {
    Line line{kActorTargetOutputsMax};
    std::map<std::string, Line> receivers;  // by line_of()

    bool is_unused() const { return line.is_unused() && receivers.empty(); }
  };

  static size_t limit_for(const ActorMessage& output);
  static TargetName target_of(const ActorMessage& output);
  static std::string line_of(const ActorMessage& output);
  bool is_reachable(const TargetName& target) const;
  void park(Line& line, const std::string& actor);
  void take(Line& line, TimeNs now, size_t count_max, std::vector<std::string>& actors);

  IsHosted is_hosted_;
  std::map<TargetName, Target> targets_;
  std::map<std::string, size_t> parked_;  // in how many lines
  std::map<std::string, WallNs> timers_;
  std::set<std::pair<WallNs, std::string>> timers_by_time_;
};

}  // namespace aspen::daemon
