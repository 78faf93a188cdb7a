// Requests about logs between two nodes: one stream per direction, any number of calls on it, answered in any
// order. A node's calls to itself go straight to the handler.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/exchange.h"
#include "core/modules/eventlog/protocol.h"

namespace aspen::eventlog {

class Links {
 public:
  // The references are valid until the task ends.
  using Handler = std::function<rt::Task<Result<Reply>>(rt::Cx&, const module::Caller&, const std::string&,
                                                        const Request&)>;

  // Handlers run in `region`. Without a handler this node only calls.
  Links(const module::Context& context, rt::Region& region, Handler handler)
      : context_(context),
        region_(region),
        handler_(std::move(handler)),
        self_{context.identity.id(), context.identity.membership} {}

  // Never returns Failed. Errors: the peer's; CONNECTION_LOST, also after `patience` without a reply; those
  // of PeerTable::connect. Error::applied says whether the request may have been carried out.
  rt::Task<Result<Reply>> ask(rt::Cx& cx, NodeId node, const std::string& name, const Request& request,
                              DurationNs patience);
  void accept(net::Stream& stream);

 private:
  struct Outgoing;
  struct Incoming;

  rt::Task<Result<std::shared_ptr<Outgoing>>> stream_to(rt::Cx& cx, NodeId node);
  rt::Task<Result<Reply>> check_and_write(rt::Cx& cx, NodeId node, const std::string& name,
                                          const GuardedWrite& guarded, DurationNs patience);
  void receive(const std::shared_ptr<Incoming>& incoming, BytesView frame);

  const module::Context context_;
  rt::Region& region_;
  const Handler handler_;
  const module::Caller self_;
  std::map<NodeId, std::shared_ptr<Outgoing>> outgoing_;
  uint64_t last_call_ = 0;
};

}  // namespace aspen::eventlog
