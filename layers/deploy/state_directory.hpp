// A launcher's directory:
//
//   lock, process    keep a second launcher, and a second program, out
//   memory.json      how far this host is; it is written before each action
//   releases/DIGEST  unpacked releases; `current` links to the one that runs
#pragma once

#include "layers/deploy/files.hpp"
#include "layers/deploy/rollout.hpp"

namespace deploy {

// A member's release before its first rollout: the installation that runs the launcher.
inline constexpr const char* kInstalled = "installed";

enum class Phase : uint8_t { kSettled, kTrial, kReturning, kReturned, kStranded };
NLOHMANN_JSON_SERIALIZE_ENUM(Phase, {{Phase::kSettled, "settled"},
                                     {Phase::kTrial, "trial"},
                                     {Phase::kReturning, "returning"},
                                     {Phase::kReturned, "returned"},
                                     {Phase::kStranded, "stranded"}})

// What a member needs to go back.
struct WayBack {
  bool same_format = false;
  std::string fingerprint;       // of its directory, as the previous release left it
  uint64_t cluster_version = 0;  // the highest that the previous release supports; 0: unknown
  bool alone = false;            // the others have no quorum without it
  std::string aside;             // the folder into which its data is being moved
  bool rejoining = false;        // it has no data, until it is ready
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(WayBack, same_format, fingerprint, cluster_version, alone,
                                                aside, rejoining)

struct Memory {
  std::string target;
  std::string store;
  std::string instance;
  std::string node_id;
  std::string running;  // a digest, kInstalled, or nothing
  // Of its last switch:
  std::string previous;
  std::string token;
  uint64_t rollout = 0;    // in which it switched, or last tried to go back; 0: it caught up by itself
  int64_t started_ms = 0;  // of that rollout
  Limits limits;
  Phase phase = Phase::kSettled;
  std::string cause;      // why the trial failed
  std::string stranding;  // why it could not go back
  WayBack way_back;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Memory, target, store, instance, node_id, running, previous,
                                                token, rollout, started_ms, limits, phase, cause, stranding,
                                                way_back)

class StateDirectory {
 public:
  // Creates and locks it. Errors: kInUse, kWrongKind, kIo.
  StateDirectory(const fs::path& path, const std::string& target, const std::string& store);

  const fs::path& path() const { return path_; }
  fs::path folder_of(const std::string& digest) const { return path_ / "releases" / digest; }
  const Memory& memory() const { return memory_; }
  // memory() changes only if the change was saved.
  void remember(const std::function<void(Memory&)>& change);

  // Downloads, checks and unpacks it, and deletes the releases that are no longer needed. `between_parts` may
  // throw to give up. Requires: its signature is trusted.
  void fetch(const aspen::Node& node, const Release& release, const std::function<void()>& between_parts,
             const layers::RunOptions& unpacking) const;

 private:
  fs::path path_;
  layers::Fd lock_;
  Memory memory_;
};

}  // namespace deploy
