// The ticket on whose behalf stored work runs, and the rows by which the state machine knows that.
//
//   Area::author      the key of the work's own row   AuthorRow
//   Area::revocation  a ticket's id                   empty; the ticket is revoked
//
// An author has a row of its own because clients of earlier releases decode the work's. Neither key names the
// network, so stopped work stays stopped after a restore.
#pragma once

#include "core/base/limits.h"
#include "core/module/area.h"
#include "core/module/codec.h"

namespace aspen::module {

struct Author {
  // Before kv::kClusterVersionDescendants, limits::kGrantChainMax.
  static constexpr size_t kTicketsMax = crypto::Heritage::kTicketsMax + limits::kGrantChainMax;

  // The ids whose revocation ends it: of the ticket and of those that it was made from. Those of a job's
  // submitter come before those of the job's own ticket.
  std::vector<std::string> tickets;

  // Appends the ids that it lacks, as far as they fit.
  void add(const Author& other) {
    for (const std::string& id : other.tickets) {
      if (tickets.size() < kTicketsMax && std::ranges::count(tickets, id) == 0) tickets.push_back(id);
    }
  }
  bool operator==(const Author&) const = default;
  static void fields(auto& self, auto& field) {
    field("tickets", self.tickets, {.max = NodeId::kTextSize, .count = kTicketsMax, .text = true});
  }
};

struct AuthorRow : Author {
  static constexpr uint64_t kKind = 1;
};

inline Bytes author_key(BytesView row) {
  return system_key(Area::author, row);
}

inline Bytes revoked_key(std::string_view ticket_id) {
  return system_key(Area::revocation, ticket_id);
}

// Whether `row` has an author who is revoked. `get(key)` returns Result<std::optional<Bytes>>.
template <typename Get>
Result<bool> has_revoked_author(BytesView row, Get get) {
  ASPEN_TRY(const std::optional<Bytes> stored, get(author_key(row)));
  if (!stored) return false;
  ASPEN_TRY(const AuthorRow author, codec::decode<AuthorRow>(*stored, "author"));
  for (const std::string& id : author.tickets) {
    ASPEN_TRY(const std::optional<Bytes> revoked, get(revoked_key(id)));
    if (revoked) return true;
  }
  return false;
}

}  // namespace aspen::module
