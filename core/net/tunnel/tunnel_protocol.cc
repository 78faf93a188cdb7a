#include "core/net/tunnel/tunnel_protocol.h"

namespace aspen::net {
namespace {

constexpr BytesView kGreeting = "aspen/1";  // and the node's id; later releases may append more

}  // namespace

TunnelProtocol::TunnelProtocol(rt::Env& env, Url url, const std::optional<Url>& proxy)
    : env_(env), phase_(Phase::proxy), url_(std::move(url)) {
  if (proxy) {
    output = connect_request(*proxy, url_);
  } else {
    reached_host();
  }
}

void TunnelProtocol::reached_host() {
  phase_ = Phase::tls;
  if (!url_.secure) secured();
}

void TunnelProtocol::secured() {
  std::array<uint8_t, 16> nonce{};
  env_.random(nonce.data(), nonce.size());
  nonce_ = as_bytes(nonce.data(), nonce.size());
  output += upgrade_request(url_, nonce_);
  phase_ = Phase::upgrade;
}

Result<> TunnelProtocol::receive(BytesView input, const WebSocket::Deliver& packet) {
  while (!frames_ && !input.empty()) {
    if (phase_ == Phase::tls) return fail(Code::PROTOCOL, "data arrived before the TLS handshake");
    const Result<std::optional<HttpHead>> read = head_.read(input);
    if (read && !*read) return {};
    const Result<HttpHead> head =
        read ? Result<HttpHead>(read->value_or(HttpHead())) : std::unexpected(read.error());
    ASPEN_CHECK(phase_ == Phase::request ? answer(head) : advance(head));
  }
  if (!frames_) return {};
  Result<> greeting;
  ASPEN_CHECK(frames_->receive(input, [&](BytesView message) {
    if (phase_ == Phase::open) {
      packet(message);
    } else if (greeting) {
      greeting = greeted(message);
    }
  }));
  return greeting;
}

Result<> TunnelProtocol::answer(const Result<HttpHead>& request) {
  const UpgradeResponse response = upgrade_response(request);
  output += response.text;
  if (!request) return std::unexpected(request.error());
  if (!response.upgraded) return fail(Code::PROTOCOL, "the request is not an upgrade to WebSocket");
  frames_.emplace(WebSocket::Side::server, env_, output).send(Bytes(kGreeting).append(listener_.view()));
  phase_ = Phase::open;
  return {};
}

Result<> TunnelProtocol::advance(const Result<HttpHead>& response) {
  if (!response) return std::unexpected(response.error());
  if (phase_ == Phase::proxy) {
    ASPEN_CHECK(check_connected(*response));
    reached_host();
    return {};
  }
  ASPEN_CHECK(check_upgraded(*response, nonce_));
  frames_.emplace(WebSocket::Side::client, env_, output);
  phase_ = Phase::greeting;
  return {};
}

Result<> TunnelProtocol::greeted(BytesView message) {
  if (!message.starts_with(kGreeting))
    return fail(Code::PROTOCOL, "the WebSocket server is not an aspen node");
  ASPEN_TRY(listener_, NodeId::from_bytes(message.substr(kGreeting.size(), NodeId::kSize)));
  phase_ = Phase::open;
  return {};
}

void TunnelProtocol::send(BytesView packet) {
  if (frames_ && phase_ == Phase::open) frames_->send(packet);
}

}  // namespace aspen::net
