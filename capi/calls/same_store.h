// Refuses what belongs to one store in a call on another, and names both.
//
// Lease ids, fencing tokens and job numbers lie in their store's range of revisions. One of a store that this
// node has not used passes here; the store then finds that it has no such lease, lock or job.
#pragma once

#include "capi/op.h"

namespace aspen::jobs {
struct SubmitOptions;
}

namespace aspen::capi {

// Errors of all: INVALID_ARGUMENT.

// `what`, such as "the branch", is of the store `its`.
Result<> check_store(const NodeHandle& store, std::string_view what, const NodeHandle& its);
// A `number` of 0 is none.
Result<> check_store(const NodeHandle& store, std::string_view what, uint64_t number);
Result<> check_store(const NodeHandle& store, const kv::Transaction& transaction);
Result<> check_store(const NodeHandle& store, const jobs::SubmitOptions& options);
// Of any other argument of a module's operation.
template <typename Other>
Result<> check_store(const NodeHandle& /*store*/, const Other& /*argument*/) {
  return {};
}

}  // namespace aspen::capi
