// Reads jobs, their rows and their results, for lists, purges, replays and diagnoses.
//
// Thread safety: none; the engine thread.
#pragma once

#include <functional>

#include "core/crypto/store_name.h"
#include "core/module/module.h"
#include "core/module/system_store.h"
#include "core/modules/jobs/board/rows.h"

namespace aspen::blob {
class Blobs;
}

namespace aspen::jobs {

// The name under which a kind's large results are pinned. Blobs are common to all stores.
inline std::string result_pin(const module::Context& context, const std::string& kind) {
  return crypto::name_in_store(context.named != nullptr ? context.named->name : "", kind);
}
// That, and the one that workers of cluster version 4 use in a named store.
inline std::vector<std::string> result_pins(const module::Context& context, const std::string& kind) {
  if (context.named == nullptr) return {kind};
  return {result_pin(context, kind), kind + "@store-" + std::to_string(context.named->id)};
}

struct JobScan {
  std::string kind;
  uint64_t after = 0;    // the id at which the scan starts, without that job; 0: the first or last one
  bool reverse = false;  // from the newest to the oldest
};

// Calls `visit` for each job until it returns false. Pages may be of different revisions.
rt::Task<Result<>> scan_jobs(rt::Cx& cx, module::SystemStore& store, JobScan scan,
                             std::function<bool(const coord::board::JobRow&)> visit);

// Calls `visit` for each row under `prefix`, with the rest of its key, which is at least `from`.
rt::Task<Result<>> scan_rows(rt::Cx& cx, module::SystemStore& store, Bytes prefix,
                             std::function<Result<>(Bytes, BytesView)> visit, Bytes from = {});

// What a workflow waits for, as of its last write.
rt::Task<Result<std::vector<coord::board::Wait>>> read_waits(rt::Cx& cx, module::SystemStore& store,
                                                             std::string kind, coord::board::JobRow job);
// `blob` is that of the child's Mail. Errors: NOT_FOUND, LIMIT_EXCEEDED.
rt::Task<Result<Bytes>> read_child_result(rt::Cx& cx, const module::Context& context, blob::Blobs& blobs,
                                          std::string child, std::string blob);

rt::Task<Result<Bytes>> read_result_blob(rt::Cx& cx, const module::Context& context, blob::Blobs& blobs,
                                         coord::board::JobRef job, std::string digest);

// Errors: INVALID_ARGUMENT.
Result<coord::board::Status> parse_status(std::string_view name);

}  // namespace aspen::jobs
