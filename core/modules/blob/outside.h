// Blobs whose bytes stay in outside storage. A store is an RPC service, so a program in any language can
// provide one: its method `read` takes {"path", "offset", "length"} and returns those bytes, or fewer at the
// end. Whatever it returns is verified like a member's copy. With `write`, `stat` and `delete`, it can also
// take the cluster's own objects (objects.h).
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"

namespace aspen::blob {

// Of the paths of the cluster's own objects.
inline constexpr std::string_view kObjectPrefix = "aspen-blob-";
// Such an object is stored in parts of so many chunks, because each is the body of one call.
inline constexpr size_t kPartChunks = 3;
inline bool is_object(std::string_view location) {
  return location.substr(location.find(':') + 1).starts_with(kObjectPrefix);
}

// The STORE of "STORE:PATH". Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<std::string> store_of(const std::string& location);
rt::Task<Result<Bytes>> read_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location, uint64_t offset,
                                     size_t length);
rt::Task<Result<>> write_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location, BytesView bytes);
// The size, unless it is missing.
rt::Task<Result<std::optional<uint64_t>>> stat_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location);
rt::Task<Result<>> delete_outside(rt::Cx& cx, rpc::Rpc& rpc, std::string location);
// Reads all of it.
rt::Task<Result<Layout>> index_outside(rt::Cx& cx, Parts& parts, std::string location);

}  // namespace aspen::blob
