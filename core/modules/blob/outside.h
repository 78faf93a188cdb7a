// Blobs whose bytes stay in outside storage. A store is an RPC service, so a program in any language can
// provide one: its method `read` takes {"path", "offset", "length"} and returns those bytes, or fewer at the
// end. Whatever it returns is verified like a member's copy.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"

namespace aspen::blob {

// The STORE of "STORE:PATH". Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<std::string> store_of(const std::string& location);
rt::Task<Result<Bytes>> read_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location, uint64_t offset,
                                     size_t length);
// Reads all of it.
rt::Task<Result<Layout>> index_outside(rt::Cx& cx, Parts& parts, std::string location);
// Answers the requests of `service` from the files under `directory`, until the service is closed.
rt::Task<Result<>> serve_directory(rt::Cx& cx, rpc::Rpc& rpc, rt::Lane& lane, uint64_t service,
                                   std::shared_ptr<journal::Directory> directory);

}  // namespace aspen::blob
