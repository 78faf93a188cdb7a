// A reducer whose state is in the program. It offers one batch of work at a time and waits for the answer.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/projection/fold.h"

namespace aspen::projection {

class Program final : public Reducer {
 public:
  rt::Task<Result<>> restore(rt::Cx& cx, Bytes state) override;
  rt::Task<Result<Progress>> apply(rt::Cx& cx, std::span<const eventlog::Record> records) override;
  rt::Task<Result<Bytes>> snapshot(rt::Cx& cx) override;

  // Empty once it is closed.
  rt::Task<Result<std::vector<Work>>> next(rt::Cx& cx);
  // The batch ends with the answer to its last item, or with the first failure.
  void answer(uint64_t work, Bytes data);
  void fail(uint64_t work, std::string message);
  void close();

 private:
  struct Answer {
    Progress progress;
    Bytes data = {};
  };

  rt::Task<Result<Answer>> ask(rt::Cx& cx, std::vector<Work> batch);
  rt::Task<Result<Bytes>> ask_one(rt::Cx& cx, Work work);

  std::vector<Work> offered_;
  uint64_t first_id_ = 1;  // of the current batch
  uint64_t last_id_ = 0;
  std::optional<Answer> answer_;
  bool closed_ = false;
  rt::Notify changed_;
};

}  // namespace aspen::projection
