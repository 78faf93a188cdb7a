#include "core/module/loopback.h"

#include <algorithm>
#include <deque>

#include "core/net/limits.h"

namespace aspen::module {

class Loopback::End final : public net::Stream {
 public:
  End(Loopback& owner, const net::Subprotocol& protocol, rt::Runnable& delivery, std::optional<Error>& ended,
      bool incoming)
      : owner_(owner), protocol_(protocol), delivery_(delivery), ended_(ended), incoming_(incoming) {}

  net::Connection& connection() override { return owner_; }
  uint64_t subprotocol() const override { return protocol_.id; }
  uint32_t version() const override { return protocol_.version_max; }
  bool incoming() const override { return incoming_; }
  size_t buffered() const override { return bytes_; }

  uint64_t progress() const override { return progress_; }
  bool writable() override {
    if (bytes_ < limits::kStreamUnsentBytes) return true;
    refused_ = true;
    return false;
  }

  Result<> offer(Bytes& frame) override {
    if (ended_ || finished_) return fail(Code::CONNECTION_LOST, "the stream has ended");
    if (frame.size() > limits::kFrameBytesMax) {
      return fail(Code::LIMIT_EXCEEDED, "frame is {} bytes; at most {}", frame.size(),
                  limits::kFrameBytesMax);
    }
    if (bytes_ + frame.size() > limits::kStreamSendBufferBytesMax) {
      refused_ = true;
      return fail(Code::OVERLOADED, "{} bytes wait to be read; at most {}", bytes_,
                  limits::kStreamSendBufferBytesMax);
    }
    bytes_ += frame.size();
    frames_.push_back(std::move(frame));
    wake();
    return {};
  }
  void finish() override {
    finished_ = true;
    wake();
  }
  void reset(Code code, std::string_view reason) override {
    if (!ended_) ended_.emplace(code, std::string(reason));
    wake();
  }
  void pause() override { paused_ = true; }
  void resume() override {
    paused_ = false;
    wake();
  }

  void on_frame(std::function<void(Bytes)> callback) override { on_frame_ = std::move(callback); }
  void on_end(std::function<void()> callback) override { on_end_ = std::move(callback); }
  void on_drain(std::function<void()> callback) override { on_drain_ = std::move(callback); }
  void on_close(std::function<void(const Error&)> callback) override { on_close_ = std::move(callback); }

  // Hands what this end has sent to `reader`. True once that includes the end of the stream.
  bool deliver_to(End& reader) {
    for (size_t left = frames_.size(); left > 0 && !ended_ && !reader.paused_; --left) {
      Bytes frame = std::move(frames_.front());
      frames_.pop_front();
      bytes_ -= frame.size();
      progress_ += frame.size();
      reader.progress_ += frame.size();
      call(reader.on_frame_, std::move(frame));
    }
    const bool drained = bytes_ <= limits::kStreamSendBufferBytesMax / 2;
    if (!ended_ && drained && std::exchange(refused_, false)) call(on_drain_);
    if (!ended_ && finished_ && frames_.empty() && !std::exchange(end_delivered_, true)) {
      reader.on_end_ ? call(reader.on_end_) : reader.finish();
    }
    return end_delivered_;
  }
  void accept() { call(protocol_.on_stream, *this); }
  void closed(const Error& why) { call(on_close_, why); }

 private:
  void wake() { owner_.executor_.schedule(delivery_); }
  // Calls a copy, because a callback may replace itself.
  template <typename F, typename... Args>
  void call(const F& callback, Args&&... args) {
    if (callback) owner_.executor_.contained([&, copy = callback] { copy(std::forward<Args>(args)...); });
  }

  Loopback& owner_;
  const net::Subprotocol& protocol_;
  rt::Runnable& delivery_;
  std::optional<Error>& ended_;
  bool incoming_;
  std::deque<Bytes> frames_;  // sent and not delivered
  size_t bytes_ = 0;
  uint64_t progress_ = 0;
  bool refused_ = false;
  bool finished_ = false;
  bool end_delivered_ = false;
  bool paused_ = false;
  std::function<void(Bytes)> on_frame_;
  std::function<void()> on_end_;
  std::function<void()> on_drain_;
  std::function<void(const Error&)> on_close_;
};

struct Loopback::Pipe {
  Pipe(Loopback& owner, const net::Subprotocol& protocol)
      : delivery([this, &owner] { owner.deliver(*this); }),
        opener(owner, protocol, delivery, ended, false),
        acceptor(owner, protocol, delivery, ended, true) {}

  rt::Deferred delivery;
  std::optional<Error> ended;
  End opener;
  End acceptor;
  bool accepted = false;
};

Loopback::Loopback(rt::Executor& executor, const Identity& identity,
                   std::vector<net::Subprotocol> subprotocols)
    : executor_(executor), identity_(identity), subprotocols_(std::move(subprotocols)) {}

Loopback::~Loopback() = default;

void Loopback::deliver(Pipe& pipe) {
  if (!pipe.ended && !std::exchange(pipe.accepted, true)) pipe.acceptor.accept();
  const bool opener_done = pipe.opener.deliver_to(pipe.acceptor);
  const bool acceptor_done = pipe.acceptor.deliver_to(pipe.opener);
  if (!pipe.ended && opener_done && acceptor_done) pipe.ended.emplace(Code::OK, "");
  if (!pipe.ended) return;
  pipe.acceptor.closed(*pipe.ended);
  pipe.opener.closed(*pipe.ended);
  pipes_.remove_if([&pipe](const Pipe& one) { return &one == &pipe; });
}

void Loopback::close(Code code, std::string_view reason) {
  for (Pipe& pipe : pipes_) pipe.opener.reset(code, reason);
}

void Loopback::shut_down() {
  phase_ = net::ConnectionPhase::closed;
  close(Code::SHUTDOWN, "the node is closing");
  while (!pipes_.empty()) deliver(pipes_.front());
}

net::Endpoint& Loopback::endpoint() {
  ASPEN_ASSERT(false && "the in-process connection has no endpoint");
  std::unreachable();
}

std::optional<uint32_t> Loopback::version(uint64_t subprotocol) const {
  auto found = std::ranges::find(subprotocols_, subprotocol, &net::Subprotocol::id);
  return found == subprotocols_.end() ? std::nullopt : std::optional(found->version_max);
}

Result<net::Stream*> Loopback::open_stream(uint64_t subprotocol) {
  ASPEN_CHECK(net::usable_version(*this, subprotocol));
  if (pipes_.size() >= limits::kStreamsPerPeerMax) {
    return fail(Code::OVERLOADED, "{} streams are open; at most {}", pipes_.size(),
                limits::kStreamsPerPeerMax);
  }
  Pipe& pipe =
      pipes_.emplace_back(*this, *std::ranges::find(subprotocols_, subprotocol, &net::Subprotocol::id));
  executor_.schedule(pipe.delivery);
  return &pipe.opener;
}

Result<> Loopback::send_datagram(uint64_t /*subprotocol*/, BytesView /*datagram*/) {
  return fail(Code::UNSUPPORTED, "a node sends no datagrams to itself; use a stream");
}

}  // namespace aspen::module
