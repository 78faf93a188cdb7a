// Folds: state that a node derives from an event log, with a program's function or with one of the two models
// (docs/guides/event-logs.md). Each open fold is local to its node; nodes share only the log and the
// checkpoints. capi/api/fold.toml describes the operations.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/projection/model.h"
#include "core/modules/projection/program.h"
#include "core/modules/projection/stopped_folds.h"

namespace aspen::projection {

class Folds final : public module::Module {
 public:
  Folds(const module::Context& context, eventlog::EventLogs& logs, mesh::Mesh& mesh)
      : context_(context), logs_(logs), mesh_(mesh) {}

  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;

  // Any fold.
  rt::Task<Result<FoldInfo>> wait(rt::Cx& cx, uint64_t fold, uint64_t position, bool local,
                                  uint64_t log_id = 0);
  rt::Task<Result<FoldInfo>> info(rt::Cx& cx, uint64_t fold);
  rt::Task<Result<FoldInfo>> checkpoint(rt::Cx& cx, uint64_t fold);
  rt::Task<Result<>> erase_checkpoint(rt::Cx& cx, std::string log, std::string name);
  void close(uint64_t fold);
  void close_watch(uint64_t watch);

  // A program's fold.
  rt::Task<Result<uint64_t>> open(rt::Cx& cx, std::string log, FoldOptions options);
  rt::Task<Result<std::vector<Work>>> next_work(rt::Cx& cx, uint64_t fold);
  void answer(uint64_t fold, uint64_t work, Bytes data);
  void fail(uint64_t fold, uint64_t work, std::string message);
  rt::Task<Result<uint64_t>> watch_state(rt::Cx& cx, uint64_t fold, uint64_t position, bool local,
                                         uint64_t log_id = 0);
  rt::Task<Result<std::vector<State>>> next_state(rt::Cx& cx, uint64_t watch);

  // A model.
  rt::Task<Result<uint64_t>> open_model(rt::Cx& cx, ModelKind kind, std::string log);
  module::Ordered<Item> write(uint64_t fold, Action action, std::string id, WriteOptions options);
  rt::Task<Result<std::vector<Item>>> query(rt::Cx& cx, uint64_t fold, Query query);
  rt::Task<Result<Count>> count(rt::Cx& cx, uint64_t fold, Query query);
  rt::Task<Result<uint64_t>> watch_items(rt::Cx& cx, uint64_t fold, Query query);
  rt::Task<Result<std::vector<Item>>> initial_items(rt::Cx& cx, uint64_t watch);
  rt::Task<Result<std::vector<Item>>> next_items(rt::Cx& cx, uint64_t watch);
  rt::Task<Result<Bytes>> export_items(rt::Cx& cx, uint64_t fold);
  rt::Task<Result<Count>> import_items(rt::Cx& cx, uint64_t fold, Bytes lines);

 private:
  // One of the two reducers is set.
  struct Open {
    std::shared_ptr<Fold> fold = {};
    std::shared_ptr<Program> program = {};
    std::shared_ptr<Model> model = {};
  };
  struct Watch {
    std::shared_ptr<Fold> fold;
    bool closed = false;
    std::shared_ptr<const Fold::Snapshot> delivered = {};  // of a program's fold
    std::vector<RowPtr> initial = {};                      // this and the next: of a model
    std::shared_ptr<PendingChanges> changes = {};
  };

  Result<Open> find(uint64_t fold) const;
  Result<Open> find_model(uint64_t fold) const;
  std::shared_ptr<Watch> find_watch(uint64_t watch) const;
  rt::Task<Result<uint64_t>> add(rt::Cx& cx, std::string log, FoldOptions options, Open open);
  Result<uint64_t> add_watch(std::shared_ptr<Watch> watch);
  rt::Task<Result<std::vector<RowPtr>>> select(rt::Cx& cx, uint64_t fold, Query query,
                                               std::weak_ptr<PendingChanges> watch);

  const module::Context context_;
  eventlog::EventLogs& logs_;
  mesh::Mesh& mesh_;
  std::set<uint64_t> offered_;  // the folds that have a stopped_offer()
  std::map<uint64_t, Open> folds_;
  std::map<uint64_t, std::shared_ptr<Watch>> watches_;
  uint64_t last_id_ = 0;
  uint64_t queries_ = 0;
};

}  // namespace aspen::projection
