#include "core/net/tunnel/handshake.h"

#include <gnutls/crypto.h>
#include <sodium.h>

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <sstream>

namespace aspen::net {
namespace {

namespace http = boost::beast::http;

constexpr size_t kEncodedNonceBytes = 24;

std::string to_base64(BytesView bytes) {
  std::string text(sodium_base64_encoded_len(bytes.size(), sodium_base64_VARIANT_ORIGINAL), '\0');
  sodium_bin2base64(text.data(), text.size(), byte_data(bytes), bytes.size(), sodium_base64_VARIANT_ORIGINAL);
  text.pop_back();
  return text;
}

std::string accept_value(const std::string& key) {
  const std::string text = key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  std::array<uint8_t, 20> digest{};
  gnutls_hash_fast(GNUTLS_DIG_SHA1, text.data(), text.size(), digest.data());
  return to_base64(as_bytes(digest.data(), digest.size()));
}

bool lists_upgrade(const std::string& options) {
  std::istringstream list(in_lower_case(options));
  for (std::string option; std::getline(list >> std::ws, option, ',');) {
    if (option.substr(0, option.find_last_not_of(" \t\r") + 1) == "upgrade") return true;
  }
  return false;
}

// Proxies and health checks send sloppy heads, which the parser refuses. So it gets a regular first line, and
// only the fields that a handshake reads.
Bytes relevant_part(const Bytes& text) {
  std::istringstream lines(text);
  std::string line;
  std::string first;
  std::string second;
  std::getline(lines, line);
  std::istringstream(line) >> first >> second;
  Bytes part = first.starts_with("HTTP/") ? fmt::format("HTTP/1.1 {} \r\n", second)
                                          : fmt::format("{} {} HTTP/1.1\r\n", first, second);
  while (std::getline(lines, line)) {
    for (std::string more; (lines.peek() == ' ' || lines.peek() == '\t') && std::getline(lines, more);)
      line += '\n' + more;
    const std::string name = in_lower_case(line.substr(0, line.find_first_of(": \t")));
    const std::string value = line.substr(line.find(':') + 1);
    if (name == "upgrade" || name.starts_with("sec-websocket-")) part += fmt::format("{}:{}\n", name, value);
    if ((name == "connection" || name == "proxy-connection") && lists_upgrade(value))
      part += "Connection: upgrade\r\n";
  }
  return part + "\r\n";
}

template <bool IsRequest>
Result<std::optional<HttpHead>> parse_head(BytesView text) {
  http::parser<IsRequest, http::empty_body> parser;
  parser.header_limit(2 * kHttpHeadBytesMax);
  boost::beast::error_code error;
  parser.put(boost::asio::const_buffer(text.data(), text.size()), error);
  if (!parser.is_header_done()) return fail(Code::PROTOCOL, "malformed HTTP: {}", error.message());
  HttpHead head;
  for (const auto& field : parser.get())
    head.fields[in_lower_case(std::string(field.name_string()))] = std::string(field.value());
  if constexpr (IsRequest) {
    head.get = parser.get().method() == http::verb::get;
  } else {
    head.status = parser.get().result_int();
  }
  head.upgrade = parser.upgrade() && (IsRequest || head.status == 101) &&
                 boost::beast::iequals(head.field("upgrade"), "websocket");
  return head;
}

std::string status_text(unsigned status) {
  const http::status known = http::int_to_status(status);
  return fmt::format("{} {}", status,
                     known != http::status::unknown ? std::string(http::obsolete_reason(known)) : "");
}

UpgradeResponse last_response(http::status status) {
  return {fmt::format(
      "HTTP/1.1 {}\r\nSec-WebSocket-Version: 13\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
      status_text(static_cast<unsigned>(status)))};
}

}  // namespace

std::string HttpHead::field(std::string_view name) const {
  const auto found = fields.find(name);
  return found != fields.end() ? found->second : std::string();
}

Result<std::optional<HttpHead>> HttpHeadReader::read(BytesView& input) {
  if (text_.empty() && !input.empty() && (input.front() < 'A' || input.front() > 'Z'))
    return fail(Code::PROTOCOL, "the other end does not speak plain HTTP");
  while (!input.empty()) {
    if (text_.size() >= kHttpHeadBytesMax)
      return fail(Code::PROTOCOL, "an HTTP head is over {} bytes", kHttpHeadBytesMax);
    if (input.front() == '\n' && !text_.ends_with('\r')) text_ += '\r';  // the parser insists on it
    text_ += input.front();
    input.remove_prefix(1);
    if (!text_.ends_with("\n\r\n")) continue;
    const Bytes text = relevant_part(std::exchange(text_, {}));
    return text.starts_with("HTTP/") ? parse_head<false>(text) : parse_head<true>(text);
  }
  return std::nullopt;
}

Bytes connect_request(const Url& proxy, const Url& url) {
  Bytes text = fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\nUser-Agent: aspen\r\n", url.host_port());
  if (const std::string& user = proxy.credentials; !user.empty())
    text +=
        fmt::format("Proxy-Authorization: Basic {}\r\n", to_base64(user.contains(':') ? user : user + ':'));
  return text + "\r\n";
}

Result<> check_connected(const HttpHead& response) {
  if (response.status / 100 == 2) return {};
  const http::status status = http::int_to_status(response.status);
  const bool asks =
      status == http::status::proxy_authentication_required || status == http::status::unauthorized;
  return fail(Code::UNAVAILABLE, "CONNECT was answered with {}; {}", status_text(response.status),
              asks ? "put a valid user:password@ into HTTPS_PROXY"
                   : "the proxy must allow and reach this host and port");
}

Bytes upgrade_request(const Url& url, BytesView nonce) {
  std::string host = url.host_port();
  if (url.port == (url.secure ? 443 : 80)) host.erase(host.rfind(':'));
  return fmt::format(
      "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: aspen\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
      "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {}\r\n\r\n",
      url.target, host, to_base64(nonce));
}

Result<> check_upgraded(const HttpHead& response, BytesView nonce) {
  if (!response.upgrade) {
    return fail(Code::UNAVAILABLE, "the upgrade to WebSocket was answered with {}{}",
                status_text(response.status),
                response.status == 200 ? "; a proxy must pass on the Upgrade and Connection headers" : "");
  }
  if (response.field("sec-websocket-accept") == accept_value(to_base64(nonce))) return {};
  return fail(Code::UNAVAILABLE, "the upgrade to WebSocket was answered with a wrong Sec-WebSocket-Accept");
}

UpgradeResponse upgrade_response(const Result<HttpHead>& request) {
  if (!request || request->status != 0) return last_response(http::status::bad_request);
  if (!request->upgrade) return last_response(http::status::ok);
  const std::string key = request->field("sec-websocket-key");
  if (!request->get || key.size() != kEncodedNonceBytes) return last_response(http::status::bad_request);
  if (request->field("sec-websocket-version") != "13") return last_response(http::status::upgrade_required);
  return {fmt::format("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                      "Sec-WebSocket-Accept: {}\r\n\r\n",
                      accept_value(key)),
          true};
}

}  // namespace aspen::net
