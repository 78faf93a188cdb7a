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
#include <map>
#include <mutex>
#include <span>

#include "capi/include/aspen.h"
#include "core/modules/channel/intake.h"
#include "core/node/node.h"

namespace aspen::capi {

class PublishBuffer {
 public:
  // Copies the messages if the channel's allowance covers them.
  bool try_append(node::Node& node, std::string_view channel, std::span<const aspen_bytes_t> messages);
  // Call it after posting any other operation.
  void seal();
  // On the engine thread, after an operation has published on the channel.
  void renew(channel::Intake& intake, const std::string& channel);

 private:
  static constexpr DurationNs kLifetime = 10 * kMillisecond;  // by the coarse clock
  static constexpr size_t kChannelsMax = 256;                 // with an allowance

  struct Grant {
    channel::Allowance allowance;
    TimeNs until = 0;
  };
  struct Batch;

  void drain(channel::Intake& intake, Batch& batch);

  std::mutex mutex_;
  std::map<std::string, Grant, std::less<>> grants_;
  std::atomic<Batch*> open_ = nullptr;  // written under the lock
  size_t cost_ = 0;                     // of all batches that the engine has not published
};

// The shortcuts of aspen_channel_publish and aspen_channel_publish_many. True if the buffer has taken the
// messages and `op` has succeeded. Whatever is unusual or invalid is left to the ordinary way.
bool publish_at_once(aspen_node_t* node, const char* channel, const aspen_bytes_t* messages, size_t count,
                     const aspen_publish_options_t* options, aspen_cq_t* queue, uint64_t tag,
                     aspen_op_t** op);
inline bool publish_at_once(aspen_node_t* node, const char* channel, const void* message, size_t size,
                            const aspen_publish_options_t* options, aspen_cq_t* queue, uint64_t tag,
                            aspen_op_t** op) {
  const aspen_bytes_t one{message, size};
  return publish_at_once(node, channel, &one, 1, options, queue, tag, op);
}

}  // namespace aspen::capi
