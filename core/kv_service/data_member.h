// What a data member knows of the default store, which it does not hold.
//
// It is listed among the store's members, with no part in the store's Raft group. Once a second it repeats
// its request to join. The leader's answer is the roster, or says that it was removed; the request also
// reports a new address or incarnation. The roster is kept on disk, so that it starts without a quorum.
//
// Its incarnation is that of an empty log in its journal, so it is another one when the journal is lost.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/log_host.h"
#include "core/kv_service/router.h"
#include "core/rt/notify.h"

namespace aspen::node {

// In a data member's directory.
inline constexpr const char* kDataMemberFolder = "member";

class DataMember {
 public:
  struct Ground {
    Platform& platform;
    Home& home;
    LogHost& logs;
    Router& router;
    net::Endpoint& endpoint;
  };
  // The ground outlives it. `on_roster` runs when the members have changed. Blocks on the disk.
  static Result<std::unique_ptr<DataMember>> open(const Ground& ground, std::string address,
                                                  std::function<void(const raft::Config&)> on_roster);

  // Returns once it is listed. One that was before waits only briefly for the leader, and serves without.
  // Errors: NOT_A_MEMBER; UNSUPPORTED, naming the member to upgrade; the task's.
  rt::Task<Result<>> enter(rt::Cx& cx);
  // Keeps the roster, the quotas and the connections to all members current, until cancelled.
  rt::Task<Result<>> keep(rt::Cx& cx);
  // After it, roster() has every change that was committed before the call. Errors: as enter().
  rt::Task<Result<>> refresh(rt::Cx& cx);
  void on_connected(const net::Connection& connection);

  const Roster& roster() const { return roster_; }
  raft::PeerId incarnation() const { return incarnation_; }
  // Why it has stopped for good: it was removed, or its journal has failed.
  const std::optional<Error>& failure() const { return failure_; }
  void stop(const Error& why);

  // As Replica::quotas_over, and a row of Area::log_use (empty: none, or 0). Both are of one revision, and
  // about a second old.
  std::vector<kv::Quota> quotas_over(BytesView name) const;
  Bytes log_use(const Bytes& key) const;

  // Small files beside the roster (kept_file.h). read_file() blocks, and is for the start.
  Result<Bytes> read_file(const std::string& name);
  rt::Task<Result<>> write_file(rt::Cx& cx, std::string name, Bytes content);
  rt::Lane& background() { return *background_; }

 private:
  DataMember(const Ground& ground, std::string address, std::function<void(const raft::Config&)> on_roster)
      : ground_(ground),
        address_(std::move(address)),
        on_roster_(std::move(on_roster)),
        background_(ground.platform.open_lane(LaneUse::background)) {}
  bool listed() const { return roster_.config.find(incarnation_) != nullptr; }
  rt::Task<Result<>> save(rt::Cx& cx);
  rt::Task<Result<>> read_quotas(rt::Cx& cx);

  const Ground ground_;
  const std::string address_;
  const std::function<void(const raft::Config&)> on_roster_;
  raft::PeerId incarnation_ = raft::kNobody;
  Roster roster_;
  raft::Config saved_;
  std::optional<Error> failure_;
  rt::Notify stranger_;  // a node has connected that may be a new member
  std::optional<QuotaList> quotas_;
  std::map<Bytes, Bytes> log_use_;
  // Destroyed in reverse: the lane finishes what it runs while the folder is still there.
  std::unique_ptr<journal::Directory> folder_;
  std::unique_ptr<rt::Lane> background_;
};

}  // namespace aspen::node
