// Large immutable objects, addressed by their BLAKE3 digest in hex and stored on the members' disks.
//
// A blob is kept while it has a pin. Every put adds one; a pin with the same name is shared, and lasts as
// long as the longest of its times to live. A ticket's blob-write prefix limits the names of its pins, and
// its blob-read prefix limits it to blobs with such a pin.
//
// Every call works on every kind of node and is safe to repeat. All may fail with INVALID_ARGUMENT,
// PERMISSION_DENIED and, if they name a digest, NOT_FOUND.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/blob/limits.h"
#include "core/modules/blob/types.h"

namespace aspen::channel {
class Channels;
}
namespace aspen::kv {
struct Quota;
}
namespace aspen::mesh {
class Mesh;
}
namespace aspen::rpc {
class Rpc;
}

namespace aspen::fitness {
class Fitness;
}

namespace aspen::blob {

// As node::Replica::quotas_over. Called only on a member.
using QuotasOver = std::function<std::vector<kv::Quota>(BytesView name)>;

class Blobs : public module::Module {
 public:
  // `chunk_bytes` is 0 except in simulations.
  static std::unique_ptr<Blobs> make(const module::Context& context, mesh::Mesh& mesh,
                                     channel::Channels& channels, rpc::Rpc& rpc, fitness::Fitness& fitness,
                                     size_t chunk_bytes, QuotasOver quotas_over);

  // Completes when a majority of the replicas is synced, or with a code all shards. Errors: LIMIT_EXCEEDED;
  // QUOTA_EXCEEDED when the members are full; UNAVAILABLE; IO.
  virtual rt::Task<Result<Info>> put(rt::Cx& cx, Bytes data, PutOptions options) = 0;
  // Verified bytes from `offset`; fewer than `length` only at the end. A `length` of 0 means all the rest.
  // Errors: LIMIT_EXCEEDED above kCallBytesMax; CORRUPT when every copy of a chunk is damaged; UNAVAILABLE.
  virtual rt::Task<Result<Bytes>> get(rt::Cx& cx, std::string digest, uint64_t offset, uint64_t length) = 0;

  // A put in parts. After an error the writer only repeats it. Closing an unfinished writer stores nothing.
  virtual rt::Task<Result<uint64_t>> create(rt::Cx& cx, PutOptions options) = 0;
  virtual module::Ordered<> write(uint64_t writer, Bytes data) = 0;
  virtual module::Ordered<Info> finish(uint64_t writer) = 0;
  virtual void close_writer(uint64_t writer) = 0;

  // A reader fetches ahead of sequential reads. read() is like get(), and may be repeated after an error.
  virtual rt::Task<Result<uint64_t>> open(rt::Cx& cx, std::string digest) = 0;
  virtual rt::Task<Result<Info>> describe(rt::Cx& cx, uint64_t reader) = 0;
  virtual rt::Task<Result<Bytes>> read(rt::Cx& cx, uint64_t reader, uint64_t offset, uint64_t length) = 0;
  virtual void close_reader(uint64_t reader) = 0;

  virtual rt::Task<Result<Info>> stat(rt::Cx& cx, std::string digest) = 0;
  // A page of the blobs that the node may read, by digest, after `after`. An empty page is the end.
  virtual rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) = 0;
  // An empty `name` is the default pin. Errors: LIMIT_EXCEEDED (kPinsMax).
  virtual rt::Task<Result<Info>> pin(rt::Cx& cx, std::string digest, std::string name, DurationNs ttl) = 0;
  // Succeeds also if the blob has no such pin.
  virtual rt::Task<Result<Info>> unpin(rt::Cx& cx, std::string digest, std::string name) = 0;
  // Changes a blob to an erasure code or to full copies, and completes when the new form is synced. It stays
  // readable throughout. Errors: QUOTA_EXCEEDED, after which it keeps its form; UNAVAILABLE; UNSUPPORTED.
  virtual rt::Task<Result<Info>> convert(rt::Cx& cx, std::string digest, ConvertOptions options) = 0;
  // Deletes the blobs that have had no pin for `grace`. Members do so by themselves after a day.
  virtual rt::Task<Result<Collected>> collect(rt::Cx& cx, DurationNs grace) = 0;
  // Waits until pinned blobs nearly fill this member, and returns how much should lose its pins.
  virtual rt::Task<Result<Shortage>> await_shortage(rt::Cx& cx) = 0;

  // Adds a blob whose bytes stay in outside storage. `location` is "STORE:PATH", where STORE is an RPC
  // service with the method `read` (docs/guides/blobs.md).
  virtual rt::Task<Result<Info>> link(rt::Cx& cx, std::string location, PutOptions options) = 0;
  // Provides such a service for the files under `directory`.
  virtual rt::Task<Result<uint64_t>> serve_files(rt::Cx& cx, std::string store, std::string directory) = 0;
  virtual void close_files(uint64_t files) = 0;

  virtual rt::Task<Result<>> configure(rt::Cx& cx, Settings settings) = 0;
};

}  // namespace aspen::blob
