// HTTP/1.1 on libmicrohttpd, with one thread per connection, so that a handler may block.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "layers/support/process.hpp"

struct MHD_Daemon;

namespace layers {

inline constexpr size_t kHttpBodyBytesMax = 8 << 20;  // unless it is an upload

struct HttpLimits {
  unsigned connections = 256;
  unsigned idle_seconds = 30;
  size_t buffer_bytes = 32 << 10;  // of a connection, which must hold a request's head
};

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
  std::optional<uint64_t> size{};  // of the whole body, if it has `more`
};

// Takes a request's body in parts. Neither function may throw.
class HttpUpload {
 public:
  virtual ~HttpUpload() = default;
  virtual void receive(std::string_view part) = 0;
  virtual HttpResponse finish() = 0;
};

// No function may throw.
class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  // Called before the body is read. A response refuses the request.
  virtual std::optional<HttpResponse> screen(const HttpRequest& /*request*/) { return std::nullopt; }
  // Null: the body is collected, and answer() gets it.
  virtual std::unique_ptr<HttpUpload> upload(const HttpRequest& /*request*/) { return nullptr; }
  virtual HttpResponse answer(const HttpRequest& request) = 0;
};

class HttpServer {
 public:
  // Binds HOST:PORT, with `socket` if there is one. Throws aspen::UsageError, or aspen::Error with kInUse or
  // kIo.
  explicit HttpServer(const std::string& address, Fd socket = Fd());
  HttpServer(const HttpServer&) = delete;
  ~HttpServer();

  // As in a URL: the bound address, or that of loopback if it listens on all.
  const std::string& authority() const { return authority_; }
  bool loopback() const { return loopback_; }

  void start(HttpHandler& handler, HttpLimits limits = {});
  // Waits for the running handlers.
  void stop();

 private:
  Fd socket_;
  std::string authority_;
  bool loopback_ = false;
  MHD_Daemon* daemon_ = nullptr;
};

}  // namespace layers
