// Outside storage (outside.h) in a directory. Only members may write and delete, and only their own objects.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"

namespace aspen::blob {

// Answers the requests of `service` until it is closed.
rt::Task<Result<>> serve_directory(rt::Cx& cx, Parts& parts, rt::Lane& lane, uint64_t service,
                                   std::shared_ptr<journal::Directory> directory);

}  // namespace aspen::blob
