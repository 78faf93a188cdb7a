#include "core/modules/collections/probe.h"

#include <poll.h>
#include <unistd.h>

#include <future>
#include <system_error>

#include "core/base/blocked_signals.h"
#include "core/base/no_thread.h"
#include "core/net/address.h"

namespace aspen::collections {
namespace {

using ProbeAddresses = Result<std::vector<net::Address>>;

struct ProbeSocket {
  explicit ProbeSocket(int family) : fd(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {}
  ProbeSocket(const ProbeSocket&) = delete;
  ProbeSocket& operator=(const ProbeSocket&) = delete;
  ~ProbeSocket() {
    if (fd >= 0) ::close(fd);
  }
  bool is_ready(short events) const {
    pollfd entry{fd, events, 0};
    return poll(&entry, 1, 0) > 0;
  }
  const int fd;
};

// False if `due` came first.
rt::Task<Result<bool>> poll_until(rt::Cx& cx, TimeNs due, std::function<bool()> ready) {
  for (DurationNs pause = kMillisecond; !ready(); pause = std::min(2 * pause, 50 * kMillisecond)) {
    if (cx.now() >= due) co_return false;
    ASPEN_CO_CHECK(co_await cx.sleep(pause));
  }
  co_return true;
}

// getaddrinfo cannot be cancelled, so a name gets a detached thread.
Result<std::future<ProbeAddresses>> start_look_up(const std::string& name) {
  std::promise<ProbeAddresses> promise;
  std::future<ProbeAddresses> future = promise.get_future();
  if (const Result<net::Address> numeric = net::Address::parse(name)) {
    promise.set_value(std::vector{*numeric});
    return future;
  }
  try {
    const BlockedSignals blocked;
    std::thread([name, promise = std::move(promise)]() mutable {
      promise.set_value(net::Address::resolve_all(name));
    }).detach();
  } catch (const std::system_error& error) {
    return no_thread(error);
  }
  return future;
}

rt::Task<Result<std::string>> probe_address(rt::Cx& cx, TimeNs due, net::Address address,
                                            std::string request) {
  const auto reason = [](int number) { return std::generic_category().message(number); };
  const ProbeSocket socket(address.family());
  if (socket.fd < 0 || (connect(socket.fd, address.data(), address.size()) != 0 && errno != EINPROGRESS))
    co_return reason(errno);
  ASPEN_CO_TRY(const bool connected, co_await poll_until(cx, due, [&] { return socket.is_ready(POLLOUT); }));
  if (!connected) co_return std::string("the connection timed out");
  int error = 0;
  socklen_t size = sizeof error;
  getsockopt(socket.fd, SOL_SOCKET, SO_ERROR, &error, &size);
  if (error != 0) co_return reason(error);
  if (request.empty()) co_return std::string();

  if (send(socket.fd, request.data(), request.size(), MSG_NOSIGNAL) < 0) co_return reason(errno);
  constexpr size_t kStatusAt = std::string_view("HTTP/1.1 ").size();
  std::string answer;
  while (answer.size() < kStatusAt + 3) {
    ASPEN_CO_TRY(const bool readable, co_await poll_until(cx, due, [&] { return socket.is_ready(POLLIN); }));
    if (!readable) co_return std::string("the answer timed out");
    std::array<char, 4096> buffer{};
    const ssize_t count = recv(socket.fd, buffer.data(), buffer.size(), 0);
    if (count <= 0) co_return std::string("the connection closed without an answer");
    answer.append(buffer.data(), static_cast<size_t>(count));
  }
  const std::string status = answer.substr(kStatusAt, 3);
  if (!answer.starts_with("HTTP/1.") || status.find_first_not_of("0123456789") != std::string::npos)
    co_return std::string("the answer is not HTTP");
  co_return status[0] == '2' || status[0] == '3' ? std::string() : "HTTP status " + status;
}

}  // namespace

Result<Probe> Probe::parse(std::string_view text, std::string_view address) {
  const bool http = text == "http" || text.starts_with("http://");
  if (!http && text != "tcp" && !text.starts_with("tcp://")) {
    return fail(Code::INVALID_ARGUMENT,
                "a probe is tcp, http, tcp://HOST:PORT or http://HOST:PORT/PATH; there is no TLS");
  }
  std::string_view target = text.contains("://") ? text : address;
  if (target.size() > kBytesMax ||
      std::ranges::any_of(target, [](char letter) { return letter <= ' ' || letter > '~'; })) {
    return fail(Code::INVALID_ARGUMENT, "a probe has at most {} printable ASCII characters, and no spaces",
                kBytesMax);
  }
  const bool plain = target.starts_with("http://");
  if (const size_t scheme = target.find("://"); scheme != std::string_view::npos) {
    if (http && !plain)
      return fail(Code::INVALID_ARGUMENT, "the address is not an http:// URL; give the probe its own URL");
    target.remove_prefix(scheme + 3);
  }
  const size_t slash = std::min(target.find('/'), target.size());
  const std::string_view host = target.substr(0, slash);
  if (host.contains('@'))
    return fail(Code::INVALID_ARGUMENT, "a probe cannot log in; give it a URL without a user and password");
  Probe probe{.host_port = std::string(host)};
  if (plain && (!host.contains(':') || host.ends_with(']'))) probe.host_port += ":80";
  if (!net::split_host_port(probe.host_port))
    return fail(Code::INVALID_ARGUMENT, "cannot probe \"{}\"; give the probe a URL with HOST:PORT", host);
  if (http) {
    probe.request =
        fmt::format("GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: aspen\r\nConnection: close\r\n\r\n",
                    slash < target.size() ? target.substr(slash) : "/", host);
  }
  return probe;
}

rt::Task<Result<std::string>> Probe::check(rt::Cx& cx) const {
  const TimeNs due = cx.after(kTimeMax);
  Result<std::future<ProbeAddresses>> started = start_look_up(host_port);
  if (!started) co_return started.error().message;
  std::future<ProbeAddresses>& look_up = *started;
  const auto is_known = [&] {
    return look_up.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  };
  ASPEN_CO_TRY(const bool known, co_await poll_until(cx, due, is_known));
  if (!known) co_return std::string("the name lookup timed out");
  const ProbeAddresses addresses = look_up.get();
  if (!addresses) co_return std::string("the name does not resolve");
  std::string why;
  for (size_t i = 0; i < addresses->size(); ++i) {
    const DurationNs share =
        std::max<DurationNs>(due - cx.now(), 0) / static_cast<DurationNs>(addresses->size() - i);
    ASPEN_CO_TRY(why, co_await probe_address(cx, cx.after(share), (*addresses)[i], request));
    if (why.empty()) break;
  }
  co_return why;
}

}  // namespace aspen::collections
