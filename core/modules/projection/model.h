// A reducer whose state is a Table in the engine. Long scans yield to other tasks and work on a copy.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/projection/fold.h"
#include "core/modules/projection/table.h"

namespace aspen::projection {

class Model final : public Reducer {
 public:
  // Collects the outcome of the events that carry its `request`: the first error, or else the last change.
  class Receipt {
   public:
    Receipt(std::shared_ptr<Model> model, rt::Env& env);
    ~Receipt() { model_->receipts_.erase(request); }
    Receipt(const Receipt&) = delete;
    Receipt& operator=(const Receipt&) = delete;

    const std::string request;
    Result<RowChange> outcome;

   private:
    std::shared_ptr<Model> model_;
  };

  explicit Model(ModelKind kind) : kind_(kind), table_(kind) {}

  rt::Task<Result<>> restore(rt::Cx& cx, Bytes state) override;
  rt::Task<Result<Progress>> apply(rt::Cx& cx, std::span<const eventlog::Record> records) override;
  // Also the export: JSON Lines in the order of creation.
  rt::Task<Result<Bytes>> snapshot(rt::Cx& cx) override;

  ModelKind kind() const { return kind_; }
  // The items that match now. `watch`, if any, gets every later change for as long as it lives.
  rt::Task<Result<std::vector<RowPtr>>> select(rt::Cx& cx, Query query,
                                               std::weak_ptr<PendingChanges> watch = {});
  // Errors name the line. `text` must outlive the task.
  rt::Task<Result<std::vector<Event>>> parse_lines(rt::Cx& cx, BytesView text) const;

 private:
  const ModelKind kind_;
  Table table_;
  std::map<std::string, Receipt*> receipts_;
  std::vector<std::weak_ptr<PendingChanges>> watches_;
};

}  // namespace aspen::projection
