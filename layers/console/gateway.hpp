// Decides who may ask, and answers with the page or with a route of the API.
//
// The Host header must name this server, which defeats DNS rebinding. The Origin header, if there is one,
// must be this server or an allowed origin. Credentials are never cookies, so another site cannot make a
// browser send them.
//
// Thread safety: full.
#pragma once

#include "layers/console/http_server.hpp"
#include "layers/console/request.hpp"

namespace console {

inline constexpr size_t kStreamsMax = 64;
inline constexpr auto kHeartbeat = 10s;

std::string random_token();

class Gateway : public HttpHandler {
 public:
  // Requests end soon after `stop` is requested.
  Gateway(Settings settings, Clients& clients, std::stop_token stop);

  // A path that leads to the page with its token, once. Unlike the token, it may appear in a command line.
  std::string launch_path() const { return "/?launch=" + launch_code_; }

  std::optional<HttpResponse> screen(const HttpRequest& request) override;
  HttpResponse answer(const HttpRequest& request) override;

 private:
  void check_source(const HttpRequest& request) const;
  // Null for the console's own token.
  std::shared_ptr<const Client> ticket_holder(const HttpRequest& request);
  const Route& route_of(const HttpRequest& request) const;
  HttpResponse page(const HttpRequest& request);
  HttpResponse api(const HttpRequest& request);
  HttpResponse events(const Route& route, const Request& request);
  HttpResponse with_headers(const HttpRequest& request, HttpResponse response) const;

  const Settings settings_;
  Clients& clients_;
  const std::stop_token stop_;
  const std::string launch_code_ = random_token();
  std::atomic<bool> launched_ = false;
  std::atomic<size_t> streams_ = 0;
  Routes routes_;
};

}  // namespace console
