// Completes a burst of publishes on the calling thread, and hands the messages to the engine in batches.
//
// A round trip to the engine thread costs many times what a small message does. So each publish that takes
// that trip brings back an allowance for its channel (core/modules/channel/intake.h), and later ones that fit
// into it are only appended here. An allowance lasts kLifetime, because only a real operation learns that the
// node has lost its access.
//
// Invariants: the engine sees a thread's calls in their order. A batch is posted with its first message, and
// takes no more once another operation has been posted after it.
// Lifetime: outlives the engine thread.
// Thread safety: any thread, except where noted.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>

#include "core/modules/channel/intake.h"
#include "core/node/node.h"

namespace aspen::capi {

class PublishBuffer {
 public:
  // Takes the messages if the channel's allowance covers them.
  bool try_append(node::Node& node, const std::string& channel, std::vector<Bytes>& messages);
  // Call it after posting any other operation.
  void seal();
  // On the engine thread, after an operation has published on the channel.
  void renew(channel::Intake& intake, const std::string& channel);

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr auto kLifetime = std::chrono::milliseconds(10);
  static constexpr size_t kChannelsMax = 256;  // with an allowance

  struct Grant {
    channel::Allowance allowance;
    Clock::time_point until;
  };
  struct Batch {
    std::string channel;
    std::vector<Bytes> messages = {};
    size_t cost = 0;
  };

  void drain(channel::Intake& intake, Batch& batch);

  std::mutex mutex_;
  std::map<std::string, Grant> grants_;
  std::atomic<Batch*> open_ = nullptr;  // written under the lock
  size_t cost_ = 0;                     // of all batches that the engine has not published
};

}  // namespace aspen::capi
