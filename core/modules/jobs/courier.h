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
  bool alone = false;             // a quota has refused its step, perhaps for another operation
  bool headers_optional = false;  // a Submit is sent without them to a cluster that refuses them
  bool of_program = false;
  TimeNs deadline = kNever;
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
  module::Ordered<board::Outcome> submit(board::Operation operation, bool headers_optional = false);

  // Returns once it has been idle for a while and nobody but its caller shares `self`. In a `crowded` table
  // the while is short.
  static rt::Task<Result<>> run(rt::Cx& cx, const std::shared_ptr<Courier>& self, bool crowded);
  // Waits until all calls are answered.
  rt::Task<Result<>> drain(rt::Cx& cx);

 private:
  void sort_backlog(TimeNs now);
  rt::Task<Result<>> send_batch(rt::Cx& cx);
  // Answers the calls that an older cluster has refused, and puts the others of their batch back in line.
  void on_unsupported(const std::vector<CallPtr>& calls, const Error& refusal, TimeNs now);
  rt::Task<Result<board::Reply>> exchange(rt::Cx& cx, board::Batch batch);

  coord::Client& client_;
  const std::string kind_;
  coord::queue::Pacer pacer_;
  std::deque<CallPtr> unsent_;
  size_t separate_ = 0;            // so many of those are repeated, in a batch of their own
  TimeNs old_until_ = 0;           // the cluster is taken to refuse headers until then
  DurationNs full_step_time_ = 0;  // of the last step, if it left calls behind
  bool sending_ = false;
  rt::Notify work_;
  rt::Notify drained_;
};

}  // namespace aspen::jobs
