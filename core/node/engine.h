// What lives on a node's engine thread, and the order in which it comes up and goes down.
//
//   up:    directory -> key and membership -> endpoint -> journal -> replica -> service and router -> modules
//   (a node that restores checks the backup before anything else, and takes it over before the replica opens)
//   down:  leadership handed on -> operations ended -> modules stopped -> background work ended -> peers told
//          -> state flushed
//
// Modes differ only in what comes up: embedded has no endpoint, a client no directory and no replica, a data
// member a roster instead of the replica. A directory that already holds a node decides who the node is; the
// options only say where it listens.
//
// Thread safety: none; the engine thread.
#pragma once

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <unordered_map>

#include "core/backup/backup_reader.h"
#include "core/backup/backups.h"
#include "core/backup/mender.h"
#include "core/group/groups.h"
#include "core/group/platform.h"
#include "core/group/program_machine.h"
#include "core/kv_service/data_service.h"
#include "core/kv_service/lease_renewer.h"
#include "core/kv_service/member_router.h"
#include "core/kv_service/open_watches.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/router.h"
#include "core/kv_service/service.h"
#include "core/module/disk.h"
#include "core/module/roles.h"
#include "core/module/wiring.h"
#include "core/modules/named_groups/named_groups.h"
#include "core/node/node.h"
#include "core/rt/cached_allocator.h"

namespace aspen::node {

class Forming;
class Successors;

class Engine final : public module::Host {
 public:
  Engine(Platform& platform, const NodeOptions& options);
  ~Engine() override;

  rt::Task<Result<NodeFacts>> open(rt::Cx& cx);
  // Ends everything; after a failed open too.
  rt::Task<Result<>> close(rt::Cx& cx);

  const NodeOptions& options() const override { return options_; }

  // Between a successful open and the end of operations. Requires, of all that follow: serving().
  bool serving() const { return serving_; }
  // Fails when this node is revoked, or is a client whose ticket has expired.
  const Result<>& access() const { return gate_->check(); }
  Router& router() override { return *router_; }
  WatchClient& watches() override { return *watch_client_.user; }
  OpenWatches& open_watches() { return *open_watches_; }
  LeaseRenewer& renewer() { return *renewer_; }
  const NodeId& id() const { return key_->id(); }
  module::ModuleSet& modules() override { return *modules_; }
  module::SystemStore& system_store() { return *system_store_; }
  Backups& backups() { return *backups_; }
  // Null on a client.
  Groups* groups() override { return groups_.get(); }
  // Those that the group is among: a named group has its own, also on a client.
  Result<Groups*> groups_of(raft::GroupId id) {
    Groups* named = named_groups_->groups_of(id);
    return named != nullptr ? named : need_groups();
  }
  // As Node says.
  rt::Task<Result<bool>> remove_member(rt::Cx& cx, MemberRequest member);
  rt::Task<Result<NodeId>> transfer_leadership(rt::Cx& cx, raft::GroupId group, NodeId to);
  rt::Task<Result<NodeId>> leader_of(rt::Cx& cx, raft::GroupId group) override;
  rt::Task<Result<>> open_program_group(rt::Cx& cx, ProgramGroup program, ProgramMachine::Ways ways);
  rt::Task<Result<>> leave_group(rt::Cx& cx, raft::GroupId id);
  rt::Region& operations() { return operations_; }
  StoreClient default_store() {
    return {router_.get(), open_watches_.get(), renewer_.get(), modules_.get(), &operations_};
  }
  // Null on a client. For who looks inside: the lab.
  Replica* replica() override { return replica_.get(); }
  DataMember* data_member() override { return data_member_.get(); }
  rt::Task<Result<std::string>> status(rt::Cx& cx);
  // Names who the members are. The first is a member's own; a client asks one.
  Result<std::string> ticket(const TicketOptions& wanted) const;
  rt::Task<Result<std::string>> ticket(rt::Cx& cx, TicketOptions wanted);

  rt::List<Operation, Operation> pending_operations;
  // Operations that can be cancelled, by id.
  rt::CachedHashMap<uint64_t, rt::Join<>> cancels;
  void cancel(uint64_t operation) {
    if (const auto found = cancels.find(operation); found != cancels.end()) {
      found->second.cancel({rt::CancelKind::user, "the caller cancelled the operation"});
    }
  }

 private:
  Platform& platform() override { return platform_; }
  bool reopened() const override { return identity_->has_log; }
  const std::string& address() const override { return address_; }
  Home* home() override { return home_.get(); }
  LogHost* logs() override { return logs_.get(); }
  const raft::Config& roster() const override {
    return replica_ ? replica_->driver().core().config() : data_member_->roster().config;
  }
  uint64_t incarnation() const override {
    return replica_ ? replica_->group().peer() : data_member_->incarnation();
  }
  module::Counters store_counters() const override;
  void cancel_operations() override;
  void list_operations(module::Activities& into) override;
  rt::Task<Result<bool>> remove_from_group(rt::Cx& cx, raft::GroupId group, NodeId node) override;

  rt::Task<Result<Bytes>> change_members(rt::Cx& cx, raft::GroupId group, Request request);
  Result<> identify();
  Result<> identify_by_dir();
  Result<> renew_membership();
  Result<std::optional<crypto::Ticket>> given_ticket() const;
  Result<> create_identity();
  Result<> join_by_ticket(crypto::Ticket ticket, crypto::Roles roles);
  Result<> begin_replica();
  Result<> open_logs();
  Result<> make_modules();
  std::vector<crypto::TicketPeer> members() const;
  Result<> open_endpoint();
  std::function<void(net::Stream&)> when_up(std::function<void(net::Stream&)> accept);
  Result<> open_replica();
  void start_replica();
  rt::Task<Result<>> serve(rt::Cx& cx);
  Result<> check_invitation() const;
  Result<> check_grant() const;
  rt::Task<Result<>> join(rt::Cx& cx, bool again);
  Result<> remember_log();
  rt::Task<Result<>> end_expired(rt::Cx& cx);
  // engine_restore.cc, in this order
  Result<> check_restore_options() const;
  bool may_restore() const { return !options_.restore_from.empty() && !identity_->has_log && has_replica(); }
  rt::Task<Result<>> prepare_restore(rt::Cx& cx);
  rt::Task<Result<>> choose_restorer(rt::Cx& cx);
  rt::Task<Result<>> check_backup(rt::Cx& cx);
  rt::Task<Result<>> restore(rt::Cx& cx);
  Result<> check_restored();
  rt::Task<Result<>> name_history(rt::Cx& cx);
  rt::Task<Result<>> spread_backup(rt::Cx& cx);
  // engine_tickets.cc
  Result<> take_new_ticket(const TicketCheck& is_wanted) override;
  std::optional<crypto::KeyPair> root_key() const;
  // engine_data.cc
  Result<> settle_kind();
  Result<> open_data_member();
  void start_data_member();
  rt::Task<Result<>> enter_as_data_member(rt::Cx& cx);
  void learn_members(const raft::Config& members);
  std::vector<crypto::TicketPeer> data_members() const;
  // engine_forming.cc
  std::string second_cluster() const override;
  std::string unfinished_restore() const override;
  Roster own_roster() const;
  void make_forming();
  rt::Task<Result<>> form(rt::Cx& cx);
  rt::Task<Result<>> keep_meeting(rt::Cx& cx);
  rt::Task<Result<>> await_voters(rt::Cx& cx);
  // engine_status.cc
  // Of the default store's group, as far as this member knows.
  raft::Status store_status() const;
  const std::optional<Error>& failure() const;
  std::string member_status() const;
  // As far as this member knows it.
  nlohmann::ordered_json describe_member(const raft::Member& member, const raft::Status& status) const;
  std::string trouble() const;  // of this member
  Result<crypto::Ticket> invite(const TicketOptions& wanted) const;
  Result<std::string> ticket(const TicketOptions& wanted, std::vector<crypto::TicketPeer> peers) const;
  bool has_replica() const { return holds_default_store(); }

  Platform& platform_;
  rt::Env& env_;
  NodeOptions options_;
  rt::Region background_;
  rt::Region operations_;
  bool serving_ = false;
  raft::Term led_in_ = 0;  // the last term in which a leader was seen

  std::unique_ptr<Home> home_;
  std::unique_ptr<KeyFile> key_file_;
  std::optional<NodeFile> identity_;
  std::optional<crypto::KeyPair> key_;
  std::string address_;
  std::unique_ptr<Router> router_;
  std::unique_ptr<LeaseRenewer> renewer_;
  std::unique_ptr<LogHost> logs_;
  std::unique_ptr<BackupReader> restored_from_;  // while it opens
  std::unique_ptr<GroupLinks> links_;
  std::unique_ptr<MemberRouter> member_router_;
  std::unique_ptr<Groups> groups_;
  std::unique_ptr<DataMember> data_member_;
  std::unique_ptr<DataService> data_service_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<rt::Lane> backup_lane_;  // finishes what it runs before the replica goes
  std::unique_ptr<Backups> backups_;
  std::unique_ptr<Mender> mender_;
  std::unique_ptr<Service> service_;
  kv::PerKeyspace<std::unique_ptr<WatchService>> watch_service_;
  kv::PerKeyspace<std::unique_ptr<WatchClient>> watch_client_;
  std::unique_ptr<OpenWatches> open_watches_;
  std::optional<module::Identity> module_identity_;
  std::unique_ptr<module::PeerTable> peers_;
  std::unique_ptr<module::SystemStore> system_store_;
  std::unique_ptr<module::Disk> module_disk_;
  std::unique_ptr<module::ModuleSet> modules_;
  module::Gate* gate_ = nullptr;                       // one of modules_
  named_groups::NamedGroups* named_groups_ = nullptr;  // likewise
  std::unique_ptr<Successors> successors_;
  std::unique_ptr<Forming> forming_;  // with a secret
  bool has_formed_ = false;           // as the founder, in this run
  std::unique_ptr<net::Endpoint> endpoint_;
};

}  // namespace aspen::node
