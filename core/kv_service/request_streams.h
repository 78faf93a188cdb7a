// A member's end of the streams that carry requests: admits requests, and queues their replies.
//
// Writes beyond kWritingBytesMax wait, and the streams take turns. A stream with many waiting writes is not
// read, which stops its sender. A request beyond its ticket's share of memory is answered OVERLOADED. A few
// small ones on each stream are exempt, so that leases can be renewed and locks released.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/share_budget.h"
#include "core/kv_service/authorization.h"
#include "core/kv_service/read_queue.h"
#include "core/net/connection.h"

namespace aspen::node {

// Where a request came from, for a read that has to wait.
struct RequestSource {
  ReadQueue* reads = nullptr;  // valid until the request is answered; null for the node's own
  uint64_t id = 0;
  TimeNs deadline = kNever;
};

class RequestStreams {
 public:
  using Respond = ReadQueue::Respond;
  using Handler = std::function<void(const Caller&, Request, Respond, const RequestSource&)>;

  // Writes wait only while `leads` holds: any other member refuses them at once.
  RequestStreams(rt::Executor& executor, Handler handler, std::function<bool()> leads);
  ~RequestStreams();

  void accept(net::Stream& stream, std::string_view store = {});

 private:
  class Shared;
  std::shared_ptr<Shared> shared_;  // replies and streams can outlive this object
};

}  // namespace aspen::node
