// Operations whose meaning is defined above the store, such as acquiring a lock (core/modules/coord).
//
// A step (Op::Kind::step) may be part of a transaction of either keyspace. The extension evaluates it over
// the system keyspace, in the transaction's revision, so both take effect or neither does.
//
// Thread safety: an extension has no state.
#pragma once

#include "core/kv/revision.h"
#include "core/kv/transaction.h"

namespace aspen::kv {

class StateMachine;

class DamagedRows;

struct StepContext {
  Revision& revision;  // of the system keyspace
  WallNs now;          // log time
  // The keys whose change is reported to StateMachine::on_signals. An empty one: a due time changed.
  std::vector<Bytes>& signals;
  std::optional<Error> store_failure = {};  // tells a failed read from a refusal
  uint64_t objects_bytes_max = 0;           // what all objects may store; 0: as before kClusterVersionTeams
  uint32_t cluster_version = 0;
};

class Extension {
 public:
  virtual ~Extension() = default;

  // Whether a client may propose the step. The permission for its name, op.key, is checked elsewhere.
  virtual Result<> check(const Op& step) const = 0;
  virtual bool adds_data(const Op& step) const = 0;
  // Whether the step would only join a line that later commands have to advance first.
  virtual bool can_linger(const StateMachine& machine, const Op& step) const = 0;
  // The name that a client needs permission for to wait for this key. Errors: PERMISSION_DENIED.
  virtual Result<BytesView> awaited_name(BytesView key) const = 0;
  // If the signalled row is a provisional grant, the step that takes it back.
  virtual std::optional<Op> recall(BytesView key, BytesView value) const = 0;

  // Returns the reply. Errors: as Revision's.
  virtual Result<Bytes> run(StepContext& context, const Op& step) const = 0;
  // Changes at most one key.
  virtual Result<> lease_ended(StepContext& context, LeaseId lease) const = 0;

  // What a row counts against quotas.
  virtual std::vector<Charge> charges(BytesView key, BytesView value) const = 0;
  // Sorted. The key of a row that counts for a name with `prefix` starts with one of them.
  virtual std::vector<Bytes> charged_prefixes(BytesView prefix) const = 0;

  // The leader proposes tick() when the log time reaches next_due(). kNever: nothing is due.
  virtual Result<WallNs> next_due(const store::Reader& rows, layout::Generation generation) const = 0;
  virtual Op tick() const = 0;

  // Makes the objects fit what damage has left of their rows (salvage.h).
  virtual void mend(DamagedRows& /*rows*/) const {}
};

}  // namespace aspen::kv
