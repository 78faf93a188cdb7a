// A node's connection to itself: streams that keep the contract of net::Stream, without a socket or a copy.
// It has no endpoint and carries no datagrams.
//
// Thread safety: none; the engine thread.
#pragma once

#include <list>

#include "core/module/module.h"

namespace aspen::module {

class Loopback final : public net::Connection {
 public:
  Loopback(rt::Executor& executor, const Identity& identity, std::vector<net::Subprotocol> subprotocols);
  ~Loopback();

  // Closes all streams, running their callbacks inside the call, and refuses new ones.
  void shut_down();

  net::Endpoint& endpoint() override;
  const NodeId& peer() const override { return identity_.id(); }
  net::ConnectionPhase phase() const override { return phase_; }
  bool dialed() const override { return true; }
  const crypto::Membership& membership() const override { return identity_.membership; }
  std::string remote_address() const override { return ""; }
  const char* path() const override { return "local"; }
  DurationNs round_trip() const override { return 0; }
  std::optional<uint32_t> version(uint64_t subprotocol) const override;
  Result<net::Stream*> open_stream(uint64_t subprotocol) override;
  Result<> send_datagram(uint64_t subprotocol, BytesView datagram) override;
  size_t datagram_bytes_max(uint64_t /*subprotocol*/) const override { return 0; }
  // Resets the streams; the connection stays usable.
  void close(Code code, std::string_view reason) override;

 private:
  class End;
  struct Pipe;

  void deliver(Pipe& pipe);

  rt::Executor& executor_;
  const Identity& identity_;
  std::vector<net::Subprotocol> subprotocols_;
  net::ConnectionPhase phase_ = net::ConnectionPhase::connected;
  std::list<Pipe> pipes_;
};

}  // namespace aspen::module
