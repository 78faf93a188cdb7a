// Lets a module record who wrote its rows, where the writer must be unable to forge or omit that.
//
// Thread safety: none; the engine thread.
#pragma once

#include <functional>

#include "core/crypto/grant.h"
#include "core/kv/transaction.h"

namespace aspen::module {

// A role (roles.h) of every node.
class Attributor {
 public:
  // Reads a system key in the leader's applied state.
  using Rows = std::function<Result<kv::GetReply>(const Bytes& key)>;

  virtual ~Attributor() = default;
  // On the leader, for each authorized write to the system keyspace. It may change values and append to
  // `transaction.then`, and says whether it did. An error refuses the write.
  virtual Result<bool> attribute(const crypto::Membership& writer, const Rows& rows,
                                 kv::Transaction& transaction) const = 0;
};

}  // namespace aspen::module
