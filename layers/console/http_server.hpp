// HTTP/1.1 on libmicrohttpd, with one thread per connection, so that a handler may block.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

struct MHD_Daemon;

namespace console {

inline constexpr unsigned kConnectionsMax = 256;
inline constexpr unsigned kIdleSeconds = 30;
inline constexpr size_t kHeadBytesMax = 32 << 10;
inline constexpr size_t kBodyBytesMax = 8 << 20;

struct HttpRequest {
  std::string method, path;
  std::map<std::string, std::string> headers;  // by names in lower case
  std::multimap<std::string, std::string> query;
  std::string local_host;  // the address that the client connected to, as in a URL
  std::string body;

  std::string header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? "" : found->second;
  }
};

struct HttpResponse {
  unsigned status = 200;
  std::map<std::string, std::string> headers{};
  std::string body{};
  // More of the body, which may be empty, or nothing at the end. It should return within a second.
  std::function<std::optional<std::string>()> more{};
};

// Neither function may throw.
class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  // Called before the body is read. A response refuses the request.
  virtual std::optional<HttpResponse> screen(const HttpRequest& request) = 0;
  virtual HttpResponse answer(const HttpRequest& request) = 0;
};

class HttpServer {
 public:
  // Binds HOST:PORT. Throws aspen::UsageError, or aspen::Error with kInUse or kIo.
  explicit HttpServer(const std::string& address);
  HttpServer(const HttpServer&) = delete;
  ~HttpServer();

  // As in a URL: the bound address, or that of loopback if it listens on all.
  const std::string& authority() const { return authority_; }
  bool loopback() const { return loopback_; }

  void start(HttpHandler& handler);
  // Waits for the running handlers.
  void stop();

 private:
  int socket_ = -1;
  std::string authority_;
  bool loopback_ = false;
  MHD_Daemon* daemon_ = nullptr;
};

}  // namespace console
