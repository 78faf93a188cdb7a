// The event log subprotocol on a link (core/module/link.h). A node's calls to itself go straight to the
// handler.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/link.h"
#include "core/modules/eventlog/protocol.h"
#include "core/rt/window.h"

namespace aspen::eventlog {

class Links {
 public:
  // The references are valid until the task ends.
  using Handler = std::function<rt::Task<Result<Reply>>(rt::Cx&, const module::Caller&, const std::string&,
                                                        const Request&)>;

  // Handlers run in `region`. Without a handler this node only calls.
  Links(const module::Context& context, rt::Region& region, Handler handler);

  // Never returns Failed. Errors: the peer's; CONNECTION_LOST, also after `patience` without a reply or a
  // long transfer; those of PeerTable::connect. Error::applied says whether the request may have been carried
  // out.
  rt::Task<Result<Reply>> ask(rt::Cx& cx, NodeId node, const std::string& name, const Request& request,
                              DurationNs patience);
  void accept(net::Stream& stream);
  // Whether much has crossed the link to the node since it was at `progress`, which is updated.
  bool has_advanced(const NodeId& node, uint64_t& progress) const;

 private:
  using Running = module::RunningCalls<Reply>;

  rt::Task<Result<Reply>> check_and_write(rt::Cx& cx, NodeId node, const std::string& name,
                                          const GuardedWrite& guarded, DurationNs patience);
  Result<> receive(Running& running, const std::shared_ptr<rt::Window>& rereads, module::Link& link,
                   BytesView frame);
  rt::Task<Result<Reply>> read(rt::Cx& cx, const module::Caller& caller, const Call& call, module::Link& link,
                               rt::Window& rereads);

  const module::Context context_;
  rt::Region& region_;
  const Handler handler_;
  const module::Caller self_;
  module::Calls<Result<Reply>> calls_;
  rt::Window writing_{context_.executor, "large appends", {.bytes = kWritingBytesMax}};
};

}  // namespace aspen::eventlog
