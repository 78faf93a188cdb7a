// What revocation and core/modules/admin need of their node beyond module::Context: the members, and the
// local replica, which can be read without a quorum and is the only way to write their areas.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/node_id.h"
#include "core/module/belongings.h"
#include "core/module/exchange.h"
#include "core/module/system_store.h"

namespace aspen::revocation {

struct Roster {
  std::vector<NodeId> members, voters, removed;
  bool leads = false;
  bool changing = false;  // a membership change is not committed yet
};

class Host {
 public:
  virtual ~Host() = default;

  virtual rt::Task<Result<NodeId>> leader(rt::Cx& cx) = 0;
  virtual rt::Task<Result<bool>> remove_member(rt::Cx& cx, NodeId node) = 0;
  // Ends the program's pending operations, because Revocations::check() has begun to fail.
  virtual void cut_off() = 0;
  // As module::Host says.
  virtual Result<> take_new_ticket(const std::function<Result<>(const crypto::Membership&)>& is_wanted) = 0;
  // The text of the ticket that the node was opened with, or has taken since.
  virtual std::string own_ticket() const = 0;
  // The modules with that role.
  virtual std::vector<module::Belongings*> belongings() = 0;

  // A data member keeps the signed list in a file. Empty: none yet.
  virtual bool is_data_member() const = 0;
  virtual Result<Bytes> kept_list() = 0;
  virtual rt::Task<Result<>> keep_list(rt::Cx& cx, Bytes list) = 0;

  // The rest requires it, but applied() and has_system_keyspace() work on every member.
  virtual bool has_replica() const = 0;
  virtual Roster roster() const = 0;
  virtual uint64_t applied() const = 0;
  // Whether the cluster version allows the system keyspace. The second raises it if it can.
  virtual bool has_system_keyspace() const = 0;
  virtual Result<> require_system_keyspace() = 0;
  virtual Result<> require_version(uint32_t version) = 0;
  // Of the system keyspace, as far as it is applied here.
  virtual Result<kv::GetReply> get(const kv::GetRequest& request) const = 0;
  virtual Result<kv::RangeReply> range(const kv::RangeRequest& request) const = 0;
  // False also if its grant has not been applied here yet.
  virtual bool has_ended(kv::LeaseId lease) const = 0;
  // Waits until everything committed before the call is applied here.
  virtual rt::Task<Result<>> catch_up(rt::Cx& cx) = 0;
  // Makes what is applied survive a crash.
  virtual rt::Task<Result<>> flush(rt::Cx& cx) = 0;
  // Adds the audit entry of a revocation to `transaction`.
  virtual Result<> audit(const module::Caller& caller, const std::string& id,
                         kv::Transaction& transaction) = 0;
  // One attempt, on the leader.
  virtual rt::Task<Result<kv::WriteReply>> propose(rt::Cx& cx, kv::Transaction transaction) = 0;
};

}  // namespace aspen::revocation
