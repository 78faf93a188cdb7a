#include "core/net/tunnel/handshake.h"

#include <gnutls/crypto.h>
#include <http_parser.h>
#include <sodium.h>
#include <strings.h>

namespace aspen::net {
namespace {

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

Result<HttpHead> parse_head(BytesView text) {
  struct Progress {
    HttpHead head;
    std::string name;
  } progress;
  http_parser_settings settings{};
  settings.on_header_field = [](http_parser* parser, const char* at, size_t size) {
    for (char& letter : static_cast<Progress*>(parser->data)->name.assign(at, size))
      letter = static_cast<char>(letter | ' ');  // lowers letters, and keeps digits and hyphens
    return 0;
  };
  settings.on_header_value = [](http_parser* parser, const char* at, size_t size) {
    auto& [head, name] = *static_cast<Progress*>(parser->data);
    const std::string_view value(at, size);
    head.fields[name] = value.substr(0, value.find_last_not_of(" \t") + 1);
    return 0;
  };
  http_parser parser{};
  http_parser_init(&parser, text.starts_with("HTTP/") ? HTTP_RESPONSE : HTTP_REQUEST);
  parser.data = &progress;
  http_parser_execute(&parser, &settings, text.data(), text.size());
  if (const http_errno error = HTTP_PARSER_ERRNO(&parser); error != HPE_OK)
    return fail(Code::PROTOCOL, "malformed HTTP: {}", http_errno_description(error));
  HttpHead& head = progress.head;
  head.status = parser.status_code;
  head.get = head.status == 0 && parser.method == HTTP_GET;
  head.upgrade = parser.upgrade != 0 && strcasecmp(head.field("upgrade").c_str(), "websocket") == 0;
  return head;
}

std::string status_text(unsigned status) {
  constexpr unsigned kKnownMax = 511;
  return fmt::format("{} {}", status, status <= kKnownMax ? http_status_str(http_status(status)) : "");
}

UpgradeResponse last_response(unsigned status) {
  return {fmt::format(
      "HTTP/1.1 {}\r\nSec-WebSocket-Version: 13\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
      status_text(status))};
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
    if (text_.size() == kHttpHeadBytesMax)
      return fail(Code::PROTOCOL, "an HTTP head is over {} bytes", kHttpHeadBytesMax);
    text_ += input.front();
    input.remove_prefix(1);
    if (text_.ends_with("\n\r\n") || text_.ends_with("\n\n")) return parse_head(std::exchange(text_, {}));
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
  const bool asks = response.status == HTTP_STATUS_PROXY_AUTHENTICATION_REQUIRED ||
                    response.status == HTTP_STATUS_UNAUTHORIZED;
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
    return fail(
        Code::UNAVAILABLE, "the upgrade to WebSocket was answered with {}{}", status_text(response.status),
        response.status == HTTP_STATUS_OK ? "; a proxy must pass on the Upgrade and Connection headers" : "");
  }
  if (response.field("sec-websocket-accept") == accept_value(to_base64(nonce))) return {};
  return fail(Code::UNAVAILABLE, "the upgrade to WebSocket was answered with a wrong Sec-WebSocket-Accept");
}

UpgradeResponse upgrade_response(const Result<HttpHead>& request) {
  if (!request || request->status != 0) return last_response(HTTP_STATUS_BAD_REQUEST);
  if (!request->upgrade) return last_response(HTTP_STATUS_OK);
  const std::string key = request->field("sec-websocket-key");
  if (!request->get || key.size() != kEncodedNonceBytes) return last_response(HTTP_STATUS_BAD_REQUEST);
  if (request->field("sec-websocket-version") != "13") return last_response(HTTP_STATUS_UPGRADE_REQUIRED);
  return {fmt::format("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                      "Sec-WebSocket-Accept: {}\r\n\r\n",
                      accept_value(key)),
          true};
}

}  // namespace aspen::net
