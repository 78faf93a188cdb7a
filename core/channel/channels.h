// Publish and subscribe, directly between peers.
//
// A channel name is segments joined by `/`. In a pattern, `*` matches one segment and a final `>` one or
// more. Each subscription gets a publisher's messages in order, and is told how many it missed.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/mesh/mesh.h"

namespace aspen::channel {

struct Message {
  std::string channel;
  Bytes data;
  NodeId publisher;
  uint64_t session = 0;   // of the publisher; a restart begins a new one
  uint64_t sequence = 0;  // counts the session's messages on all channels, from 1
  uint64_t missed = 0;  // this publisher's messages for the subscription that were lost just before this one
};

class Channels : public module::Module {
 public:
  static std::unique_ptr<Channels> make(const module::Context& context, mesh::Mesh& mesh);

  // Completes when the messages are queued for every subscriber. After an error none of them is queued.
  virtual module::Ordered<> publish(std::string channel, std::vector<Bytes> messages) = 0;
  // Completes when the subscribers' nodes have all that was published before. Skips a node that has not
  // answered for kFreezeTime (limits.h).
  virtual module::Ordered<> flush() = 0;

  // Completes once the known publishers have the subscription.
  virtual rt::Task<Result<uint64_t>> subscribe(rt::Cx& cx, std::string pattern) = 0;
  // The same with a window smaller than kWindowBytes.
  virtual rt::Task<Result<uint64_t>> subscribe_with_window(rt::Cx& cx, std::string pattern, size_t bytes) = 0;
  // Waits for a message and returns a bounded batch; empty once the subscription is closed. Cancelling loses
  // nothing. `count_max` 0: sized to the reader's pace. A reader that does not call again within kFreezeTime
  // is frozen and can lose messages.
  virtual rt::Task<Result<std::vector<Message>>> next(rt::Cx& cx, uint64_t subscription,
                                                      uint32_t count_max) = 0;
  // Completes once next(), called by another task, has returned or counted as missed all that live publishers
  // had queued for the subscription before this call. Errors: NOT_FOUND (it is closed).
  virtual rt::Task<Result<>> barrier(rt::Cx& cx, uint64_t subscription) = 0;
  virtual void close(uint64_t subscription) = 0;
};

}  // namespace aspen::channel
