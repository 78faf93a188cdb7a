#include "core/net/frame_queue.h"

#include "core/base/limits.h"
#include "core/net/connection.h"
#include "core/net/limits.h"

namespace aspen::net {
namespace {

constexpr size_t kQueuedFramesMax = 16'384;        // of an incoming stream; then it is not read
constexpr size_t kQueuedBytesAssured = 16U << 20;  // even if the ticket is short of buffers

}  // namespace

Result<> FrameQueue::check_space(size_t frame_bytes) const {
  if (frame_bytes <= limits::kSmallMessageBytes || empty()) return {};
  const Connection& connection = stream_->connection();
  if (bytes() < bytes_max_ && (bytes() < kQueuedBytesAssured || !connection.short_of_buffers())) return {};
  return fail(Code::OVERLOADED, "the send queue to node {} is full, with {} MiB; do less at once",
              connection.peer().short_string(), bytes() >> 20U);
}

Result<> FrameQueue::send(Bytes frame, const rt::QueueTerms& terms) {
  ASPEN_CHECK(check_space(frame.size()));
  return force(std::move(frame), terms);
}

Result<> FrameQueue::force(Bytes frame, const rt::QueueTerms& terms, SharedFrame body) {
  if (stream_ == nullptr)
    return std::unexpected(Error(Code::CONNECTION_LOST, Applied::NO, "the stream has ended"));
  Item item{std::move(frame), std::move(body)};
  const size_t size = item.size();
  if (size > limits::kFrameBytesMax || (empty() && stream_->writable())) {
    Result<> sent = offer(item);
    if (sent || sent.error().code != Code::OVERLOADED) return sent;
  }
  if (item.frame) {
    waiting_.push(std::move(item), size, terms, executor_.now());
  } else {
    refused_ = std::move(item);
  }
  account();
  return {};
}

Result<> FrameQueue::offer(Item& item) {
  if (item.frame) ASPEN_CHECK(stream_->offer(*item.frame));
  item.frame.reset();
  return item.body ? stream_->share(item.body) : Result<>();
}

void FrameQueue::follow_with(SharedFrame body) {
  if (stream_->share(body)) return;
  refused_ = Item{std::nullopt, std::move(body)};
  account();
}

bool FrameQueue::withdraw(uint64_t key) {
  if (!waiting_.remove(key)) return false;
  account();
  return true;
}

void FrameQueue::flush() {
  while (!empty() && stream_->writable()) {
    if (!refused_) refused_ = waiting_.pop(executor_.now());
    if (!offer(*refused_)) break;
    refused_.reset();
  }
  account();
}

void FrameQueue::hold_input(bool held) {
  if (std::exchange(held_, held) != held) account();
}

void FrameQueue::close() {
  stream_ = nullptr;
  waiting_ = {};
  refused_.reset();
}

void FrameQueue::account() {
  if (stream_ == nullptr) return;
  stream_->set_queued(bytes());
  const bool pause = held_ || (stream_->incoming() && waiting_.size() > kQueuedFramesMax);
  if (std::exchange(paused_, pause) != pause) pause ? stream_->pause() : stream_->resume();
}

}  // namespace aspen::net
