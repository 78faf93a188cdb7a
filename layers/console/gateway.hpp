// Decides who may ask, and answers with the page or with a route of the API.
//
// The Host header must name this server, which defeats DNS rebinding. The Origin header, if there is one,
// must be this server, an allowed host or an allowed origin. Credentials are never cookies, so another site
// cannot make a browser send them.
//
// Thread safety: full.
#pragma once

#include "layers/console/request.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/http_server.hpp"

namespace console {

inline constexpr size_t kStreamsMax = 64;
inline constexpr auto kHeartbeat = 10s;

class Gateway : public layers::HttpHandler {
 public:
  // Requests end soon after `stop` is requested.
  Gateway(Settings settings, Clients& clients, std::stop_token stop);

  // A path that leads to the page with its token, once. Unlike the token, it may appear in a command line.
  std::string launch_path() const { return "/?launch=" + launch_code_; }

  std::optional<layers::HttpResponse> screen(const layers::HttpRequest& request) override;
  layers::HttpResponse answer(const layers::HttpRequest& request) override;

 private:
  void check_source(const layers::HttpRequest& request) const;
  // Null for the console's own token.
  std::shared_ptr<const Client> ticket_holder(const layers::HttpRequest& request);
  const Route& route_of(const layers::HttpRequest& request) const;
  layers::HttpResponse page(const layers::HttpRequest& request);
  layers::HttpResponse api(const layers::HttpRequest& request);
  layers::HttpResponse events(const Route& route, const Request& request);
  layers::HttpResponse with_headers(const layers::HttpRequest& request, layers::HttpResponse response) const;

  const Settings settings_;
  Clients& clients_;
  const std::stop_token stop_;
  const std::string launch_code_ = layers::random_hex(24);
  std::atomic<bool> launched_ = false;
  std::atomic<size_t> streams_ = 0;
  Routes routes_;
};

}  // namespace console
