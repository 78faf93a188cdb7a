// The results of revoking.
#pragma once

#include "core/base/node_id.h"

namespace aspen::revocation {

struct Entry {
  std::string id;  // of a ticket or a node
  NodeId by;
  uint64_t time_unix_ms = 0;

  static void fields(auto& self, auto& field) {
    field("id", self.id, {.max = NodeId::kTextSize, .text = true});
    field("by", self.by);
    field("time_unix_ms", self.time_unix_ms, {.max = INT64_MAX});
  }
};

struct RevokedMember {
  std::vector<std::string> revoked;  // the node's id, and its ticket's if that was revoked too
  std::string warning;               // otherwise, why not and what to do
};

}  // namespace aspen::revocation
