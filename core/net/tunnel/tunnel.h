// One tunnel on the event loop: drives a TunnelProtocol over a TCP connection.
//
// Packets that do not fit into its short queue are lost, as at a router, so that QUIC slows down.
//
// Thread safety: none; the loop's thread.
#pragma once

#include <deque>

#include "core/net/tunnel/tcp_stream.h"
#include "core/net/tunnel/tunnel_protocol.h"
#include "core/rt/loop.h"

namespace aspen::net {

class Tunnel {
 public:
  // What the tunnels of a socket share. The callbacks run from the loop.
  struct Context {
    rt::Loop& loop;
    std::function<void(Tunnel&)> readable;             // should call read()
    std::function<void(Tunnel&, const Error&)> ended;  // should destroy it
    Authorities authorities = {};
    Bytes read_buffer = {};
  };

  // It waits for dial().
  Tunnel(Context& context, uint64_t number, const Url& url, const std::optional<Url>& proxy);
  Tunnel(Context& context, uint64_t number, std::unique_ptr<TcpStream> accepted, const NodeId& self);

  // Tries the addresses in turn.
  void dial(const std::vector<Address>& addresses);
  void read(const WebSocket::Deliver& packet);
  void send(BytesView packet);
  void flush();
  // As in Tunnels.
  void note_use(TimeNs at);
  void close(Error why);

  uint64_t number() const { return number_; }
  const std::optional<Address>& dialed() const { return dialed_; }  // the latest one
  bool is_open() const { return protocol_.phase() == TunnelProtocol::Phase::open; }
  const NodeId& listener() const { return protocol_.listener(); }

 private:
  void dial_next(Error last);
  void watch(uint32_t events);
  void on_ready(uint32_t events);
  void continue_tls();
  Result<> write();
  size_t queue_bytes_max() const;
  void end();

  Context& context_;
  const uint64_t number_;
  TunnelProtocol protocol_;
  std::string proxy_;  // for errors
  std::deque<Address> untried_;
  std::optional<Address> dialed_;
  std::unique_ptr<TcpStream> stream_;
  std::optional<rt::FdWatch> watch_;
  uint32_t events_ = 0;
  bool connected_ = false;
  bool used_ = false;
  std::optional<Error> why_;
  rt::Timer next_address_{context_.loop.executor(), [this] { dial_next({Code::UNAVAILABLE, "no answer"}); }};
  rt::Timer end_{context_.loop.executor(), [this] { end(); }};
};

}  // namespace aspen::net
