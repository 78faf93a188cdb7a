#include "core/net/tunnel/tunnel.h"

#include <sys/epoll.h>

#include "core/net/tunnel/tunnels.h"

namespace aspen::net {
namespace {

constexpr size_t kTunnelQueueBytesMax = 256U << 10U;
constexpr size_t kStrangerQueueBytesMax = 16U << 10U;
constexpr size_t kTunnelWriteBytes = 60U << 10U;  // leave at once, so that both ends have work
constexpr size_t kTunnelReadBytes = 128U << 10U;
constexpr size_t kStrangerReadBytes = 16U << 10U;
constexpr DurationNs kAddressPatience = 500 * kMillisecond;  // if the host has another one

}  // namespace

Tunnel::Tunnel(Context& context, uint64_t number, const Url& url, const std::optional<Url>& proxy)
    : context_(context),
      number_(number),
      protocol_(context.loop.executor().env(), url, proxy),
      proxy_(proxy ? proxy->host_port() : "") {
  // A proxy may take seconds, and the QUIC handshake needs its own time after that.
  end_.arm(context_.loop.executor().now() + (2 * kTunnelUnusedTime));
}

Tunnel::Tunnel(Context& context, uint64_t number, std::unique_ptr<TcpStream> accepted, const NodeId& self)
    : context_(context),
      number_(number),
      protocol_(context.loop.executor().env(), self),
      stream_(std::move(accepted)),
      connected_(true) {
  end_.arm(context_.loop.executor().now() + kTunnelUnusedTime);
  watch(EPOLLIN);
}

void Tunnel::dial(const std::vector<Address>& addresses) {
  untried_.assign(addresses.begin(), addresses.end());
  dial_next({Code::UNAVAILABLE, "the host name has no address"});
}

void Tunnel::dial_next(Error last) {
  watch_.reset();
  next_address_.disarm();
  while (!untried_.empty() && !why_) {
    Result<std::unique_ptr<TcpStream>> dialed = TcpStream::dial(untried_.front());
    dialed_ = untried_.front();
    untried_.pop_front();
    if (dialed) {
      stream_ = *std::move(dialed);
      if (!untried_.empty()) next_address_.arm(context_.loop.executor().now() + kAddressPatience);
      return watch(EPOLLOUT);
    }
    last = dialed.error();
  }
  close(std::move(last));
}

void Tunnel::watch(uint32_t events) {
  if (!watch_) {
    watch_.emplace(context_.loop, stream_->fd(), events, [this](uint32_t ready) { on_ready(ready); });
  } else if (events != events_) {
    watch_->set_events(events);
  }
  events_ = events;
}

void Tunnel::on_ready(uint32_t events) {
  if (!connected_) {
    if (const Result<> dialed = stream_->connected(); !dialed) return dial_next(dialed.error());
    next_address_.disarm();
    connected_ = true;
  }
  if (events != EPOLLOUT && protocol_.phase() != TunnelProtocol::Phase::tls) context_.readable(*this);
  if (!why_ && protocol_.phase() == TunnelProtocol::Phase::tls) continue_tls();
  flush();
}

void Tunnel::continue_tls() {
  const Result<bool> secured = stream_->secure(context_.authorities, protocol_.url().host);
  if (!secured) return close(secured.error());
  if (*secured) protocol_.secured();
}

void Tunnel::read(const WebSocket::Deliver& packet) {
  Bytes& buffer = context_.read_buffer;
  buffer.resize(kTunnelReadBytes);
  const Result<size_t> size = stream_->read({buffer.data(), used_ ? buffer.size() : kStrangerReadBytes});
  if (!size) return close(size.error());
  if (const Result<> valid = protocol_.receive({buffer.data(), *size}, packet); !valid) {
    flush();
    return close(valid.error());
  }
  if (protocol_.output.size() > queue_bytes_max() + (2 * kTunnelPacketBytesMax))
    close({Code::PROTOCOL, "the other end sends pings, and does not read the answers"});
}

size_t Tunnel::queue_bytes_max() const {
  return used_ ? kTunnelQueueBytesMax : kStrangerQueueBytesMax;
}

void Tunnel::send(BytesView packet) {
  if (protocol_.output.size() >= queue_bytes_max()) return;
  protocol_.send(packet);
  if (protocol_.output.size() >= kTunnelWriteBytes && (events_ & EPOLLOUT) == 0) flush();
}

void Tunnel::flush() {
  if (why_ || !connected_) return;
  if (const Result<> written = write(); !written) return close(written.error());
  watch(protocol_.output.empty() ? EPOLLIN : EPOLLIN | EPOLLOUT);
}

Result<> Tunnel::write() {
  BytesView rest = protocol_.output;
  while (!rest.empty()) {
    ASPEN_TRY(const size_t size, stream_->write(rest));
    if (size == 0) break;
    rest.remove_prefix(size);
  }
  protocol_.output.erase(0, protocol_.output.size() - rest.size());
  return {};
}

void Tunnel::note_use(TimeNs at) {
  used_ = true;
  if (protocol_.output.empty()) protocol_.output.shrink_to_fit();
  if (!why_) end_.arm(at + kTunnelUnusedTime);
}

void Tunnel::close(Error why) {
  if (why_) return;
  why_ = std::move(why);
  watch_.reset();
  end_.arm(context_.loop.executor().now());
}

void Tunnel::end() {
  Error why = why_.value_or(Error(Code::UNAVAILABLE, is_open() ? "no connection uses it" : "no answer"));
  if (protocol_.phase() == TunnelProtocol::Phase::proxy)
    why.message = fmt::format("proxy {}: {}", proxy_, why.message);
  context_.ended(*this, why);
}

}  // namespace aspen::net
