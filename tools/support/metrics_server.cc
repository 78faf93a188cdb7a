#include "tools/support/metrics_server.h"

#include <microhttpd.h>
#include <netdb.h>
#include <unistd.h>

#include <charconv>
#include <cstring>
#include <mutex>

namespace aspen::tools {
namespace {

constexpr unsigned kHttpConnectionsMax = 64;
constexpr unsigned kHttpConnectionsPerHostMax = 16;
constexpr unsigned kHttpIdleSeconds = 10;
// /readyz waits a third of it for the quorum, which is within the 1 s that a probe waits by default.
constexpr int64_t kHttpAnswerNs = 2'400'000'000;

Result<int> listen_tcp(const std::string& address) {
  const size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  const std::string port = colon == std::string::npos ? "" : address.substr(colon + 1);
  uint16_t number = 0;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (error != std::errc() || *end != '\0')
    return fail(kUsage, "--metrics-listen is `{}`; it must be HOST:PORT, such as 127.0.0.1:9464", address);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const auto refuse = [&](int32_t code, const char* why) {
    return fail_hint(code, fmt::format("cannot serve metrics on {}: {}", address, why),
                     "give --metrics-listen an address of this machine and a free TCP port");
  };
  const addrinfo wanted{.ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (const int status = getaddrinfo(host.empty() ? "0.0.0.0" : host.c_str(), port.c_str(), &wanted, &found))
    return refuse(ASPEN_INVALID_ARGUMENT, gai_strerror(status));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  const int fd = ::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1;
  if (fd >= 0 && ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
      ::bind(fd, found->ai_addr, found->ai_addrlen) == 0 && ::listen(fd, SOMAXCONN) == 0)
    return fd;
  const int cause = errno;
  if (fd >= 0) ::close(fd);
  return refuse(cause == EADDRINUSE ? ASPEN_IN_USE : ASPEN_IO, std::strerror(cause));
}

std::string bound_address(int fd) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  char host[NI_MAXHOST] = "", port[NI_MAXSERV] = "";
  ::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size);
  ::getnameinfo(reinterpret_cast<sockaddr*>(&address), size, host, sizeof host, port, sizeof port,
                NI_NUMERICHOST | NI_NUMERICSERV);
  return address.ss_family == AF_INET6 ? fmt::format("[{}]:{}", host, port)
                                       : fmt::format("{}:{}", host, port);
}

MHD_Result answer_http(void* server, MHD_Connection* connection, const char* path, const char* method,
                       const char*, const char*, size_t*, void**) {
  const bool reads = std::strcmp(method, "GET") == 0 || std::strcmp(method, "HEAD") == 0;
  MetricsServer::Page page = reads ? static_cast<MetricsServer*>(server)->get(path)
                                   : MetricsServer::Page{MHD_HTTP_METHOD_NOT_ALLOWED, "use GET\n"};
  MHD_Response* response =
      MHD_create_response_from_buffer(page.text.size(), page.text.data(), MHD_RESPMEM_MUST_COPY);
  if (response == nullptr) return MHD_NO;
  MHD_add_response_header(response, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
  MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
  MHD_add_response_header(response, "Allow", "GET, HEAD");
  const MHD_Result queued = MHD_queue_response(connection, page.status, response);
  MHD_destroy_response(response);
  return queued;
}

}  // namespace

std::string_view reply_text(const Op& op) {
  size_t size = 0;
  const void* data = aspen_op_reply(op.get(), &size);
  return {static_cast<const char*>(data), size};
}

MetricsServer::~MetricsServer() {
  if (daemon_ != nullptr) MHD_stop_daemon(daemon_);
}

Result<std::string> MetricsServer::listen(const std::string& address) {
  TOOLS_TRY(const int fd, listen_tcp(address));
  daemon_ =
      MHD_start_daemon(MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC, 0, nullptr,
                       nullptr, answer_http, this, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
                       kHttpConnectionsMax, MHD_OPTION_PER_IP_CONNECTION_LIMIT, kHttpConnectionsPerHostMax,
                       MHD_OPTION_CONNECTION_TIMEOUT, kHttpIdleSeconds, MHD_OPTION_END);
  if (daemon_ == nullptr) return fail(ASPEN_IO, "cannot start the HTTP server on {}", address);
  return bound_address(fd);
}

void MetricsServer::attach(aspen_node_t* node) {
  node_ = node;  // first, so that a stream of requests cannot hold the lock for ever
  const std::unique_lock drained(users_);
}

MetricsServer::Page MetricsServer::get(std::string_view path) {
  if (path != "/metrics" && path != "/healthz" && path != "/readyz")
    return {MHD_HTTP_NOT_FOUND, "the pages are /metrics, /healthz and /readyz\n"};
  const std::shared_lock lock(users_);
  aspen_node_t* node = node_;
  if (node == nullptr && path == "/healthz") return {MHD_HTTP_OK, "ok\n"};
  if (node == nullptr) return {MHD_HTTP_SERVICE_UNAVAILABLE, "the node is starting or stopping\n"};
  aspen_health_options_t options;
  aspen_health_options_init(&options, sizeof options);
  options.timeout_ns = kHttpAnswerNs;
  aspen_op_t* raw = nullptr;
  if (path == "/metrics") aspen_metrics_text(node, nullptr, nullptr, 0, &raw);
  if (path == "/healthz") aspen_node_status(node, kHttpAnswerNs, nullptr, 0, &raw);
  if (path == "/readyz") aspen_health_ready(node, &options, nullptr, 0, &raw);
  const Op op(raw);
  // Timed here too, because an engine that is stuck enforces no deadline.
  if (op) aspen_op_wait(raw, kHttpAnswerNs);
  if (!op || !aspen_op_done(raw)) return {MHD_HTTP_SERVICE_UNAVAILABLE, "the engine does not answer\n"};
  if (aspen_op_status(raw) != ASPEN_OK)
    return {MHD_HTTP_SERVICE_UNAVAILABLE, failure_of(raw, Kind::READ).message + "\n"};
  return {MHD_HTTP_OK, std::string(path == "/metrics" ? reply_text(op) : "ok\n")};
}

}  // namespace aspen::tools
