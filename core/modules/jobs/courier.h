// Sends one node's operations on one job kind, one step at a time. That keeps their order, and those that
// arrive meanwhile share the next step. A worker's operations are sent until they are answered.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/modules/coord/client.h"
#include "core/modules/jobs/types.h"
#include "core/modules/queue/pacer.h"

namespace aspen::jobs {

struct Call {
  board::Operation operation;  // may be changed until it is sent
  bool sent = false;
  bool abandoned = false;
  bool alone = false;  // a quota has refused its step, perhaps for another operation
  std::optional<board::Outcome> outcome;
  rt::Notify answered;
  std::function<void(const board::Outcome&)> then;

  // A refusal becomes an error.
  rt::Task<Result<board::Outcome>> wait(rt::Cx& cx);
  // Its caller has given up: it is not sent any more.
  void abandon();
};
using CallPtr = std::shared_ptr<Call>;

class Courier {
 public:
  Courier(coord::Client& client, std::string kind) : client_(client), kind_(std::move(kind)) {}

  // For a worker, which bounds its own calls.
  CallPtr send(board::Operation operation);
  // For a program. Errors: OVERLOADED.
  module::Ordered<board::Outcome> submit(board::Operation operation);

  // Returns once it has been idle for a while and nobody but its caller shares `self`.
  static rt::Task<Result<>> run(rt::Cx& cx, const std::shared_ptr<Courier>& self);
  // Waits until all calls are answered.
  rt::Task<Result<>> drain(rt::Cx& cx);

 private:
  rt::Task<Result<>> send_batch(rt::Cx& cx);
  rt::Task<Result<board::Reply>> exchange(rt::Cx& cx, board::Batch batch);

  coord::Client& client_;
  const std::string kind_;
  coord::queue::Pacer pacer_;
  std::deque<CallPtr> unsent_;
  size_t separate_ = 0;  // so many of those are repeated, in a batch of their own
  bool sending_ = false;
  rt::Notify work_;
  rt::Notify drained_;
};

}  // namespace aspen::jobs
