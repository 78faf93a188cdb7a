// Work in named stores on behalf of an operator. It goes to all of them at once, so that a store without a
// quorum hides no other.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/belongings.h"
#include "core/modules/stores/stores.h"

namespace aspen::stores {

using Visit = std::function<rt::Task<Result<>>(rt::Cx&, const std::string& name, const node::StoreClient&)>;

// Runs `visit` as an operation of the store, so that the store's modules outlive it. Errors: those of
// Stores::open; the visit's.
rt::Task<Result<>> visit_store(rt::Cx& cx, Stores& stores, std::string name, Visit visit);
// Returns the stores that failed, that did not answer within 3 s, or whose visit took longer than `patience`.
// A store that has been deleted meanwhile is left out.
rt::Task<std::map<std::string, Error>> visit_stores(rt::Cx& cx, Stores& stores,
                                                    std::vector<std::string> names, DurationNs patience,
                                                    Visit visit);

// As module::Belongings::made_by. A store that cannot tell is an entry of the kind "store".
rt::Task<Result<std::vector<module::Belonging>>> belongings_in_stores(rt::Cx& cx, Stores& stores,
                                                                      std::string ticket_id,
                                                                      size_t count_max);

}  // namespace aspen::stores
