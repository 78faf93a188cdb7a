// The HTTP with which a tunnel begins: CONNECT to a proxy (RFC 9110, section 9.3.6), and the upgrade to
// WebSocket (RFC 6455, section 4).
#pragma once

#include <map>

#include "core/base/bytes.h"
#include "core/net/tunnel/url.h"

namespace aspen::net {

inline constexpr size_t kHttpHeadBytesMax = 16U << 10U;

struct HttpHead {
  unsigned status = 0;                                     // 0 in a request
  bool upgrade = false;                                    // to WebSocket
  bool get = false;                                        // the method of a request
  std::map<std::string, std::string, std::less<>> fields;  // by their names in lower case

  std::string field(std::string_view name) const;
};

class HttpHeadReader {
 public:
  // Consumes `input` up to the end of a request's or a response's head. Errors: PROTOCOL.
  Result<std::optional<HttpHead>> read(BytesView& input);

 private:
  Bytes text_;
};

Bytes connect_request(const Url& proxy, const Url& url);
// Errors: UNAVAILABLE.
Result<> check_connected(const HttpHead& response);

// `nonce` is 16 random bytes.
Bytes upgrade_request(const Url& url, BytesView nonce);
// Errors: UNAVAILABLE.
Result<> check_upgraded(const HttpHead& response, BytesView nonce);

struct UpgradeResponse {
  Bytes text;
  bool upgraded = false;
};
// A request without an upgrade gets an empty 200, for the health checks of load balancers.
UpgradeResponse upgrade_response(const Result<HttpHead>& request);

}  // namespace aspen::net
