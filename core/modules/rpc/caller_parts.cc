// The parts of a Caller's streams, in both directions.
//
// Request parts wait in their call, not in the stream's backlog, so a call that ends frees them even when the
// network is stuck.
#include "core/base/mutant.h"
#include "core/modules/rpc/caller.h"

namespace aspen::rpc {

// A stream that is being read goes on.
Result<> Caller::receive_part(OutgoingCall& call, const BodyView& part) {
  if (call.parts.empty()) {
    call.parts.count_in(unread_bytes_);
  } else if (*unread_bytes_ + part_cost(part.data) > unread_bytes_max &&
             !ASPEN_MUTANT("rpc-unread-is-unbounded")) {
    io_.send(call.link_->node, frame::Cancel{call.id_});
    end(call,
        std::unexpected(Error(
            Code::OVERLOADED, Applied::MAYBE,
            fmt::format("the stream of {}.{} was cancelled, because this node has not read {} bytes of its "
                        "streams; read or close them",
                        call.target.service, call.target.method, *unread_bytes_))));
    return {};
  }
  ASPEN_CHECK(call.parts.push(part));
  call.begun = true;
  note_answer(call);
  io_.changed(call);
  return {};
}

std::vector<Body> Caller::take_parts(OutgoingCall& call) {
  std::vector<Body> parts = call.parts.take();
  if (const size_t credit = call.parts.take_credit(kSmallWindowBytes); credit > 0 && call.id_ != 0) {
    io_.send(call.link_->node, frame::Credit{call.id_, credit});
  }
  return parts;
}

Result<> Caller::send_part(OutgoingCall& call, Body part) {
  if (call.outcome) return std::unexpected(send_error(call));
  if (!streams_request(call.shape) || call.finished_) {
    return fail(Code::INVALID_ARGUMENT, "the request to {}.{} is complete; it takes no further parts",
                call.target.service, call.target.method);
  }
  Result<> valid = check_body("part", {part.data, part.encoding});
  if (valid && call.unsent_cost_ + part_cost(part.data) > kUnreadBytesMax) {
    valid = fail(Code::OVERLOADED, "over {} bytes are unsent; wait for each send", kUnreadBytesMax);
  }
  if (!valid) {  // the handler must not get a request with a part missing
    io_.send(call.link_->node, frame::Cancel{call.id_});
    end(call,
        std::unexpected(interrupted(call.target, valid.error(), Applied::MAYBE, valid.error().message)));
    return std::unexpected(send_error(call));
  }
  call.unsent_cost_ += part_cost(part.data);
  call.unsent_.push_back(std::move(part));
  flush_parts(call);
  return {};
}

void Caller::finish_parts(OutgoingCall& call) {
  if (call.outcome || !streams_request(call.shape) || std::exchange(call.finished_, true)) return;
  if (call.unsent_.empty() || ASPEN_MUTANT("rpc-finish-overtakes-parts")) {
    io_.send(call.link_->node, frame::Finished{call.id_});
  }
}

bool Caller::flush_parts(OutgoingCall& call) {
  if (call.unsent_.empty()) return true;
  const size_t window = call_window(io_.window_bytes(call.link_->node), call.link_->calls);
  for (; !call.unsent_.empty(); call.unsent_.pop_front()) {
    if (call.uncredited_ >= window) return true;
    Body& next = call.unsent_.front();
    const BodyView part = BodyView::share(next.data, next.encoding);
    if (!io_.try_send(call.link_->node, frame::Part{call.id_, part})) {
      if (part.owner) next.data = std::move(*part.owner);
      if (!call.linked()) call.link_->blocked.push_back(call);
      return false;
    }
    call.uncredited_ += part_cost(part.data);
    call.unsent_cost_ -= part_cost(part.data);
  }
  if (call.finished_) io_.send(call.link_->node, frame::Finished{call.id_});
  io_.changed(call);
  return true;
}

Error send_error(const OutgoingCall& call) {
  if (call.outcome && !*call.outcome) return call.outcome->error();
  return {Code::CANCELLED, fmt::format("{}.{} has answered and takes no further parts; read its reply",
                                       call.target.service, call.target.method)};
}

}  // namespace aspen::rpc
