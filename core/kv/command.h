// What clients, and the leader, put in the log.
//
// A session makes a command happen once however often it arrives: the client numbers its commands, the state
// machine remembers the reply to each number, and a number that comes again gets the remembered reply.
// Commands may arrive in any order. `acknowledged_below` tells what need not be remembered any more: the
// client has the reply to every lower number.
//
//   Command command{.kind = Command::Kind::write, .session = s, .sequence = 7, .acknowledged_below = 5};
//   command.transaction.compares = {key_absent("lock")};
//   command.transaction.then = {{.kind = Op::Kind::put, .key = "lock", .value = "mine"}};
//
// A session is its owner's. The member that proposes a command knows whom it is from: it says so in an
// open_session, and refuses commands in a session of somebody else's (StateMachine::session_owner).
//
// A session takes sequences in [acknowledged_below, acknowledged_below + limits::kSessionResultsMax).
#pragma once

#include <vector>

#include "core/base/node_id.h"
#include "core/base/share.h"
#include "core/base/time.h"
#include "core/kv/reply.h"
#include "core/kv/transaction.h"
#include "core/kv/types.h"

namespace aspen::kv {

struct Command {
  enum class Kind : uint8_t {
    open_session = 1,
    write = 2,
    close_session = 3,
    compact = 4,
    lease_grant = 5,
    lease_revoke = 6,
    leases_expire = 7,  // of the leader: their time has run out
    quota_set = 8,
    index_create = 9,
    index_drop = 10,
    index_step = 11,         // of the leader: some more of the index that is to be built, or erased
    quota_step = 12,         // of the leader: some more of the keys of a quota that is to be counted
    raise_version = 32,      // from the leader: all members can apply `cluster_version`
    leases_checkpoint = 33,  // from the leader
  } kind = Kind::write;
  SessionId session = 0;  // 0: none, and a command that arrives twice happens twice
  uint64_t sequence = 0;  // this and the next are 0 without a session, and of open and close
  uint64_t acknowledged_below = 0;

  NodeId owner = {};                 // of an open_session: who may use it; all zero: anybody
  Transaction transaction = {};      // of a write
  uint64_t revision = 0;             // of a compact: the oldest that can still be read
  DurationNs ttl = 0;                // of a grant: limits::kLeaseTtlMin to kLeaseTtlMax
  std::vector<LeaseId> leases = {};  // of a revoke: one; of an expiry: ascending
  // Of a quota_set: what all keys with the prefix may come to; both 0: no quota any more. A limit of 0 beside
  // one that is not means that there is none. An index_create has the prefix too. Of a lease_grant: of the
  // keys that can be attached; of a lease_revoke: a lease ends only if it is of such a prefix or a longer
  // one.
  Bytes prefix = {};
  uint64_t bytes_max = 0;
  uint64_t keys_max = 0;
  Bytes name = {};       // of an index_create and an index_drop
  Bytes extractor = {};  // of an index_create (extractor.h)
  // Of a step, and a quota_set, which is the first one of its quota: how many records it looks at, at most.
  // 0: as many as the limits allow; of a quota_set, as old logs have it, all there are.
  uint64_t rows_max = 0;
  // Of a write, a revoke and an expiry, said by the leader when the disks have little room: what was there
  // before is not kept, or erasing would take as much room as it gives back. All before this revision is
  // compacted.
  bool forgets = false;
  Keyspace keyspace = Keyspace::user;  // of a write and of the lease commands
  uint32_t cluster_version = 0;        // of a raise_version
  // Set by the proposing member, for an open_session and a lease_grant: whose share it counts against.
  Share share = kMembersShare;
  // Likewise, for a lease_grant by a ticket with several prefixes: an attached key has one of them.
  std::vector<Bytes> prefixes = {};
  bool covers_all = false;  // of a quota_set: it counts all kinds of data
  // Of a write with steps, said by the leader when all objects together have about half of this limit. 0:
  // none applies.
  uint64_t objects_bytes_max = 0;
  bool for_put =
      false;  // of a lease_grant in the users' keyspace: the lease ends when its last key leaves it
  LeaseCheckpoint checkpoint = {};
  // Of a write: its put gets a put lease (leases.h), with the fields of a grant. The leader sets `lease_ends`
  // and `checkpoint.time`.
  bool expires = false;
  DurationNs lease_ends = 0;
  bool keeps_covers = false;  // of a quota_set, and not encoded: the router takes `covers_all` from the quota

  bool operator==(const Command&) const = default;
};

// The lowest cluster version at which the command may be in the log.
uint32_t version_needed(const Command& command);
// Whether a key may get a value by it, or an index entries.
bool adds_data(const Command& command);
// Whether it can be one that forgets: it only erases.
bool may_forget(const Command& command);

// Only the fields that its kind gives a meaning are written.
Bytes encode(const Command& command);
Result<Command> decode_command(BytesView bytes);

// What a user can do wrong (transaction.h). Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, naming the thing and
// the limit.
Result<> validate(const Command& command);

}  // namespace aspen::kv
