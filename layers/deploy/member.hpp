// What a launcher does for a member of the cluster, beyond running a program.
//
// The upgrade hold lets the previous release open the directory again. If a release has damaged that,
// restoring a copy would make the member forget its votes. So its data is set aside, and it rejoins empty
// under its old identity, which keeps a founder's root key.
#pragma once

#include "layers/deploy/state_directory.hpp"

namespace deploy {

inline constexpr const char* kTooFewVoters = "fewer than two other members vote";

// Keeps the cluster version and the stored formats, if the members and the ticket allow that.
void hold_upgrade(const aspen::Node& node);

class Member {
 public:
  // `options` are those of `aspen node`. Throws aspen::UsageError if that refuses them.
  Member(aspen::Strings options, const StateDirectory& state);

  // The command for the release that the state directory names.
  layers::Spawn spawn() const;
  // Throws if the release does not accept the member's settings. Returns them.
  Json check(const std::string& digest, const layers::RunOptions& options) const;
  // Empty until the member has been ready once.
  std::string ticket() const;

  struct Standing {
    uint64_t cluster_version = 0;
    uint64_t supported_version = 0;  // the highest, by the release that it runs
    size_t other_voters = 0;
    std::string unreachable;  // another member
  };
  Standing standing(const aspen::Node& node) const;
  // What would lose its quorum if this member stopped now; empty if nothing would. No value if health alone
  // must decide.
  std::optional<std::string> obstacle_to_stopping(const aspen::Node& node) const;
  // Why the other members cannot replace this one's data; empty if they can. `lasting` says that waiting does
  // not help. Requires: it is stopped.
  std::string obstacle_to_rejoining(const aspen::Node& node, bool& lasting) const;

  // These require that it is stopped, and can be repeated after a crash.
  std::string fingerprint() const;
  void save_identity() const;
  // Returns where the data is now.
  fs::path set_aside(const std::string& folder) const;

 private:
  fs::path program_of(const std::string& digest) const;
  fs::path saved_identity() const { return state_.path() / ("node-" + state_.memory().node_id); }
  void add_peers(layers::Spawn& spawn) const;
  void add_rejoin_options(layers::Spawn& spawn) const;

  const StateDirectory& state_;
  const fs::path installed_;
  aspen::Strings options_;
  fs::path directory_, ticket_file_;
  std::string config_;
  bool has_secret_ = false;
  std::string other_peers_;  // from a variable or the settings file, which a flag overrides
};

}  // namespace deploy
