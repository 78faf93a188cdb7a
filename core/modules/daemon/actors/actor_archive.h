// The rows beside an actor's own: the sessions of callers that have not written lately, and a header.
// Sans-I/O.
//
// In memory an ActorRow has all sessions. The stored row has only the latest, so a write does not grow with
// the number of earlier callers. Its horizon covers the archived ones, which makes a host that knows no
// archive refuse their calls. The true horizon is in the header.
//
// A header without a row is the tombstone of a deleted actor. Its horizon refuses the calls that it had run.
#pragma once

#include "core/kv/transaction.h"
#include "core/modules/daemon/actors/actor_row.h"

namespace aspen::daemon {

// What follows the key of an actor's row. No name has a zero byte.
inline constexpr BytesView kActorHeaderSuffix("\0h", 2);
inline constexpr BytesView kActorSessionSuffix("\0s", 2);

struct ActorHeader {
  static constexpr uint64_t kKind = 34;
  WallNs horizon = 0;
  // The stored row's horizon. If that differs, a host without an archive has forgotten sessions since.
  WallNs covered = 0;
  WallNs time = 0;       // of this write
  bool expires = false;  // `time` follows the actor's use, also by calls that only read
  bool doomed = false;   // it is being deleted; whoever reads this completes that

  bool operator==(const ActorHeader&) const = default;
  static void fields(auto& self, auto& field) {
    field("horizon", self.horizon, kTimeField);
    field("covered", self.covered, kTimeField);
    field("time", self.time, kTimeField);
    field("expires", self.expires);
    field("doomed", self.doomed);
  }
};

struct ArchivedSession : ActorSession {
  static constexpr uint64_t kKind = 35;
};

class ActorArchive {
 public:
  struct Terms {
    bool may_grow = false;
    DurationNs idle_expiry = 0;
    WallNs now = 0;
  };

  // Takes a row whose key is the actor's and then `suffix`. Errors: PROTOCOL.
  Result<> add(BytesView suffix, const kv::Record& record);
  // Moves what was added into the actor's row.
  void merge_into(ActorRow& row);

  // The session has a new receipt.
  void touch(uint64_t session) { touched_.insert(session); }
  // Whether a use of the actor has to be written, for its expiry.
  bool records_use(const Terms& terms) const;
  // Returns the row to store under `key`, and adds the archive's changes to the transaction.
  // Requires: row.trim() has run. If the write fails, the actor has to be read again.
  Bytes pack(ActorRow& row, const Bytes& key, const Terms& terms, kv::Transaction& transaction);
  // That write has succeeded.
  void confirm(uint64_t revision) {
    if (std::exchange(header_changed_, false)) header_revision_ = header_ ? revision : 0;
  }

  const std::optional<ActorHeader>& header() const { return header_; }
  // 0: there is none.
  uint64_t header_revision() const { return header_revision_; }
  size_t bytes() const;

 private:
  size_t count_archived(const ActorRow& row, bool may_grow) const;
  void pack_header(const ActorHeader& header, const Bytes& key, const Terms& terms,
                   kv::Transaction& transaction);

  std::optional<ActorHeader> header_;
  uint64_t header_revision_ = 0;
  bool header_changed_ = false;
  std::vector<ActorSession> added_;
  std::map<uint64_t, size_t> sizes_;  // of the archived sessions; one only shrinks until it is touched
  std::set<uint64_t> touched_;        // since the last write
};

// Sorts as the number does.
Bytes actor_key_number(uint64_t number);
uint64_t parse_actor_key_number(BytesView eight_bytes);

}  // namespace aspen::daemon
