// Work that a ticket has left in the cluster and that goes on without its node, such as a schedule.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/author.h"
#include "core/module/module.h"

namespace aspen::module {

// A role (roles.h) of every node.
class Authors {
 public:
  virtual ~Authors() = default;
  virtual Author author_of(const crypto::Membership& ticket) const = 0;
  // As far as this node knows. Cheap.
  virtual bool is_revoked(const Author& author) const = 0;
  // Rises with each revocation that this node learns of.
  virtual size_t revocation_count() const = 0;
};

struct Belonging {
  std::string kind;  // "schedule"
  std::string name;
  std::string fate;  // what revocation does to it: "stopped", "kept"
};

// A role of any number of modules.
class Belongings {
 public:
  virtual ~Belongings() = default;
  // In the whole network, by this node's ticket, which has `admin`. At most `count_max`.
  virtual rt::Task<Result<std::vector<Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) = 0;
};

}  // namespace aspen::module
