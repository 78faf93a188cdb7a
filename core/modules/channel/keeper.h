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
  Keeper(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies, Subscriber& subscriber);

  // Requires: the node has no subscription yet, because late joiners look for number 1.
  Result<> start();
  // Errors: UNSUPPORTED (not started), INVALID_ARGUMENT, PERMISSION_DENIED, OVERLOADED.
  Result<> accept(net::Stream& stream, PagesRequest request, bool paged);
  // Waits until it has stored what publishers have queued for it, or for kFreezeTime.
  rt::Task<Result<>> catch_up(rt::Cx& cx);
  Retained& retained() { return retained_; }
  const Retained& retained() const { return retained_; }

  bool copying = false;                                    // late joiners wait meanwhile (handover.h)
  std::function<bool()> is_behind = [] { return false; };  // likewise, for at most kCopyWaitTime

 private:
  struct Call {
    net::Stream* stream;  // null once it has closed
    PagesRequest request;
    Share share;
    bool paged;
  };

  rt::Task<Result<>> collect(rt::Cx& cx);
  rt::Task<Result<>> answer(rt::Cx& cx, std::shared_ptr<Call> call);
  Retained::Found find(const Call& call) const;
  static rt::Task<Result<>> send_pages(rt::Cx& cx, const Call& call, Retained::Found found);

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
