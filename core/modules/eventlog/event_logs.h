// Named, append-only logs of records, each replicated by a Raft group of its own.
//
// The first append creates a log with the default options. Every call works
// on every kind of node, is linearizable, and retries until the task's deadline. A retried append is stored
// once. All calls may fail with INVALID_ARGUMENT, PERMISSION_DENIED, and UNSUPPORTED while a member is too
// old.
//
// A log that is deleted and created again has another id. A call with a `log_id` other than 0 fails with
// NOT_FOUND unless the name still belongs to that log.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/eventlog/limits.h"
#include "core/modules/eventlog/types.h"

namespace aspen::eventlog {

class EventLogs : public module::Module {
 public:
  // Creates the log, or changes the options that are not 0. Errors: LIMIT_EXCEEDED; INVALID_ARGUMENT for a
  // change of durability.
  virtual rt::Task<Result<Info>> configure(rt::Cx& cx, std::string name, LogOptions options) = 0;
  // Errors: NOT_FOUND.
  virtual rt::Task<Result<Info>> info(rt::Cx& cx, std::string name) = 0;
  // A page of the logs that the node may read, by name, after `after`. An empty page is the end.
  virtual rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) = 0;
  // Deletes the log with its records, cursors and producers. Errors: NOT_FOUND.
  virtual rt::Task<Result<>> erase(rt::Cx& cx, std::string name) = 0;
  // Removes the records below `before`, as retention would. Errors: NOT_FOUND.
  virtual rt::Task<Result<Info>> trim(rt::Cx& cx, std::string name, uint64_t before, uint64_t log_id = 0) = 0;

  // Appends all records or none, at consecutive offsets. A node's appends to one log keep their order.
  // Errors: FENCED if the log does not end at the expected offset (Error::revision is its end);
  // LIMIT_EXCEEDED; OVERLOADED (full disk, or kPendingBytesMax).
  virtual module::Ordered<Appended> append(const std::string& name, std::vector<Bytes> records,
                                           AppendOptions options) = 0;
  virtual rt::Task<Result<Producer>> producer(rt::Cx& cx, std::string name, std::string producer) = 0;

  // One batch. Empty at the end of the log, or if the log does not exist, unless `follow` makes it wait.
  // Errors: COMPACTED if retention has removed the offset (Error::revision is the oldest one kept); CORRUPT
  // if no reachable replica has an undamaged copy.
  virtual rt::Task<Result<std::vector<Record>>> read(rt::Cx& cx, std::string name, ReadOptions options) = 0;
  // A reader's start is fixed when this returns. Without `follow` it ends where the log ended then.
  virtual rt::Task<Result<uint64_t>> open_reader(rt::Cx& cx, std::string name, ReadOptions options) = 0;
  // Waits for a batch; empty at the end or once closed. Cancelling loses nothing. Errors: those of read();
  // NOT_FOUND if the log was deleted.
  virtual rt::Task<Result<std::vector<Record>>> next_records(rt::Cx& cx, uint64_t reader) = 0;
  virtual void close_reader(uint64_t reader) = 0;

  // Saves a consumer's position, as durably as the log's records. Needs only the permission to read.
  // Without a `log_id`, an offset above 0 belongs to the log in which this node last began to read at the
  // cursor. Errors: NOT_FOUND; INVALID_ARGUMENT beyond the end of the log; LIMIT_EXCEEDED.
  virtual rt::Task<Result<>> save_cursor(rt::Cx& cx, std::string name, std::string cursor, uint64_t offset,
                                         uint64_t log_id = 0) = 0;
  // All cursors of the log, by name.
  virtual rt::Task<Result<std::vector<Cursor>>> cursors(rt::Cx& cx, std::string name) = 0;
  // Succeeds also if there is none.
  virtual rt::Task<Result<>> erase_cursor(rt::Cx& cx, std::string name, std::string cursor) = 0;
};

}  // namespace aspen::eventlog
