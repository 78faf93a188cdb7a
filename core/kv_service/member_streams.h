// A requester's streams to one member, and its unanswered requests on them.
//
// A stream delivers in order, so each class of requests has its own. Neither large writes nor large replies
// then delay a small write, and nothing delays the renewal of a lease.
//
// Lifetime: it must not move or go while !idle(), unless its streams have gone.
// Thread safety: none; the engine thread.
#pragma once

#include <array>
#include <memory>
#include <unordered_map>

#include "core/group/protocol.h"
#include "core/net/frame_queue.h"
#include "core/rt/oneshot.h"

namespace aspen::node {

enum class Traffic : uint8_t { control, small_writes, large_writes, reads };
Traffic traffic_of(const Request& request);

class MemberStreams {
 public:
  using Reply = rt::Oneshot<Response>;

  explicit MemberStreams(rt::Executor& executor) : executor_(executor) {}

  // Null unless it is open.
  net::Stream* stream(Traffic traffic = Traffic::control) const;
  void adopt(Traffic traffic, net::Stream& stream);

  // Sets `reply` later, unless give_up() comes first. Requires: the stream is open.
  // Errors: those of FrameQueue::send.
  Result<> send(Traffic traffic, uint64_t id, const Request& request, TimeNs deadline, Reply& reply);
  // True if the request has not left this node. Requires: it is unanswered.
  bool give_up(uint64_t id);
  // Those of one stream, or all.
  void fail_requests(const Error& error, std::optional<Traffic> traffic = {});

  bool idle() const;
  // Since when an answer is owed and none has come; kNever if none is owed.
  TimeNs silent_since() const { return pending_.size() == waits_ ? kNever : heard_; }
  // Notes which streams are in a long transfer. To be called several times a second.
  void measure();
  // What the stream is busy with. Empty unless it has done other work lately; for a lone request, after
  // `since`.
  std::string describe_load(Traffic traffic, TimeNs since) const;

 private:
  struct Outgoing {
    std::unique_ptr<net::FrameQueue> queue;
    size_t unanswered = 0;
    uint64_t progress = 0;  // at the last measure()
    TimeNs worked_at = -1;
  };
  struct Pending {
    Reply* reply;
    Traffic traffic;
    bool waits;  // its silence is no sign of a fault
  };
  using PendingById = std::unordered_map<uint64_t, Pending>;

  Outgoing& outgoing(Traffic traffic) { return streams_[std::to_underlying(traffic)]; }
  Pending take(PendingById::iterator request);

  rt::Executor& executor_;
  std::array<Outgoing, 4> streams_;
  PendingById pending_;
  size_t waits_ = 0;
  TimeNs heard_ = 0;
};

}  // namespace aspen::node
