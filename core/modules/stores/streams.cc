#include "core/modules/stores/streams.h"

#include "core/module/module.h"
#include "core/modules/stores/protocol.h"

namespace aspen::stores {
namespace {

constexpr const char* kClosedHere = "the store is closed on this node";

}  // namespace

// The outer stream's on_close owns it.
class Streams::Inner final : public net::Stream {
 public:
  Inner(Streams& owner, net::Stream& outer, uint64_t subprotocol, uint32_t version)
      : owner_(&owner), outer_(outer), number_(++owner.last_), subprotocol_(subprotocol), version_(version) {
    owner.open_[number_] = this;
  }
  virtual ~Inner() { leave(); }

  net::Connection& connection() override { return outer_.connection(); }
  uint64_t subprotocol() const override { return subprotocol_; }
  uint32_t version() const override { return version_; }
  bool incoming() const override { return outer_.incoming(); }
  Result<> offer(Bytes& frame) override { return outer_.offer(frame); }
  Result<> share(const net::SharedFrame& frame) override { return outer_.share(frame); }
  bool writable() override { return outer_.writable(); }
  uint64_t progress() const override { return outer_.progress(); }
  size_t buffered() const override { return outer_.buffered(); }
  void set_queued(size_t bytes) override { outer_.set_queued(bytes); }
  void finish() override { outer_.finish(); }
  void reset(Code code, std::string_view reason) override { outer_.reset(code, reason); }
  void pause() override { outer_.pause(); }
  void resume() override { outer_.resume(); }
  void on_frame(std::function<void(Bytes)> callback) override { outer_.on_frame(std::move(callback)); }
  void on_end(std::function<void()> callback) override { outer_.on_end(std::move(callback)); }
  void on_drain(std::function<void()> callback) override { outer_.on_drain(std::move(callback)); }
  void await_while(std::function<bool()> awaited) override { outer_.await_while(std::move(awaited)); }
  void on_close(std::function<void(const Error&)> callback) override { on_close_ = std::move(callback); }

  void closed(const Error& why) {
    leave();
    if (const auto callback = std::exchange(on_close_, nullptr)) callback(why);
  }
  void sever() {
    outer_.reset(Code::UNAVAILABLE, kClosedHere);
    closed({Code::SHUTDOWN, kClosedHere});
    outer_.on_frame([](const Bytes&) {});
    outer_.on_end([] {});
    outer_.on_drain([] {});
    outer_.await_while(nullptr);
  }

 private:
  void leave() {
    if (Streams* owner = std::exchange(owner_, nullptr)) owner->open_.erase(number_);
  }

  Streams* owner_;
  net::Stream& outer_;
  const uint64_t number_;
  const uint64_t subprotocol_;
  const uint32_t version_;
  std::function<void(const Error&)> on_close_;
};

Result<net::Stream*> Streams::open(net::Connection& connection, uint64_t subprotocol) {
  ASPEN_TRY(net::Stream * outer, connection.open_stream(module::kInStore));
  const Result<> sent = outer->send(codec::encode(Header{store_, subprotocol}));
  Result<net::Stream*> inner = sent ? adopt(*outer, subprotocol) : std::unexpected(sent.error());
  if (!inner) outer->reset(Code::CANCELLED);
  return inner;
}

Result<net::Stream*> Streams::adopt(net::Stream& stream, uint64_t subprotocol) {
  if (closed_) return fail(Code::SHUTDOWN, "{}", kClosedHere);
  // The node's connection to itself does not list the subprotocols of the default store.
  const uint32_t version = stream.connection().version(subprotocol).value_or(stream.version());
  const auto inner = std::make_shared<Inner>(*this, stream, subprotocol, version);
  stream.on_frame([](const Bytes&) {});
  stream.on_close([inner](const Error& why) { inner->closed(why); });
  return inner.get();
}

void Streams::close() {
  closed_ = true;
  while (!open_.empty()) open_.begin()->second->sever();
}

}  // namespace aspen::stores
