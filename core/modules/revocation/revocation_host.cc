#include "core/modules/revocation/revocation_host.h"

#include "core/group/protocol.h"
#include "core/kv_service/data_member.h"
#include "core/kv_service/replica.h"
#include "core/module/roles.h"
#include "core/module/wiring.h"
#include "core/rt/oneshot.h"

namespace aspen::node {
namespace {

constexpr const char* kListFile = "revocations";

class RevocationHost final : public revocation::Host {
 public:
  explicit RevocationHost(module::Host& node) : node_(node) {}

  rt::Task<Result<NodeId>> leader(rt::Cx& cx) override { return node_.leader_of(cx, kStoreGroup); }
  rt::Task<Result<bool>> remove_member(rt::Cx& cx, NodeId node) override {
    return node_.modules().get<module::CopyKeeper>().retire(cx, node);
  }
  void cut_off() override { node_.cancel_operations(); }
  Result<> take_new_ticket(const module::Host::TicketCheck& is_wanted) override {
    return node_.take_new_ticket(is_wanted);
  }
  std::string own_ticket() const override { return node_.options().ticket; }
  std::vector<module::Belongings*> belongings() override {
    std::vector<module::Belongings*> all;
    for (const auto& one : node_.modules().all()) {
      if (auto* role = dynamic_cast<module::Belongings*>(one.get())) all.push_back(role);
    }
    return all;
  }

  bool is_data_member() const override { return node_.data_member() != nullptr; }
  Result<Bytes> kept_list() override { return node_.data_member()->read_file(kListFile); }
  rt::Task<Result<>> keep_list(rt::Cx& cx, Bytes list) override {
    return node_.data_member()->write_file(cx, kListFile, std::move(list));
  }

  bool has_replica() const override { return node_.replica() != nullptr; }
  revocation::Roster roster() const override {
    const raft::Core& core = replica().driver().core();
    revocation::Roster roster;
    roster.leads = replica().group().leads();
    roster.changing = core.config().joint() || core.config() != core.committed_config();
    for (const raft::Member& member : core.config().members) {
      roster.members.push_back(member.node);
      if (member.role == raft::MemberRole::voter) roster.voters.push_back(member.node);
    }
    for (const raft::RemovedMember& gone : core.config().removed) {
      if (core.config().find(gone.node) == nullptr) roster.removed.push_back(gone.node);
    }
    return roster;
  }

  uint64_t applied() const override {
    return has_replica() ? replica().machine().applied() : node_.data_member()->roster().commit;
  }
  bool has_system_keyspace() const override {
    return !has_replica() ||
           replica().machine().cluster_version() >= kv::version_needed(kv::Keyspace::system);
  }
  Result<> require_system_keyspace() override {
    return replica().version().require(kv::version_needed(kv::Keyspace::system));
  }
  Result<> require_version(uint32_t version) override { return replica().version().require(version); }
  Result<> audit(const module::Caller& caller, const std::string& id, kv::Transaction& transaction) override {
    return node_.modules().get<module::Audit>().attach_entry(caller, {"revoke", id}, transaction);
  }

  Result<kv::GetReply> get(const kv::GetRequest& request) const override {
    ASPEN_CHECK(check_state());
    return replica().machine().get(request, kv::Keyspace::system);
  }
  Result<kv::RangeReply> range(const kv::RangeRequest& request) const override {
    ASPEN_CHECK(check_state());
    return replica().machine().range(request, kv::Keyspace::system);
  }
  // A lease's id is the index of its grant.
  bool has_ended(kv::LeaseId lease) const override {
    if (!check_state() || applied() < lease) return false;
    const Result<kv::Lease> found = replica().machine().lease(lease, kv::Keyspace::system);
    return !found && found.error().code == Code::NOT_FOUND;
  }
  rt::Task<Result<>> catch_up(rt::Cx& cx) override {
    ASPEN_CO_CHECK(check_state());
    const auto done = std::make_shared<rt::Oneshot<Result<>>>();
    replica().read({.here = true}, [done](Result<> ready) { done->set(std::move(ready)); });
    ASPEN_CO_TRY(Result<> ready, co_await done->recv(cx));
    co_return ready;
  }
  rt::Task<Result<>> flush(rt::Cx& cx) override {
    ASPEN_CO_CHECK(check_state());
    const auto work = [&machine = replica().machine()] { return machine.flush(); };
    ASPEN_CO_CHECK(co_await replica().background().run(cx, work));
    co_return Result<>();
  }
  rt::Task<Result<kv::WriteReply>> propose(rt::Cx& cx, kv::Transaction transaction) override {
    const kv::Command command{.transaction = std::move(transaction), .keyspace = kv::Keyspace::system};
    ASPEN_CO_CHECK(replica().version().require(kv::version_needed(command)));
    const auto done = std::make_shared<rt::Oneshot<Result<Bytes>>>();
    // Not counted as data: a client that has filled the disk must still be revocable.
    replica().driver().propose(
        kv::encode(command), [done](Result<Bytes> reply) { done->set(std::move(reply)); },
        raft::Driver::Adds::nothing);
    ASPEN_CO_TRY(Result<Bytes> reply, co_await done->recv(cx));
    ASPEN_CO_CHECK(reply);
    co_return kv::decode_write_reply(BytesView(*reply));
  }

 private:
  Replica& replica() const { return *node_.replica(); }
  Result<> check_state() const {
    if (!replica().driver().replacing() && !replica().driver().failure()) return {};
    return fail(Code::UNAVAILABLE, "this member has stopped or is installing a snapshot");
  }

  module::Host& node_;
};

}  // namespace

std::unique_ptr<revocation::Host> make_revocation_host(module::Host& node) {
  return std::make_unique<RevocationHost>(node);
}

}  // namespace aspen::node
