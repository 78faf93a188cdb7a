// What one end of a tunnel says and expects, without I/O.
//
//   dialer:    [proxy] -> [tls] -> upgrade -> greeting -> open
//   listener:  request -> open
//
// The listener greets with its node id, because a load balancer may have chosen any of several nodes.
//
// Thread safety: none.
#pragma once

#include "core/base/node_id.h"
#include "core/net/tunnel/handshake.h"
#include "core/net/tunnel/websocket.h"

namespace aspen::net {

class TunnelProtocol {
 public:
  enum class Phase : uint8_t { proxy, tls, upgrade, greeting, request, open };

  TunnelProtocol(rt::Env& env, Url url, const std::optional<Url>& proxy);
  TunnelProtocol(rt::Env& env, const NodeId& listener) : env_(env), listener_(listener) {}

  Phase phase() const { return phase_; }
  const Url& url() const { return url_; }
  // A dialer knows it once the tunnel is open.
  const NodeId& listener() const { return listener_; }

  // Ends the phase `tls`, in which the driver makes the handshake.
  void secured();
  // After an error, the driver writes what it can of `output` and closes the connection.
  Result<> receive(BytesView input, const WebSocket::Deliver& packet);
  // The packet is lost unless the tunnel is open.
  void send(BytesView packet);

  Bytes output;  // the driver removes what it has written

 private:
  void reached_host();
  Result<> answer(const Result<HttpHead>& request);
  Result<> advance(const Result<HttpHead>& response);
  Result<> greeted(BytesView message);

  rt::Env& env_;
  Phase phase_ = Phase::request;
  Url url_;
  NodeId listener_;
  Bytes nonce_;
  HttpHeadReader head_;
  std::optional<WebSocket> frames_;
};

}  // namespace aspen::net
