// A target's rows in the store:
//
//   PREFIX TARGET/hosts/NAME     what a launcher reports, under its lease
//   PREFIX TARGET/turn           the one host that may stop its program, under its lease
//   PREFIX TARGET/rollouts/ID    the last rollouts; each pins its releases as PREFIX TARGET/ID
#pragma once

#include "layers/deploy/rollout.hpp"

namespace deploy {

struct Host {
  std::string name;
  std::string instance;  // of its state directory, so that two hosts cannot share a name
  std::string release;   // the digest that it is meant to run
  std::string digest;    // of the process that runs now
  int64_t pid = 0;
  bool healthy = false;
  std::string problem;
  std::string node_id;       // of a member
  bool can_restart = false;  // an older launcher takes a restart for a rollout that changes nothing
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Host, name, instance, release, digest, pid, healthy, problem,
                                                node_id, can_restart)

class Target {
 public:
  // `timeout` applies to each operation; 0: the default.
  Target(aspen::Node node, const std::string& prefix, const std::string& name, aspen::Duration timeout = {});
  static aspen::Strings names(const aspen::Node& node, const std::string& prefix);

  const aspen::Node& node() const { return node_; }
  const std::string& name() const { return name_; }
  std::string upload_pin() const { return node_.name_in_store(keys_ + "upload"); }

  std::vector<Host> hosts() const;
  // Errors: kInUse if another host has the name.
  void report(const Host& host, uint64_t lease) const;
  // Returns the other host that has the turn, or nothing if `host` has it now.
  std::string take_turn(const std::string& host, uint64_t lease) const;
  void end_turn(const std::string& host) const;

  // Newest first. An overdue rollout is returned as it is stored.
  std::vector<Rollout> history(uint64_t count = kRolloutsKept) const;
  std::optional<Rollout> newest() const;
  // Stores the change, if `change` returns true, and returns that.
  bool update(const Rollout& rollout, const std::function<bool(Rollout&)>& change) const;
  // Drops absent hosts and applies an expiry that is due, also to `rollout`.
  void enforce_deadline(Rollout& rollout) const;
  Json status() const;

  // The steps of a new rollout. Throws if none can start now.
  std::vector<Step> plan(bool allow_downtime) const;
  Rollout start(const Release& release, const Limits& limits, bool allow_downtime) const;
  // `limits_after` gets the limits of the last rollout, and returns those of the restart.
  Rollout restart(const std::function<Limits(const Limits&)>& limits_after, bool allow_downtime) const;
  Rollout revert() const;
  // Deletes the rollouts and unpins their releases. The hosts keep running.
  void remove() const;

 private:
  static constexpr uint64_t kRolloutsKept = 10;

  std::string key_of(uint64_t id) const;
  void require_idle() const;
  void check_members(const std::vector<Host>& hosts, bool allow_downtime) const;
  Rollout append(Rollout rollout, const std::vector<Rollout>& before) const;
  void forget(aspen::Batch& batch, const Rollout& rollout) const;

  aspen::Node node_;
  std::string name_;
  std::string keys_;
  aspen::Duration timeout_;
};

}  // namespace deploy
