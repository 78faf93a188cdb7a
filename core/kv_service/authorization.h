// Who may ask what of the store: a table from request and command kind to permission (authorization.cc).
// A kind without a row is denied.
#pragma once

#include "core/crypto/grant.h"
#include "core/group/protocol.h"
#include "core/kv/command.h"

namespace aspen::node {

struct Caller {
  NodeId node;
  crypto::Roles roles = 0;
  Bytes scope;  // keys it may touch start with it
};

// To a caller whose ticket covers only the keys that begin with `scope`.
Error out_of_scope(BytesView scope);

// Whether `scope` covers all keys in [start, end). An empty `end` is no end.
bool range_within(BytesView start, BytesView end, BytesView scope, kv::Keyspace keyspace);

// The command of a write request is authorized separately, once decoded. Errors: PERMISSION_DENIED, PROTOCOL.
Result<> authorize(const Caller& caller, const Request& request);
Result<> authorize(const Caller& caller, const kv::Command& command);

}  // namespace aspen::node
