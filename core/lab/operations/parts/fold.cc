// A fold joins the records of the log, and saves checkpoints in the store. A checkpoint is never ahead of the
// log, and a fold that resumes from it ends with all records.
#include "core/lab/operations/part.h"
#include "core/modules/projection/folds.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kCheckpoint = "joined";

rt::Task<Result<>> join_records(rt::Cx& cx, projection::Folds& folds, uint64_t fold, Bytes& state) {
  for (;;) {
    ASPEN_CO_TRY(const std::vector<projection::Work> batch, co_await folds.next_work(cx, fold));
    if (batch.empty()) co_return Result<>();
    for (const projection::Work& work : batch) state += work.data;
    folds.answer(fold, batch.back().id, batch.back().kind == projection::WorkKind::snapshot ? state : "");
  }
}

// Folds up to the log's end, saves a checkpoint and returns the state.
rt::Task<Result<Bytes>> fold_log(rt::Cx& cx, Visit at) {
  auto& folds = module_at<projection::Folds>(at);
  ASPEN_CO_TRY(const uint64_t fold, co_await folds.open(cx, kOrdersLog, {.checkpoint = kCheckpoint}));
  Bytes state;
  rt::Region program(cx);
  program.spawn("fold program", [&](rt::Cx& task) { return join_records(task, folds, fold, state); });
  const Result<projection::FoldInfo> saved = co_await folds.checkpoint(cx, fold);
  folds.close(fold);
  co_await program.close();
  ASPEN_CO_CHECK(saved);
  co_return state;
}

rt::Task<Result<>> advance_fold(rt::Cx& cx, Visit at) {
  ASPEN_CO_CHECK(co_await fold_log(cx, at));
  co_return Result<>();
}

rt::Task<Result<Items>> audit_fold(rt::Cx& cx, Visit at) {
  // Read directly, because a fold silently ignores a checkpoint that does not match its log.
  projection::CheckpointRows rows(at.engine->system_store(), kOrdersLog, kCheckpoint);
  ASPEN_CO_TRY(const std::optional<projection::Checkpoint> saved, co_await rows.load(cx));
  ASPEN_CO_TRY(const Items records, co_await read_log(cx, at, kOrdersLog));
  if (saved && saved->header.position > records.size()) {
    co_return fail(Code::INTERNAL, "the checkpoint is at {}, but the log ends at {}", saved->header.position,
                   records.size());
  }
  ASPEN_CO_TRY(const Bytes state, co_await fold_log(cx, at));
  if (parse_items(state) != records) co_return fail(Code::INTERNAL, "the fold's state differs from its log");
  co_return Items();
}

}  // namespace

const Part kFoldPart{.name = "fold", .consume = advance_fold, .audit = audit_fold};

}  // namespace aspen::lab::operations
