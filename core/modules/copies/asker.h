// Requests of the copies subprotocol to one member, to all, or to whichever answers.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/protocol.h"

namespace aspen::copies {

template <typename T>
Result<T> expect(Result<Reply> reply) {
  if (!reply) return forward_error(std::move(reply));
  if (T* wanted = std::get_if<T>(&*reply)) return std::move(*wanted);
  return fail(Code::PROTOCOL, "a member sent the wrong kind of reply about copies");
}

class Asker {
 public:
  explicit Asker(const module::Context& context) : context_(context) {}

  // Of the subprotocol, on the connection to that node; 0 without one.
  uint32_t version_of(const NodeId& node) const;
  // This node first if it is one, then the connected ones, those of the newest release first.
  std::vector<NodeId> members() const;
  // Waits `time` in all. Errors: the member's own; UNSUPPORTED if its release lacks the subprotocol;
  // UNAVAILABLE.
  rt::Task<Result<Reply>> ask(rt::Cx& cx, NodeId node, Request request, DurationNs time);
  // At the same time. A member that is not connected, or has just kept this asker waiting in vain, gets only
  // kDoubtTime, so that a dead one does not slow every round.
  rt::Task<Result<std::map<NodeId, Result<Reply>>>> ask_all(rt::Cx& cx, std::set<NodeId> nodes,
                                                            Request request, DurationNs time);
  // One member after the other, once. Errors: the first that cannot pass; UNSUPPORTED if those that answer
  // are all too old.
  rt::Task<Result<Reply>> ask_any(rt::Cx& cx, Request request, DurationNs time);

 private:
  const module::Context context_;
  std::optional<NodeId> answered_last_;
};

}  // namespace aspen::copies
