// One coordination object inside the state machine, and the rules that give a kind its behaviour.
//
// Rules run on every member for every log entry, so they must be deterministic and keep nothing in memory.
// An error from Rules::apply is the command's reply and undoes the whole transaction. Never return
// OVERLOADED or SESSION_EXPIRED: the client would send the step again.
//
// An object exists, and its name is taken, while it has a state, a claim or a due time.
//
// Thread safety: none.
#pragma once

#include "core/kv/charge.h"
#include "core/module/steps/step.h"

namespace aspen::kv {
struct StepContext;
}

namespace aspen::coord {

class Object {
 public:
  Object(kv::StepContext& context, std::string name) : context_(context), name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  Kind kind() const { return header_.kind; }
  // The leader's timestamp in the log entry. It never decreases.
  WallNs now() const;
  // The entry's log index. It also rises across a restore.
  uint64_t index() const;
  // A released step may gain an effect only from a version that its release lacks.
  uint32_t cluster_version() const;
  // For grown_limit(); 0 while the cluster version keeps the limits fixed.
  uint64_t capacity() const;

  // Empty for a new object. Keep it small: it is rewritten with every change.
  Bytes& state() { return header_.state; }

  // Further rows, by their whole system key. A command changes at most limits::kRevisionKeysMax rows.
  Result<std::optional<Bytes>> get(BytesView key);
  Result<> put(BytesView key, BytesView value);
  Result<> erase(BytesView key);
  // By the whole command so far.
  size_t changed_rows() const;
  // The first `limit` rows of [start, end), or the last ones in reverse; fewer if they exceed a page.
  Result<std::vector<kv::KeyRecord>> scan(Bytes start, Bytes end, uint32_t limit, bool reverse = false);

  // Whether a quota that covers the object is used up. Rules::due, which cannot be refused, should ask.
  bool over_quota() const;

  // The stored bytes of all objects with this one's changes, and their limit. Empty while they are far from
  // it.
  struct Space {
    uint64_t used = 0;
    uint64_t capacity = 0;
  };
  Result<std::optional<Space>> space();

  // Answers the clients that wait for this key (SystemStore::wait).
  void signal(Bytes key);
  // Another object in the same command, to be loaded and saved by the caller.
  Object sibling(std::string name) const { return {context_, std::move(name)}; }

  // Rules::due runs once, in an entry of its own, when now() reaches `time`. 0: never.
  void set_due(WallNs time) { header_.due = time; }
  WallNs due() const { return header_.due; }

  Result<bool> alive(kv::LeaseId lease);
  Result<std::optional<Claim>> find(ClaimId id);
  // Makes a new claim at the end of the line. Errors: FENCED (its lease has ended), LIMIT_EXCEEDED.
  Result<> wait(ClaimId id, Bytes request);
  // Makes or updates a claim that does not wait. A waiting one leaves the line, and `outcome` is pushed to
  // its client. Errors: as wait(), for a new claim.
  Result<> grant(ClaimId id, Bytes outcome, bool provisional = false);
  // Does not call Rules::abandoned. An absent claim is ignored.
  Result<> remove(ClaimId id);
  // Also empty if the first waiter's lease has ended; Rules::abandoned follows for it.
  Result<std::optional<Claim>> first_waiter();
  // The first `limit` waiters, including those whose lease has ended.
  Result<std::vector<Claim>> line(uint32_t limit);
  uint64_t waiters() const { return header_.waiters; }
  uint64_t claims() const { return header_.claims; }

  // For the extension. `kind` is that of a new object.
  Result<> load(Kind kind);
  // Requires: called once.
  Result<> save();
  // After save(): the stored bytes of this object and of all, or zeros if this one did not grow.
  struct Stored {
    uint64_t own = 0;
    uint64_t all = 0;
  };
  Stored grown_to() const { return grown_to_; }

 private:
  Result<Claim> make_claim(ClaimId id);
  Result<> leave_line(const Claim& claim);
  Bytes line_key(uint64_t position, ClaimId id) const;
  uint64_t stored_bytes(const Header& header) const;
  Result<> update_total();

  kv::StepContext& context_;
  std::string name_;
  Header header_;
  Header stored_;
  Stored grown_to_;
};

// module::UseRule::charge for Area::coord: an object's header counts for all its rows.
void charge_object(BytesView key, BytesView value, std::vector<kv::Charge>& charges);

struct Mending;

// Named by a StepKind. The hooks may be null, must not refuse, and change at most kHookRowsMax rows; for more
// work, call set_due(now()).
struct Rules {
  // Returns the reply. `step.body` is untrusted.
  Result<Bytes> (*apply)(Object& object, const Step& step);
  // A claim was removed, because its client dropped it or its lease ended. In the second case this runs a
  // few entries after the end; alive() is exact meanwhile.
  Result<> (*abandoned)(Object& object, const Claim& claim) = nullptr;
  Result<> (*due)(Object& object) = nullptr;
  // Whether the step is refused on a full disk, or at the limits of stored bytes. Null: every step is.
  bool (*adds_data)(const Step& step) = nullptr;
  // Whether the step only removes things and returns none of users' data. Then `admin` may send it too.
  bool (*only_removes)(const Step& step) = nullptr;
  // Deletes some of what the object stores besides claims, and returns whether that was all. Null: there is
  // nothing else.
  Result<bool> (*erase)(Object& object) = nullptr;
  // Whether erasing an object in this state would lose only its counters (kv_service/empty_objects.h).
  bool (*is_empty)(BytesView state) = nullptr;
  // The body of a step by which an object in this state gives space back, if it should.
  std::optional<Bytes> (*shrink)(BytesView state, const Object::Space& space) = nullptr;
  // For a salvage (mending.h). Null: it has no rows of its own, and its state ends with its claims.
  const Mending* mending = nullptr;
};

}  // namespace aspen::coord
