// The URL of a tunnel, and the proxy that the environment prescribes for it.
#pragma once

#include <optional>
#include <string>

#include "core/base/error.h"

namespace aspen::net {

// Of ASCII letters.
std::string in_lower_case(std::string text);

struct Url {
  bool secure = false;
  std::string host;  // without brackets
  uint16_t port = 0;
  std::string target;       // the path and the query
  std::string credentials;  // "user:password", of a proxy

  std::string host_port() const;
};

// "ws://host[:port][/path]" or the same with "wss". Errors: INVALID_ARGUMENT.
Result<Url> parse_tunnel_url(std::string_view text);

struct ProxySettings {
  std::string proxy;       // "[http://][user:password@]host[:port]", or empty
  std::string exceptions;  // domains, addresses and networks with commas between them, or "*"

  // HTTPS_PROXY and NO_PROXY. As for curl, the names in lower case come first.
  static ProxySettings from_environment();
  // Nothing for a direct connection. Errors: INVALID_ARGUMENT, which never repeats the password.
  Result<std::optional<Url>> proxy_for(const Url& url) const;
};

}  // namespace aspen::net
