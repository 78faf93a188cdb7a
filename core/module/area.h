// The areas of the system keyspace (system_store.h), and what a module declares about its own.
#pragma once

#include "core/crypto/grant.h"
#include "core/kv/charge.h"
#include "core/kv/transaction.h"

namespace aspen::kv {
struct StepContext;
}

namespace aspen::module {

enum class Area : uint8_t {
#define ASPEN_AREA(id, number) id = (number),
#include "core/module/areas.def"
};

inline Bytes system_key(Area area, BytesView rest) {
  return Bytes(1, static_cast<char>(area)).append(rest);
}

// Who may use a key.
struct KeyRule {
  enum class Who : uint8_t { leader, any_ticket, admin, by_name };
  Who who;
  crypto::Permission permission = crypto::Permission::admin;
};
// No caller: only steps, and what the leader proposes itself.
inline constexpr KeyRule kOnlyLeader{KeyRule::Who::leader};
inline constexpr KeyRule kAnyTicket{KeyRule::Who::any_ticket};
inline constexpr KeyRule kOnlyAdmin{KeyRule::Who::admin};
// Whoever has the permission on the rest of the key.
constexpr KeyRule by_name(crypto::Permission permission) {
  return {KeyRule::Who::by_name, permission};
}

// What a full disk does with a put. Freeing space often begins with one, such as an unpin.
enum class OnFullDisk : uint8_t {
  refused,
  accepted,   // for rows that are few and small
  rewritten,  // accepted if the row exists and hardly grows
};
template <OnFullDisk kRule>
OnFullDisk every_put(const kv::Op& /*put*/) {
  return kRule;
}

// A step whose key is a row of the area, which it rewrites inside a user's transaction. Steps on named
// objects are in steps/step_kind.h, and the same rules hold: `run` is deterministic and never changes.
struct RowStep {
  uint32_t cluster_version;
  size_t count_max;  // in one transaction
  const char* noun;  // plural, for errors
  // On the leader: checks the step and the caller's right to it, and may rewrite its value.
  Result<> (*admit)(const crypto::Membership& who, kv::Op& step);
  bool (*adds_data)(const kv::Op& step);
  Result<Bytes> (*run)(kv::StepContext& context, const kv::Op& step);
};

// How the rows of an area count against quotas that cover all kinds of data. Members of two releases apply
// the same log, so this never changes for a row that a release could store.
struct UseRule {
  // Adds what the row counts, if anything.
  void (*charge)(BytesView key, BytesView value, std::vector<kv::Charge>& charges);
  // Whether a row's key has the name that it counts for behind the area. Else a new quota reads all rows.
  bool by_name = true;
};
// The row counts with its size, for the rest of its key.
template <kv::UseKind kKind, kv::Refusal kRefusal = kv::Refusal::at_limit>
void charge_row(BytesView key, BytesView value, std::vector<kv::Charge>& charges) {
  charges.push_back(
      {{Bytes(key.substr(1))}, kKind, key.size() + value.size() + kv::kRowOverheadBytes, 0, kRefusal});
}

// An entry of the audit log.
struct AuditEvent {
  std::string action, target, detail = {};
};

// An area without one is denied to every caller.
struct AreaRule {
  Area area;
  KeyRule read;
  KeyRule write;
  OnFullDisk (*on_full_disk)(const kv::Op& put) = every_put<OnFullDisk::refused>;
  // What else the writer of a value needs. Errors: PERMISSION_DENIED.
  Result<> (*authorize_value)(const crypto::Membership& who, BytesView value) = nullptr;
  // Requires: the area's number is below 32, so that no object's name starts with it.
  const RowStep* step = nullptr;
  UseRule use = {};
  // The cluster version that a put needs, for a value with a field that older members refuse.
  uint32_t (*version_of)(const kv::Op& put) = nullptr;
  // Makes the rows settings: a write is one put or erase, and the leader adds this entry of the audit log to
  // it. A change without an entry is refused.
  std::optional<AuditEvent> (*audit)(const kv::Op& change) = nullptr;
  // The leader also records who put each setting (author.h). A member's put that compares key_present only
  // records the progress of that work: it has no entry, and keeps the author.
  bool authored = false;
  // Lets `admin` list rows that it may not read: returns the value without users' data, or nothing to leave
  // the row out.
  std::optional<Bytes> (*outline)(BytesView key, BytesView value) = nullptr;
  // For objects of many rows, which the caller removes itself: lets `admin` read and erase any row, and put
  // those for which this has an entry. The leader adds a write's first entry to the audit log.
  std::optional<AuditEvent> (*removal)(const kv::Op& change) = nullptr;
};

}  // namespace aspen::module
