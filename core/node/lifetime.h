// A deadline and a cancellation that operations inherit, on any node of the process (aspen_lifetime_t).
//
// Thread safety: any thread.
#pragma once

#include <functional>
#include <memory>
#include <mutex>

#include "core/base/error.h"
#include "core/rt/env.h"
#include "core/rt/list.h"
#include "core/rt/origin.h"

namespace aspen::node {

class Lifetime : public std::enable_shared_from_this<Lifetime> {
 public:
  // While it exists, the end of the lifetime calls `cancel`, which must only post.
  struct Tie : rt::ListNode<Tie> {
    ~Tie();
    std::shared_ptr<Lifetime> lifetime;
    std::function<void()> cancel;
  };

  enum class Reach : uint8_t {
    all,
    reads,  // only the operations that wait for a handle's incoming items
  };

  // `timeout` 0: none.
  Lifetime(rt::Env& clock, DurationNs timeout, Reach reach = Reach::all);

  bool covers(bool is_read) const { return is_read || reach_ == Reach::all; }

  // The shorter of `timeout` and the time that is left; 0: none.
  DurationNs limit(DurationNs timeout) const;
  // Errors: DEADLINE_EXCEEDED, CANCELLED.
  Result<std::unique_ptr<Tie>> tie(std::function<void()> cancel);
  void end();

 private:
  rt::Env& clock_;
  const Reach reach_;
  TimeNs deadline_ = kNever;
  std::mutex mutex_;
  bool ended_ = false;
  rt::List<Tie, Tie> ties_;
};

// What the operations get that a thread submits.
struct Submitter {
  static Submitter& here();

  rt::Origin origin;
  std::shared_ptr<Lifetime> lifetime;
  bool blocks = false;  // the next one has no queue, so the thread is its task unless `origin` names one
  uint64_t thread = 0;
};

}  // namespace aspen::node
