// The messages of the revocation subprotocol (docs/reference/wire.md, "Revocation"). A stream carries one
// request and its reply.
#pragma once

#include "core/module/codec.h"
#include "core/modules/revocation/limits.h"
#include "core/modules/revocation/types.h"

namespace aspen::revocation {

// A value in the system keyspace.
struct StoredEntry : Entry {
  static constexpr uint64_t kKind = 1;
};

// The list only grows, in the order of the log, so its size is its version.
struct Have {
  static constexpr uint64_t kKind = 1;
  uint64_t count = 0;

  static void fields(auto& self, auto& field) { field("count", self.count, {.max = kEntriesMax}); }
};

// The reply to a Have with a lower count.
struct SignedList {
  static constexpr uint64_t kKind = 2;
  std::set<std::string> ids;
  crypto::GrantChain signer;
  Bytes signature = {};

  static void fields(auto& self, auto& field) {
    field("ids", self.ids, {.max = NodeId::kTextSize, .count = kEntriesMax, .text = true});
    field("signer", self.signer);
    field("signature", self.signature, {.max = crypto::kSignatureBytes});
  }
};

struct Revoke {
  static constexpr uint64_t kKind = 3;
  std::string id;
  bool with_ticket = false;  // of a removed member, unless another member or the caller needs it
  codec::Added<bool> keeps_work = {};

  static void fields(auto& self, auto& field) {
    field("id", self.id, {.max = NodeId::kTextSize, .text = true});
    field("with_ticket", self.with_ticket);
    field("keeps_work", self.keeps_work);
  }
};

// Answered by a member once every committed revocation is in force there and on its disk.
struct Query {
  static constexpr uint64_t kKind = 4;
  bool with_entries = false;

  static void fields(auto& self, auto& field) { field("with_entries", self.with_entries); }
};

// The reply to Revoke and Query.
struct Outcome {
  static constexpr uint64_t kKind = 5;
  std::optional<Error> error = {};
  std::vector<Entry> entries = {};
  std::string warning = {};

  static void fields(auto& self, auto& field) {
    field("error", self.error);
    field("entries", self.entries, {.count = kEntriesMax});
    field("warning", self.warning, {.max = kWarningBytesMax, .text = true});
  }
};

// From the leader to a member, before the revocation of a ticket that the member depends on. The reply is an
// Outcome, whose warning says why the member has not taken another ticket.
struct Replace {
  static constexpr uint64_t kKind = 6;
  std::string id;

  static void fields(auto& self, auto& field) {
    field("id", self.id, {.max = NodeId::kTextSize, .text = true});
  }
};

using Frame = std::variant<Have, SignedList, Revoke, Query, Outcome, Replace>;

}  // namespace aspen::revocation
