// Reads a range of the system keyspace and follows its changes, so that an unchanged range costs no reads.
//
//   Mirror hooks(store, Span::prefix(Area::job_hook, {}), {.local = true});
//   region.spawn("hooks", [&](rt::Cx& task) { return hooks.run(task); });
//   for (const auto& [key, row] : hooks.rows()) ...
//
// Errors: those of SystemStore.
// Thread safety: none; the engine thread.
#pragma once

#include <functional>
#include <map>

#include "core/module/system_store.h"

namespace aspen::module {

struct Span {
  Bytes start;
  Bytes end;

  static Span key(Area area, BytesView rest);
  static Span prefix(Area area, BytesView rest);
  // The rows of the names that a permission's prefix covers.
  static Span names(Area area, BytesView prefix);
};

// All rows of `span` at one revision. `local`: as SystemStore::range_local.
rt::Task<Result<kv::RangeReply>> read_span(rt::Cx& cx, SystemStore& store, Span span, bool local = false);
// Waits until `span` has changed after `revision`. For callers that then read it again and keep no copy.
rt::Task<Result<>> await_change(rt::Cx& cx, SystemStore& store, Span span, uint64_t revision);

struct MirrorOptions {
  // run() reads any replica, and polls it while no member serves watches, as without a quorum.
  bool local = false;
  // Gets each change: the key without its area, and the row, or null if it was erased. With it, rows() has
  // no values.
  std::function<void(const Bytes& rest, const kv::Record* row)> on_row = {};
  // Runs after the rows of a read or a revision have been applied.
  std::function<void()> on_revision = {};
};

// Invariants: rows() is the range as it was at revision(), which never decreases.
class Mirror {
 public:
  Mirror(SystemStore& store, Span span, MirrorOptions options)
      : store_(store), span_(std::move(span)), options_(std::move(options)) {}

  // Reads and follows the range until cancelled. After an error it reads again, within a second.
  rt::Task<Result<>> run(rt::Cx& cx);
  // Reads the range and applies what the watch has not. May be called during run().
  rt::Task<Result<>> refresh(rt::Cx& cx, bool local = false);
  // Applies changes until the first error, such as COMPACTED. Requires: a refresh() has succeeded.
  rt::Task<Result<>> follow(rt::Cx& cx);

  const std::map<Bytes, kv::Record>& rows() const { return rows_; }
  // Of the last read or change; 0 before the first read.
  uint64_t revision() const { return revision_; }

 private:
  void apply(const Bytes& key, const kv::Record* row);

  SystemStore& store_;
  const Span span_;
  const MirrorOptions options_;
  uint64_t revision_ = 0;
  std::map<Bytes, kv::Record> rows_;
};

}  // namespace aspen::module
