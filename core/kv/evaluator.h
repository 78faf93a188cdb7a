// Carries out a transaction (transaction.h) on one revision.
//
// Requires: the transaction is valid. When run() fails and revision.refused(), the reply is that error.
// Thread safety: none.
#pragma once

#include <functional>

#include "core/kv/reply.h"
#include "core/kv/revision.h"
#include "core/kv/transaction.h"

namespace aspen::kv {

class Evaluator {
 public:
  using RunStep = std::function<Result<Bytes>(const Op&)>;
  // Of what happened before `compacted` nothing is known.
  Evaluator(Revision& revision, uint64_t compacted, uint32_t cluster_version, RunStep run_step)
      : revision_(revision),
        compacted_(compacted),
        cluster_version_(cluster_version),
        run_step_(std::move(run_step)) {}

  Result<WriteReply> run(const Transaction& transaction);

 private:
  // The compare that does not hold, and what it saw.
  struct Failed {
    uint32_t compare;
    std::optional<KeyRecord> current;
  };

  Result<std::optional<Failed>> compare_all(const std::vector<Compare>& compares);
  Result<bool> holds(const Compare& compare, std::optional<KeyRecord>& current);
  Result<bool> range_holds(const Compare& compare, std::optional<KeyRecord>& current);
  Result<bool> unchanged(const Compare& compare);
  // From the changes since its revision. Nothing if they are too many.
  Result<std::optional<bool>> range_changed_lately(const Compare& compare);
  Result<> check_kept(uint64_t revision);

  Result<std::vector<OpResult>> run_all(const std::vector<Op>& ops);
  Result<OpResult> run_one(const Op& op);
  Result<OpResult> put(const Op& op);
  Result<OpResult> attach(const Op& op);
  Result<OpResult> erase(const Op& op);
  Result<OpResult> erase_range(const Op& op);
  Result<OpResult> get(const Op& op);
  Result<OpResult> range(const Op& op);
  Result<OpResult> changes(const Op& op);
  Result<OpResult> nested(const Op& op);
  Result<OpResult> step(const Op& op);

  // Makes room in the reply.
  Result<> spend(size_t bytes);
  Result<> spend(BytesView key, const Record& record);
  // So many more rows were looked at.
  Result<> look(size_t rows = 1);
  Result<> look_at(const RecordView& record);
  // A range passes over what was erased in it before, which takes as long.
  Result<> look_over(BytesView start, BytesView end);
  // Values of so many bytes become history.
  Result<> replace(size_t bytes);

  Revision& revision_;
  const uint64_t compacted_;
  const uint32_t cluster_version_;
  const RunStep run_step_;
  size_t reply_bytes_ = 0;
  size_t rows_ = 0;
  size_t changes_rows_ = 0;  // that changes have looked at
  size_t late_changes_ = 0;  // that range_changed_lately() has looked at
  size_t replaced_bytes_ = 0;
};

}  // namespace aspen::kv
