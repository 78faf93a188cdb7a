// Retains messages on a member, so that they outlive their publisher, and serves them to late joiners.
//
// Publishers send to the keeper's subscription only on channels whose policy retains messages. A late joiner
// asks once publishers know its own subscription. The keeper first waits for what they had queued by then,
// so no message falls between the retained ones and the live ones.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/channel/retained.h"
#include "core/modules/channel/subscriber.h"

namespace aspen::channel {

class Keeper {
 public:
  Keeper(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies, Subscriber& subscriber)
      : context_(context),
        mesh_(mesh),
        policies_(policies),
        subscriber_(subscriber),
        retained_(policies.table()) {}

  // Requires: the node has no subscription yet, because late joiners look for number 1.
  Result<> start();
  // Errors: UNSUPPORTED (not started), INVALID_ARGUMENT, PERMISSION_DENIED, OVERLOADED.
  Result<> accept(net::Stream& stream, HistoryRequest request);
  Retained& retained() { return retained_; }
  size_t size() const { return retained_.size(); }

 private:
  struct Call {
    net::Stream* stream;  // null once it has closed
    HistoryRequest request;
    Share share;
  };

  rt::Task<Result<>> collect(rt::Cx& cx);
  rt::Task<Result<>> answer(rt::Cx& cx, std::shared_ptr<Call> call);

  module::Context context_;
  mesh::Mesh& mesh_;
  PolicyStore& policies_;
  Subscriber& subscriber_;
  Retained retained_;
  uint64_t subscription_ = 0;
  bool storing_ = false;  // a batch was read and waits for the policies
  // A call counts until its task has ended and its reply has left.
  std::multimap<NodeId, std::weak_ptr<Call>> calls_;
};

}  // namespace aspen::channel
