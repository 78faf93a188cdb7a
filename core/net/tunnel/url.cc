#include "core/net/tunnel/url.h"

#include <arpa/inet.h>
#include <http_parser.h>

#include <algorithm>
#include <charconv>
#include <ranges>

#include "core/base/limits.h"
#include "core/base/printable.h"
#include "core/net/tunnel/tunnels.h"

namespace aspen::net {
namespace {

constexpr size_t kUrlBytesMax = 4096;

std::string in_lower_case(std::string text) {
  for (char& letter : text) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return text;
}

bool parse_number(std::string_view text, uint8_t& number, int base = 10) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base);
  return error == std::errc() && end == text.end();
}

std::string without_escapes(std::string_view text) {
  std::string plain;
  while (!text.empty()) {
    uint8_t byte = 0;
    const bool escaped = text.size() >= 3 && text[0] == '%' && parse_number(text.substr(1, 2), byte, 16);
    plain += escaped ? static_cast<char>(byte) : text[0];
    text.remove_prefix(escaped ? 3 : 1);
  }
  return plain;
}

std::optional<Url> parse_any_url(std::string_view text) {
  http_parser_url parts{};
  const bool plain =
      std::ranges::all_of(text, [](char one) { return one > ' ' && one <= '~' && one != '#'; });
  if (!plain || text.size() > kUrlBytesMax || http_parser_parse_url(text.data(), text.size(), 0, &parts) != 0)
    return std::nullopt;
  const auto part = [&](http_parser_url_fields field) {
    return std::string(text.substr(parts.field_data[field].off, parts.field_data[field].len));
  };
  Url url{.secure = part(UF_SCHEMA) == "wss",
          .host = in_lower_case(part(UF_HOST)),
          .port = parts.port,
          .target = part(UF_PATH).empty() ? "/" : part(UF_PATH),
          .credentials = without_escapes(part(UF_USERINFO))};
  if (part(UF_PORT).empty()) url.port = url.secure ? 443 : 80;
  if (!part(UF_QUERY).empty()) url.target += "?" + part(UF_QUERY);
  return url.port != 0 ? std::optional(url) : std::nullopt;
}

// `network` is such as "10.0.0.0/8".
bool is_in_network(const std::string& host, const std::string& network) {
  const size_t slash = network.find('/');
  const int family = host.contains(':') ? AF_INET6 : AF_INET;
  std::array<uint8_t, sizeof(in6_addr)> address{};
  std::array<uint8_t, sizeof(in6_addr)> prefix{};
  uint8_t bits = 0;
  if (!parse_number(network.substr(slash + 1), bits) || bits > 8 * address.size() ||
      inet_pton(family, host.c_str(), address.data()) != 1 ||
      inet_pton(family, network.substr(0, slash).c_str(), prefix.data()) != 1) {
    return false;
  }
  for (size_t bit = 0; bit < bits; ++bit) {
    if (((address[bit / 8] ^ prefix[bit / 8]) & (0x80U >> (bit % 8))) != 0) return false;
  }
  return true;
}

bool is_exception(const Url& url, std::string entry) {
  if (entry == "*") return true;
  if (entry.contains('/')) return is_in_network(url.host, entry);
  entry.erase(0, entry.find_first_not_of("*."));
  const auto matches = [&](const std::string& name) { return ("." + name).ends_with("." + entry); };
  return !entry.empty() && (matches(url.host) || matches(url.host_port()));
}

std::string first_variable(std::initializer_list<const char*> names) {
  for (const char* name : names) {
    if (const char* value = std::getenv(name); value != nullptr && *value != '\0') return value;
  }
  return {};
}

}  // namespace

std::string Url::host_port() const {
  return host.contains(':') ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
}

Result<Url> parse_tunnel_url(std::string_view text) {
  if (text.size() > limits::kAddressBytesMax)
    return fail(Code::INVALID_ARGUMENT, "a URL is {} bytes; at most {}", text.size(),
                limits::kAddressBytesMax);
  const std::optional<Url> url = parse_any_url(text);
  if (url && !url->credentials.empty())
    return fail(Code::INVALID_ARGUMENT,
                "the URL has a user or a password; leave them out, as all nodes see it");
  if (url && is_tunnel_url(text)) return *url;
  return fail(Code::INVALID_ARGUMENT,
              "\"{}\" is not a WebSocket URL; write ws://host:port/path, or wss://host/path for TLS",
              printable_message(text));
}

ProxySettings ProxySettings::from_environment() {
  return {first_variable({"https_proxy", "HTTPS_PROXY"}), first_variable({"no_proxy", "NO_PROXY"})};
}

Result<std::optional<Url>> ProxySettings::proxy_for(const Url& url) const {
  if (proxy.empty()) return std::nullopt;
  std::string entries = in_lower_case(exceptions);
  std::ranges::replace(entries, ' ', ',');
  for (const auto entry : std::views::split(entries, ',')) {
    if (is_exception(url, {entry.begin(), entry.end()})) return std::nullopt;
  }
  const std::string text = proxy.contains("://") ? proxy : "http://" + proxy;
  std::optional<Url> parsed = parse_any_url(text);
  if (parsed && in_lower_case(text).starts_with("http://")) return parsed;
  return fail(
      Code::INVALID_ARGUMENT,
      "HTTPS_PROXY is not of the form http://[user:password@]host:port; correct it, or add {} to NO_PROXY",
      url.host);
}

}  // namespace aspen::net
