#include "core/net/tunnel/url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>
#include <ranges>

#include "core/base/limits.h"
#include "core/base/printable.h"
#include "core/net/tunnel/tunnels.h"

namespace aspen::net {
namespace {

constexpr size_t kUrlBytesMax = 4096;

bool parse_number(std::string_view text, std::unsigned_integral auto& number, int base = 10) {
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

// A name, an IPv4 address, or an IPv6 address in brackets; then perhaps a port.
bool parse_host_port(std::string_view text, Url& url) {
  const bool is_bracketed = text.starts_with('[') && text.contains(']');
  const size_t end = is_bracketed ? text.find(']') + 1 : std::min(text.find(':'), text.size());
  url.host = in_lower_case(std::string(is_bracketed ? text.substr(1, end - 2) : text.substr(0, end)));
  const std::string allowed =
      std::string("abcdefghijklmnopqrstuvwxyz0123456789.-_") + (is_bracketed ? ":%" : "");
  if (url.host.empty() || url.host.find_first_not_of(allowed) != std::string::npos) return false;
  return end == text.size() ||
         (text[end] == ':' && parse_number(text.substr(end + 1), url.port) && url.port != 0);
}

// scheme://[credentials@]host[:port][/path][?query]
std::optional<Url> parse_any_url(std::string_view text) {
  const bool plain =
      std::ranges::all_of(text, [](char one) { return one > ' ' && one <= '~' && one != '#'; });
  if (!plain || text.size() > kUrlBytesMax || !text.contains("://")) return std::nullopt;
  Url url;
  url.secure = text.starts_with("wss://");
  url.port = url.secure ? 443 : 80;
  text.remove_prefix(text.find("://") + 3);
  std::string_view authority = text.substr(0, text.find_first_of("/?"));
  url.target = text.substr(authority.size());
  if (!url.target.starts_with('/')) url.target.insert(0, "/");
  if (const size_t at = authority.find('@'); at != std::string_view::npos) {
    url.credentials = without_escapes(authority.substr(0, at));
    authority.remove_prefix(at + 1);
  }
  return parse_host_port(authority, url) ? std::optional(url) : std::nullopt;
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

std::string in_lower_case(std::string text) {
  for (char& letter : text) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return text;
}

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
