#include "core/net/tunnel/tcp_listener.h"

#include <sys/epoll.h>

#include <cstring>

#include "core/base/fork.h"

namespace aspen::net {
namespace {

constexpr int kListenBacklog = 512;
constexpr DurationNs kListenerPause = 20 * kMillisecond;

std::unexpected<Error> cannot_listen(std::string_view address) {
  if (errno == EADDRINUSE)
    return fail(Code::IN_USE, "TCP address {} is in use by another process; choose another port", address);
  return fail(errno == EADDRNOTAVAIL ? Code::INVALID_ARGUMENT : Code::IO,
              "cannot listen on TCP address {}: {}", address, std::strerror(errno));
}

}  // namespace

Result<std::unique_ptr<TcpListener>> TcpListener::open(rt::Loop& loop, std::string_view address,
                                                       std::function<void()> waiting) {
  ASPEN_TRY(const Address local, Address::resolve(address));
  const int fd =
      open_private([&] { return ::socket(local.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); });
  if (fd < 0) return cannot_listen(address);
  std::unique_ptr<TcpListener> made(new TcpListener(loop, fd));
  const int on = 1;
  const int off = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  if (::bind(fd, local.data(), local.size()) != 0 || ::listen(fd, kListenBacklog) != 0)
    return cannot_listen(address);
  made->watch_ = std::make_unique<rt::FdWatch>(loop, fd, EPOLLIN,
                                               [waiting = std::move(waiting)](uint32_t) { waiting(); });
  made->resume_ =
      std::make_unique<rt::Timer>(loop.executor(), [&watch = *made->watch_] { watch.set_events(EPOLLIN); });
  return made;
}

TcpListener::~TcpListener() {
  watch_.reset();
  close_private(fd_);
}

Address TcpListener::address() const {
  sockaddr_in6 bound{};
  socklen_t size = sizeof bound;
  getsockname(fd_, reinterpret_cast<sockaddr*>(&bound), &size);
  return Address(reinterpret_cast<const sockaddr*>(&bound));
}

std::unique_ptr<TcpStream> TcpListener::accept() {
  const int fd =
      open_private([this] { return ::accept4(fd_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC); });
  if (fd >= 0) return std::make_unique<TcpStream>(fd);
  if (errno != EAGAIN && errno != ECONNABORTED) pause();
  return nullptr;
}

void TcpListener::pause() {
  watch_->set_events(0);
  resume_->arm(loop_.executor().now() + kListenerPause);
}

}  // namespace aspen::net
