// The UDP and TCP sockets of one address, and the threads that serve them until it is destroyed.
#pragma once

#include <atomic>
#include <functional>
#include <thread>

#include "layers/dns/packet.hpp"
#include "layers/support/process.hpp"

namespace dns {

class Listener {
 public:
  // As dns::answer. Several threads call it at once.
  using Handler = std::function<size_t(std::string_view packet, Transport, uint32_t random, char* buffer)>;

  // `address` is IP:PORT; port 0 picks a free one. Errors: kInvalidArgument, kInUse, kPermissionDenied, kIo.
  Listener(const std::string& address, Handler handler, std::atomic_ref<uint64_t> queries);
  ~Listener();

  const std::string& address() const { return address_; }

 private:
  void bind_both(const std::string& address);
  void serve_udp() const;
  void serve_tcp() const;

  const Handler handler_;
  const std::atomic_ref<uint64_t> queries_;
  std::string address_;
  layers::Fd udp_, tcp_;
  std::atomic<bool> stopping_ = false;
  std::vector<std::jthread> threads_;
};

}  // namespace dns
