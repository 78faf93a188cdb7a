// Sends a node one request on a stream of its own, again and again until it is answered.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/channel/protocol.h"

namespace aspen::channel {

inline DurationNs poll_delay(DurationNs waited) {
  return std::clamp(waited / 8, kMillisecond, kProgressInterval);
}

class Query {
 public:
  Query(module::PeerTable& peers, NodeId node, Bytes request)
      : peers_(peers), node_(node), request_(std::move(request)) {}
  virtual ~Query();
  Query(const Query&) = delete;
  Query& operator=(const Query&) = delete;

  // The answer, once there is one. Until then, dials and asks as needed.
  const std::optional<Bytes>& poll(TimeNs now);
  bool answered() const { return answer_.has_value(); }

 protected:
  // An attempt begins, in this version of the subprotocol. Returns the request.
  virtual const Bytes& begin(uint32_t /*version*/) { return request_; }
  // Whether the frame is the answer's last.
  virtual bool completes(const Bytes& /*frame*/) { return true; }

 private:
  Result<> ask();

  module::PeerTable& peers_;
  NodeId node_;
  Bytes request_;
  net::Stream* stream_ = nullptr;
  TimeNs ask_at_ = 0;
  std::optional<Bytes> answer_;
};

}  // namespace aspen::channel
