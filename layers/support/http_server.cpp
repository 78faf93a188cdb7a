#include "layers/support/http_server.hpp"

#include <fcntl.h>
#include <microhttpd.h>
#include <netdb.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <aspen/plugin.hpp>
#include <charconv>
#include <cstring>

namespace layers {
namespace {

// The host, as in a URL, and the port.
std::pair<std::string, std::string> local_address(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  char host[NI_MAXHOST] = "", port[NI_MAXSERV] = "";
  getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size);
  getnameinfo(reinterpret_cast<sockaddr*>(&address), size, host, sizeof host, port, sizeof port,
              NI_NUMERICHOST | NI_NUMERICSERV);
  const std::string text = host;
  if (text.starts_with("::ffff:")) return {text.substr(7), port};
  return {address.ss_family == AF_INET6 ? "[" + text + "]" : text, port};
}

int socket_of(MHD_Connection* connection) {
  const auto* info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
  return info != nullptr ? info->connect_fd : -1;
}

// libmicrohttpd counts the time in a callback as the client's silence. Setting a timeout anew restarts it.
void restart_timeout(MHD_Connection* connection) {
  const auto* info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_TIMEOUT);
  if (info == nullptr) return;
  for (const unsigned seconds : {0U, info->connection_timeout})
    MHD_set_connection_option(connection, MHD_CONNECTION_OPTION_TIMEOUT, seconds);
}

HttpRequest read_head(MHD_Connection* connection, const char* method, const char* path) {
  HttpRequest request{method, path, {}, {}, local_address(socket_of(connection)).first, {}};
  const auto add = [](void* target, MHD_ValueKind kind, const char* key, size_t key_size, const char* value,
                      size_t value_size) {
    auto& into = *static_cast<HttpRequest*>(target);
    std::string name(key, key_size), text = value != nullptr ? std::string(value, value_size) : "";
    if (kind == MHD_GET_ARGUMENT_KIND) {
      if (!name.empty()) into.query.emplace(std::move(name), std::move(text));
    } else {
      for (char& letter : name) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
      if (const auto [entry, is_new] = into.headers.emplace(name, text); !is_new)
        entry->second += ", " + text;
    }
    return MHD_YES;
  };
  MHD_get_connection_values_n(connection, MHD_HEADER_KIND, add, &request);
  MHD_get_connection_values_n(connection, MHD_GET_ARGUMENT_KIND, add, &request);
  return request;
}

struct StreamedBody {
  MHD_Connection* connection;
  bool sized;  // otherwise it lasts until the client leaves
  std::string part;
  std::function<std::optional<std::string>()> more;
  size_t sent = 0;

  ssize_t read(char* buffer, size_t capacity) try {
    while (sent == part.size()) {
      pollfd client{sized ? -1 : socket_of(connection), POLLRDHUP, 0};
      std::optional<std::string> next = poll(&client, 1, 0) > 0 ? std::nullopt : more();
      restart_timeout(connection);
      if (!next) return sized ? MHD_CONTENT_READER_END_WITH_ERROR : MHD_CONTENT_READER_END_OF_STREAM;
      part = *std::move(next), sent = 0;
    }
    const size_t size = part.copy(buffer, capacity, sent);
    sent += size;
    return static_cast<ssize_t>(size);
  } catch (...) {
    return MHD_CONTENT_READER_END_WITH_ERROR;
  }
};

MHD_Result send_response(MHD_Connection* connection, HttpResponse answer) {
  MHD_Response* response = nullptr;
  if (answer.more) {
    auto* streamed =
        new StreamedBody{connection, answer.size.has_value(), std::move(answer.body), std::move(answer.more)};
    response = MHD_create_response_from_callback(
        answer.size.value_or(MHD_SIZE_UNKNOWN), answer.size ? 1 << 20 : 32 << 10,
        [](void* body, uint64_t, char* buffer, size_t size) {
          return static_cast<StreamedBody*>(body)->read(buffer, size);
        },
        streamed, [](void* body) { delete static_cast<StreamedBody*>(body); });
    if (response == nullptr) delete streamed;
  } else {
    response = MHD_create_response_from_buffer(answer.body.size(), answer.body.data(), MHD_RESPMEM_MUST_COPY);
  }
  if (response == nullptr) return MHD_NO;
  const bool complete = std::ranges::all_of(answer.headers, [&](const auto& header) {
    const auto& [name, value] = header;
    return value.empty() || MHD_add_response_header(response, name.c_str(), value.c_str()) == MHD_YES;
  });
  restart_timeout(connection);
  const MHD_Result queued = complete ? MHD_queue_response(connection, answer.status, response) : MHD_NO;
  MHD_destroy_response(response);
  return queued;
}

struct Exchange {
  HttpRequest request;
  std::unique_ptr<HttpUpload> upload{};
};

// libmicrohttpd calls it for the head, for each part of the body, and at the end.
MHD_Result on_request(void* target, MHD_Connection* connection, const char* path, const char* method,
                      const char*, const char* part, size_t* part_size, void** state) try {
  auto& handler = *static_cast<HttpHandler*>(target);
  const bool is_head = *state == nullptr;
  if (is_head) *state = new Exchange{read_head(connection, method, path)};
  auto& [request, upload] = *static_cast<Exchange*>(*state);
  if (is_head) {
    if (std::optional<HttpResponse> refusal = handler.screen(request))
      return send_response(connection, *std::move(refusal));
    upload = handler.upload(request);
    restart_timeout(connection);
    return MHD_YES;
  }
  if (*part_size == 0) return send_response(connection, upload ? upload->finish() : handler.answer(request));
  const std::string_view bytes(part, std::exchange(*part_size, 0));
  if (upload) {
    upload->receive(bytes);
    restart_timeout(connection);
    return MHD_YES;
  }
  // A chunked body states no length, and no response can be sent while it arrives.
  if (request.body.size() + bytes.size() > kHttpBodyBytesMax) return MHD_NO;
  request.body.append(bytes);
  return MHD_YES;
} catch (...) {
  return MHD_NO;  // no exception may pass through C
}

void on_completed(void*, MHD_Connection*, void** state, MHD_RequestTerminationCode) {
  delete static_cast<Exchange*>(std::exchange(*state, nullptr));
}

}  // namespace

HttpServer::HttpServer(const std::string& address, Fd given) : socket_(std::move(given)) {
  const size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  const std::string port = colon == address.npos ? "" : address.substr(colon + 1);
  uint16_t number = 0;
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (error != std::errc() || *end != '\0' || host.empty())
    throw aspen::UsageError("--listen is `" + address + "`; it must be HOST:PORT, such as 127.0.0.1:7780");
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const auto refusal = [&](aspen::Code code, const char* cause) {
    return aspen::Error(code, "cannot listen on " + address + ": " + cause +
                                  "; give --listen an address of this machine and a free TCP port");
  };
  const addrinfo wanted{.ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (const int status = getaddrinfo(host.c_str(), port.c_str(), &wanted, &found))
    throw refusal(aspen::Code::kInvalidArgument, gai_strerror(status));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  if (!socket_) socket_ = Fd(socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int on = 1, fd = socket_.get();
  if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      bind(fd, found->ai_addr, found->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0)
    throw refusal(errno == EADDRINUSE ? aspen::Code::kInUse : aspen::Code::kIo, std::strerror(errno));
  const auto [bound, bound_port] = local_address(fd);
  loopback_ = bound.starts_with("127.") || bound == "[::1]";
  authority_ = (bound == "0.0.0.0" ? "127.0.0.1" : bound == "[::]" ? "[::1]" : bound) + ":" + bound_port;
}

HttpServer::~HttpServer() {
  stop();
}

void HttpServer::start(HttpHandler& handler, HttpLimits limits) {
  // libmicrohttpd closes it. Given -1, it would listen on all addresses.
  const int listening = fcntl(socket_.get(), F_DUPFD_CLOEXEC, 0);
  if (listening < 0)
    throw aspen::Error(aspen::Code::kIo, "cannot serve " + authority_ + ": " + std::strerror(errno));
  daemon_ = MHD_start_daemon(MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC, 0,
                             nullptr, nullptr, on_request, &handler, MHD_OPTION_LISTEN_SOCKET, listening,
                             MHD_OPTION_CONNECTION_LIMIT, limits.connections, MHD_OPTION_CONNECTION_TIMEOUT,
                             limits.idle_seconds, MHD_OPTION_CONNECTION_MEMORY_LIMIT, limits.buffer_bytes,
                             MHD_OPTION_NOTIFY_COMPLETED, on_completed, nullptr, MHD_OPTION_END);
  if (daemon_ == nullptr)
    throw aspen::Error(aspen::Code::kIo, "cannot start the HTTP server on " + authority_);
  socket_ = Fd();
}

void HttpServer::stop() {
  if (daemon_ != nullptr) MHD_stop_daemon(std::exchange(daemon_, nullptr));
}

}  // namespace layers
