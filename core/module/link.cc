#include "core/module/link.h"

namespace aspen::module {

Link& Link::of(rt::Executor& executor, net::Stream& stream, size_t queue_bytes_max, Receive receive,
               Closed closed) {
  const auto owner = std::make_shared<Link>(executor, stream, queue_bytes_max);
  Link* link = owner.get();
  link->receive_ = std::move(receive);
  stream.on_drain([link] {
    link->queue_.flush();
    link->drained_.notify_all();
  });
  stream.on_frame([link](const Bytes& frame) {
    if (const Result<> read = link->receive_(*link, frame); !read)
      link->reset(Code::PROTOCOL, read.error().message);
  });
  stream.on_close([owner, closed = std::move(closed)](const Error& why) {
    owner->queue_.close();
    owner->drained_.notify_all();
    if (closed) closed(why);
  });
  return *link;
}

rt::Task<Result<>> Link::drain_below(rt::Cx& cx, size_t bytes) {
  while (queue_.bytes() >= bytes) ASPEN_CO_CHECK(co_await drained_.wait(cx));
  co_return Result<>();
}

void Link::reset(Code code, std::string_view reason) {
  if (net::Stream* stream = queue_.stream()) stream->reset(code, reason);
  queue_.close();
}

}  // namespace aspen::module
