#include "core/module/link.h"

namespace aspen::module {

Link& Link::of(net::Stream& stream, size_t queue_bytes_max, Receive receive, Closed closed) {
  const auto owner = std::make_shared<Link>();
  Link* link = owner.get();
  link->stream_ = &stream;
  link->version_ = stream.version();
  link->receive_ = std::move(receive);
  link->bytes_max_ = queue_bytes_max;
  stream.on_drain([link] { link->flush(); });
  stream.on_frame([link](const Bytes& frame) {
    if (const Result<> read = link->receive_(*link, frame); !read)
      link->reset(Code::PROTOCOL, read.error().message);
  });
  stream.on_close([owner, closed = std::move(closed)](const Error& why) {
    owner->stream_ = nullptr;
    owner->queue_.clear();
    if (closed) closed(why);
  });
  return *link;
}

Result<> Link::send(Bytes frame) {
  if (bytes_max_ == 0)
    return stream_ ? stream_->send(std::move(frame)) : fail(Code::CONNECTION_LOST, "the stream has ended");
  if (stream_ == nullptr) return {};
  bytes_ += frame.size();
  queue_.push_back(std::move(frame));
  if (bytes_ > bytes_max_) reset(Code::OVERLOADED, "the peer reads too slowly");
  if (queue_.size() == 1) flush();
  if (queue_.size() > 1) stream_->set_queued(bytes_);
  return {};
}

void Link::reset(Code code, std::string_view reason) {
  if (stream_ != nullptr) std::exchange(stream_, nullptr)->reset(code, reason);
  queue_.clear();
}

void Link::flush() {
  for (; !queue_.empty() && stream_->send(queue_.front()); queue_.pop_front())
    bytes_ -= queue_.front().size();
  if (stream_ != nullptr) stream_->set_queued(bytes_);
}

}  // namespace aspen::module
