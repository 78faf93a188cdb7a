// Where a bus keeps its events. A shard is a sequence of events with rising offsets from 0, and it
// remembers the highest sequence number that it has stored for each producer.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "core/modules/bus/url.h"
#include "core/rt/offload.h"

namespace aspen::eventlog {
class EventLogs;
}  // namespace aspen::eventlog

namespace aspen::bus {

struct Settings {
  std::string name;
  uint32_t shards = 0;      // of a new bus; at least 1
  uint64_t events_max = 0;  // of each shard; 0: unchanged, or no limit for a new bus
  std::string nonce;
  bool reconnects = false;  // then events_max applies only if the bus has to be created again
};

struct Layout {
  uint32_t shards = 0;  // those of an existing bus
  size_t event_bytes_max = SIZE_MAX;
  bool compares = false;  // the back end checks the events that it skips, and reports any loss
};

struct Outgoing {
  uint64_t sequence = 0;
  uint64_t ticket = 0;  // counts the handle's emits
  std::string data;
};

// Not empty, with rising sequence numbers. Shared, because a broker's thread may outlive its caller.
using Batch = std::shared_ptr<const std::vector<Outgoing>>;

struct Stored {
  uint64_t offset = 0;
  uint64_t time_ms = 0;
  std::string data;
};

struct Page {
  uint64_t id = 0;     // differs when the shard was lost and created again; 0: it has not been created
  uint64_t start = 0;  // the offset that was asked for, or a later one if retention has removed it
  uint64_t end = 0;    // the offset of the next event to be stored
  std::vector<Stored> events = {};
  bool sparse = false;  // offsets after `start` that have no event never had one
  // Of a back end that may use offsets again after it has lost events: the time of the event before the
  // offset that was asked for, or with a count of 0, of the last one. 0: there is none.
  std::optional<uint64_t> stamp = {};
};

class Backend {
 public:
  virtual ~Backend() = default;

  // Creates the bus if it does not exist.
  virtual rt::Task<Result<Layout>> open(rt::Cx& cx, Settings settings) = 0;
  // Stores the events that the shard does not have yet, and returns their number.
  // Requires: one call per shard at a time; after an error, the next call has the same batch.
  virtual rt::Task<Result<uint64_t>> append(rt::Cx& cx, uint32_t shard, Batch batch) = 0;
  // Up to `count` events, ending with the one that reaches kPageBytes. With 0, only `id`, `end` and `stamp`
  // are valid.
  virtual rt::Task<Result<Page>> read(rt::Cx& cx, uint32_t shard, uint64_t offset, size_t count) = 0;
  // Waits briefly. True if an event may have been stored since it last was true, and the first time. It
  // occupies the back end, so use one for this alone.
  virtual rt::Task<Result<bool>> await_change(rt::Cx& /*cx*/) {
    co_return fail(Code::UNSUPPORTED, "this back end reports no changes");
  }
  // Afterwards the destructor does not block.
  virtual rt::Task<Result<>> close(rt::Cx& /*cx*/) { co_return Result<>(); }
};

struct MemoryBus;
using MemoryBuses = std::map<std::string, std::shared_ptr<MemoryBus>>;

std::unique_ptr<Backend> make_memory_backend(MemoryBuses& buses);
// With `refuses_changes`, a duplicate that differs from its original fails this and all later appends.
std::unique_ptr<Backend> make_log_backend(eventlog::EventLogs& logs, bool refuses_changes);
// Redis or NATS. All calls of the client library run on `lane`.
std::unique_ptr<Backend> make_broker_backend(const Url& url, std::unique_ptr<rt::Lane> lane);

}  // namespace aspen::bus
