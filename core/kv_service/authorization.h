// Who may ask what of the store: a table from request and command kind to permission (authorization.cc).
// A kind without a row is denied. Modules declare the rules of their system keys (core/module/area.h).
#pragma once

#include <memory>

#include "core/crypto/grant.h"
#include "core/group/protocol.h"
#include "core/kv/command.h"
#include "core/module/schema.h"

namespace aspen::node {

struct Caller {
  static Caller peer(const NodeId& node, crypto::Membership membership);
  // A member's own program. Only a ticket with every permission makes a member.
  static Caller member(const NodeId& node);

  NodeId node;
  std::shared_ptr<const crypto::Membership> ticket;
};

// The permission to grant, renew, attach to and revoke leases.
crypto::Permission lease_permission(kv::Keyspace keyspace);
// The prefixes of the leases that the caller may use in this command, and of those that it may renew. Leases
// for steps need `coordinate` instead.
std::vector<Bytes> lease_scope(const Caller& caller, const kv::Command& command);
std::vector<Bytes> renewal_scope(const Caller& caller, kv::Keyspace keyspace);

// For reading or watching [start, end). An empty `end` is no end. Errors: PERMISSION_DENIED.
Result<> authorize_read(const module::Schema& schema, const Caller& caller, BytesView start, BytesView end,
                        kv::Keyspace keyspace);

// The command of a write request is authorized separately, once decoded. Errors: PERMISSION_DENIED, PROTOCOL.
Result<> authorize(const module::Schema& schema, const Caller& caller, const Request& request);
Result<> authorize(const module::Schema& schema, const Caller& caller, const kv::Command& command);
// A removed member keeps its ticket. It may only repeat its own removal, whose reply may have been lost.
Result<> check_not_removed(const raft::Config& config, const NodeId& caller, const Request& request);
// The modules' checks of what a transaction of the system keyspace puts.
Result<> authorize_values(const module::Schema& schema, const crypto::Membership& who,
                          const kv::Transaction& transaction);

}  // namespace aspen::node
