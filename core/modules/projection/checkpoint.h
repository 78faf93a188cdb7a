// A fold's saved state, in the system keyspace under the name of its log, so that the log's permissions
// apply.
//
//   LOG \0 NAME \0                      the header
//   LOG \0 NAME \0 GENERATION INDEX     a chunk of the state
//
// A writer stores the chunks of a new, random generation and then replaces the header. Each of its writes
// requires the header that it started from, so of concurrent writers one wins and a reader never sees a mix.
// The winner then erases all other generations, including those of writers that crashed.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/codec.h"
#include "core/module/system_store.h"
#include "core/modules/projection/limits.h"

namespace aspen::projection {

struct CheckpointHeader {
  static constexpr uint64_t kKind = 1;
  uint64_t log_id = 0;
  uint64_t position = 0;
  WallNs time = 0;  // of the record before `position`
  uint64_t generation = 0;
  uint64_t size = 0;

  static void fields(auto& self, auto& field) {
    field("log_id", self.log_id);
    field("position", self.position, {.min = 1});
    field("time", self.time);
    field("generation", self.generation);
    field("size", self.size, {.max = kStateBytesMax});
  }
};

struct Checkpoint {
  CheckpointHeader header;
  Bytes state;
};

class CheckpointRows {
 public:
  CheckpointRows(module::SystemStore& store, const std::string& log, const std::string& name);

  // Errors: CORRUPT.
  rt::Task<Result<std::optional<Checkpoint>>> load(rt::Cx& cx);
  // Keeps a stored checkpoint of the same log that is at least as recent, unless its generation is
  // `distrusted`. `state` must outlive the task.
  rt::Task<Result<>> save(rt::Cx& cx, CheckpointHeader header, BytesView state, uint64_t distrusted);
  // Succeeds also if there is none.
  rt::Task<Result<>> erase(rt::Cx& cx);

 private:
  rt::Task<Result<std::optional<Checkpoint>>> load_once(rt::Cx& cx);
  Bytes chunks(uint64_t generation) const;
  Bytes chunk(uint64_t generation, size_t offset) const;
  // False if the header is no longer that of `revision`.
  rt::Task<Result<bool>> write(rt::Cx& cx, uint64_t revision, kv::Op op);
  rt::Task<Result<>> erase_rows(rt::Cx& cx, uint64_t revision, Bytes start, Bytes end);

  module::SystemStore& store_;
  const Bytes key_;
};

}  // namespace aspen::projection
