// Asks one publisher where its feed for a subscription ends, for Channels::barrier.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/channel/protocol.h"
#include "core/module/module.h"

namespace aspen::channel {

class TailProbe {
 public:
  TailProbe(module::PeerTable& peers, NodeId publisher, uint64_t subscription)
      : peers_(peers), publisher_(publisher), subscription_(subscription) {}
  ~TailProbe();
  TailProbe(const TailProbe&) = delete;
  TailProbe& operator=(const TailProbe&) = delete;

  // Tail::position once it is known. Until then, dials and asks as needed.
  std::optional<uint64_t> poll(TimeNs now);

 private:
  Result<> ask();

  module::PeerTable& peers_;
  NodeId publisher_;
  uint64_t subscription_;
  net::Stream* stream_ = nullptr;
  TimeNs ask_at_ = 0;
  std::optional<uint64_t> position_;
};

}  // namespace aspen::channel
