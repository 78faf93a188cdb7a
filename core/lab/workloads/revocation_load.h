// Four teams write keys, keep a schedule and a hook, and submit delayed jobs, while their nodes and the
// members fail. Meanwhile the first team's ticket is revoked, from which the second team's was made.
// The third team's is revoked as a replaced one, which keeps its work.
//
// Oracles:
//   "revoked work stops"  no schedule, hook or delayed job of those two starts a job after the revocation,
//                         and once it has settled their nodes write nothing
//   "other work goes on"  the last team still writes, and its schedule, hook and delayed jobs still run;
//                         so do the third team's schedule and hook
#pragma once

#include <deque>

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class RevocationLoad final : public Load {
 public:
  RevocationLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void start() override;
  void visit(Random& random) override;
  void finish() override;

 private:
  struct Team {
    Team(World& world, size_t number, std::string given);

    std::string prefix;  // of its keys and job kinds
    std::string ticket;
    Machine machine;
  };
  // The last revisions at which a team's work had an effect.
  struct Effects {
    uint64_t write = 0, tick = 0, hook = 0, delayed = 0;
  };

  bool add_team(Machine& issuer);
  void act(Team& team, Random& random);
  void act_as_member(Random& random, bool revokes);
  // Of the system keyspace or the user's, at some member that serves.
  std::vector<kv::KeyRecord> rows(const Bytes& prefix, kv::Keyspace keyspace);
  Effects effects_of(const Team& team);
  // Everybody acts until `done` holds. False if it never does.
  bool act_until(Random& random, const std::function<bool()>& done);

  World& world_;
  Cluster& cluster_;
  std::deque<Team> teams_;
  TimeNs revoke_at_ = kNever;
  std::optional<std::string> revoked_;  // the ticket's id, once that is acknowledged
};

}  // namespace aspen::lab
