// Sends one node's operations on one queue, one step at a time. That keeps their order, and those that arrive
// meanwhile share the next step.
//
// The sending task outlives its callers. An ack is sent even if its caller gave up, and items that arrive for
// a cancelled take are released; otherwise this node's lease would hold them for ever.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/modules/coord/client.h"
#include "core/modules/queue/pacer.h"
#include "core/modules/queue/protocol.h"
#include "core/rt/notify.h"

namespace aspen::coord::queue {

inline constexpr DurationNs kRetryPause = 200 * kMillisecond;
inline constexpr DurationNs kQuotaPause = kSecond;  // each refusal costs a log entry

class Pipeline : public std::enable_shared_from_this<Pipeline> {
 public:
  // `sibling` is the queue's other pipeline, or null.
  Pipeline(Client& client, std::string name, const Pipeline* sibling)
      : client_(client),
        name_(std::move(name)),
        pacer_(sibling != nullptr ? sibling->pacer_ : std::make_shared<Pacer>()) {}

  // A Take needs `visibility`, which selects its taker. A refusal becomes an error.
  module::Ordered<Outcome> submit(Operation operation, DurationNs visibility = 0);
  // As that. A cluster that is too old for headers gets it without them, unless it `needs_headers`.
  module::Ordered<Outcome> submit_put(Put put, bool needs_headers);
  // Takes items, waiting in line while there are none.
  rt::Task<Result<Outcome>> wait_and_take(rt::Cx& cx, Take take, DurationNs visibility);
  // Closes the takers that hold nothing.
  void close_takers();

  // Returns once the pipeline has been unused for a while and holds nothing.
  rt::Task<Result<>> run(rt::Cx& cx, bool crowded);
  // Waits until all that was submitted is answered.
  rt::Task<Result<>> drain(rt::Cx& cx);

 private:
  struct Call {
    Operation operation;
    DurationNs visibility = 0;
    std::optional<TimeNs> deadline;  // none until the caller's task starts
    bool needs_headers = false;
    bool sent = false;
    bool abandoned = false;
    bool alone = false;  // a quota has refused its step, perhaps for another operation
    std::optional<Outcome> outcome;
    rt::Notify answered;
  };
  using CallPtr = std::shared_ptr<Call>;
  static bool has_headers(const CallPtr& call);

  CallPtr enqueue(Operation operation, DurationNs visibility);
  module::Ordered<Outcome> outcome_of(const CallPtr& call);
  Result<> check_unsent() const;
  // The items for a Take that was put in line; none if it has to take again.
  rt::Task<Result<Outcome>> wait_in_line(rt::Cx& cx, CallPtr call, uint64_t position);
  void withdraw(const Take& take);
  void remove_served();
  void release(const std::vector<Item>& items);
  rt::Task<Result<Outcome>> await(rt::Cx& cx, CallPtr call);
  void abandon(Call& call);
  bool has_calls();
  std::vector<CallPtr> next_calls();
  rt::Task<Result<>> send(rt::Cx& cx);
  // For a consumer's step that a quota has refused.
  rt::Task<Result<>> on_quota_refusal(rt::Cx& cx, std::vector<CallPtr> calls, Error error);
  // For a step of puts with headers, which the cluster is too old for.
  void on_headers_refusal(const std::vector<CallPtr>& calls, const Error& error);
  // What the queue holds, for a take that timed out.
  rt::Task<Result<std::string>> describe_backlog(rt::Cx& cx);
  rt::Task<Result<ClaimId>> open_taker(rt::Cx& cx, DurationNs visibility);
  rt::Task<Result<Reply>> exchange(rt::Cx& cx, const std::vector<CallPtr>& calls);
  // Both return whether the call is to be sent again.
  bool on_outcome(Call& call, Outcome outcome);
  bool on_failure(Call& call, const Error& error);

  Client& client_;
  const std::string name_;
  const std::shared_ptr<Pacer> pacer_;
  std::deque<CallPtr> unsent_;
  std::map<DurationNs, std::unique_ptr<Hold>> takers_;  // by visibility timeout
  std::vector<ClaimId> served_;                         // waiters' claims, which the next step removes
  rt::Notify work_;
  rt::Notify drained_;
  DurationNs full_step_time_ = 0;  // of the last step, if it left calls behind
  bool sending_ = false;
  size_t takes_ = 0;  // in wait_and_take
};

}  // namespace aspen::coord::queue
