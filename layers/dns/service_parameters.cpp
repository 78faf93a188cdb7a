#include "layers/dns/service_parameters.hpp"

#include <algorithm>
#include <array>
#include <map>

namespace dns {
namespace {

enum Key : uint8_t { kMandatory, kAlpn, kNoDefaultAlpn, kPort, kIpv4Hint, kEch, kIpv6Hint, kDohPath, kOhttp };
constexpr std::array<std::string_view, 9> kKeyNames = {
    "mandatory", "alpn", "no-default-alpn", "port", "ipv4hint", "ech", "ipv6hint", "dohpath", "ohttp"};

uint32_t parse_key(std::string_view name) {
  const auto found =
      std::ranges::find_if(kKeyNames, [&](std::string_view known) { return same_word(known, name); });
  if (found != kKeyNames.end()) return static_cast<uint32_t>(found - kKeyNames.begin());
  if (!name.starts_with("key")) refuse("the parameter " + cited(name) + " is not known; write it as keyNNN");
  return parse_number(name.substr(3), UINT16_MAX);
}

std::string key_text(uint32_t key) {
  return key < kKeyNames.size() ? std::string(kKeyNames[key]) : "key" + std::to_string(key);
}

// Appendix A.1.
std::string parse_list(uint32_t key, std::string_view text) {
  std::vector<std::string> items(1);
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == ',') {
      items.emplace_back();
    } else {
      items.back() += text[at] == '\\' && at + 1 < text.size() ? text[++at] : text[at];
    }
  }
  for (std::string& item : items) {
    if (item.empty()) refuse("the parameter " + key_text(key) + " has an empty value");
    item = key == kMandatory ? number_bytes(parse_key(item), 2)
           : key == kAlpn    ? counted(item)
                             : parse_field(key == kIpv4Hint ? '4' : '6', item);
  }
  if (key == kMandatory) {
    std::ranges::sort(items);
    if (std::ranges::adjacent_find(items) != items.end()) refuse("a parameter is mandatory twice");
  }
  std::string data;
  for (const std::string& item : items) data += item;
  return data;
}

std::string parse_parameter(uint32_t key, const std::string& text) {
  if (key == kMandatory || key == kAlpn || key == kIpv4Hint || key == kIpv6Hint) return parse_list(key, text);
  if (key == kPort) return parse_field('s', text);
  if (key == kEch) return parse_last_field('B', std::array{Token{text}});
  if ((key == kNoDefaultAlpn || key == kOhttp) && !text.empty()) refuse(key_text(key) + " takes no value");
  return text;
}

// Removes the item from `data`.
std::string item_text(uint32_t key, std::string_view& data) {
  if (key == kMandatory) return key_text(read_number(take_bytes(data, 2)));
  if (key >= kPort && key <= kIpv6Hint) return field_text("s4B6"[key - kPort], data);
  if (key != kAlpn) return std::string(take_bytes(data, data.size()));
  std::string text;
  for (const char byte : take_bytes(data, read_number(take_bytes(data, 1)))) {
    if (byte == ',' || byte == '\\') text += '\\';
    text += byte;
  }
  return text;
}

}  // namespace

std::string parse_service_parameters(Words words) {
  std::map<uint32_t, std::string> values;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i].text, name = word.substr(0, word.find('='));
    const bool quoted = word.size() == name.size() + 1 && i + 1 < words.size() && words[i + 1].quoted;
    const std::string text =
        unescaped(quoted ? words[++i].text : word.substr(std::min(word.size(), name.size() + 1)));
    const uint32_t key = parse_key(name);
    if (!values.emplace(key, name.starts_with("key") ? text : parse_parameter(key, text)).second)
      refuse("the parameter " + key_text(key) + " is given twice");
  }
  if (values.contains(kNoDefaultAlpn) && !values.contains(kAlpn)) refuse("no-default-alpn needs alpn");
  std::string data;
  for (const auto& [key, value] : values) {
    for (std::string_view keys = value; key == kMandatory && !keys.empty();) {
      const uint32_t needed = read_number(take_bytes(keys, 2));
      if (needed == kMandatory || !values.contains(needed))
        refuse("the mandatory parameter " + key_text(needed) + " is missing");
    }
    data += number_bytes(key, 2) + number_bytes(static_cast<uint32_t>(value.size()), 2) + value;
  }
  return data;
}

std::string service_parameters_text(std::string_view data) {
  std::string text;
  while (!data.empty()) {
    const uint32_t key = read_number(take_bytes(data, 2));
    std::string items;
    for (std::string_view value = take_bytes(data, read_number(take_bytes(data, 2))); !value.empty();)
      items += ',' + item_text(key, value);
    text +=
        (text.empty() ? "" : " ") + key_text(key) + (items.empty() ? "" : '=' + in_quotes(items.substr(1)));
  }
  return text;
}

}  // namespace dns
