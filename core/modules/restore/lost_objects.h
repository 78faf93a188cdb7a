// The last step of a cluster's restore. A store or log begins on one member, and is gone if that member is
// lost before others have copies. No client has written to it yet, so it is deleted and restored again.
#pragma once

#include "core/modules/restore/transfer.h"

namespace aspen::restore {

// Can be repeated after any failure. Errors: UNAVAILABLE if an object does not answer, and fewer members than
// expected do; those of ObjectRestore.
rt::Task<Result<>> restore_lost_objects(rt::Cx& cx, const module::Context& context, module::Host& node,
                                        const Source& source);

}  // namespace aspen::restore
