#include "layers/dns/field.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <utility>

#include "layers/dns/location.hpp"
#include "layers/dns/service_parameters.hpp"
#include "layers/support/text.hpp"

namespace dns {
namespace {

constexpr size_t kStringBytesMax = 255;
constexpr std::string_view kHexDigits = "0123456789abcdef";
// By number.
constexpr std::string_view kAlgorithms[] = {"",
                                            "RSAMD5",
                                            "DH",
                                            "DSA",
                                            "",
                                            "RSASHA1",
                                            "NSEC3DSA",
                                            "NSEC3RSASHA1",
                                            "RSASHA256",
                                            "",
                                            "RSASHA512",
                                            "",
                                            "ECCGOST",
                                            "ECDSAP256SHA256",
                                            "ECDSAP384SHA384",
                                            "ED25519",
                                            "ED448"};
constexpr std::string_view kCertificateTypes[] = {"",      "PKIX", "SPKI",   "PGP",    "IPKIX",
                                                  "ISPKI", "IPGP", "ACPKIX", "IACPKIX"};

uint32_t parse_mnemonic(std::string_view text, std::span<const std::string_view> names, uint32_t max) {
  const auto found =
      std::ranges::find_if(names, [&](std::string_view name) { return same_word(name, text); });
  return found == names.end() || text.empty() ? parse_number(text, max)
                                              : static_cast<uint32_t>(found - names.begin());
}

size_t number_size(char field) {
  return field == 'b' || field == 'a' ? 1 : field == 's' || field == 'k' ? 2 : 4;
}

std::string parse_hex(Words words) {
  std::string bytes;
  bool half = false;
  for (const Token& word : words) {
    if (word.text.empty()) refuse("an empty string is not hexadecimal");
    for (const char letter : word.text) {
      const size_t digit = kHexDigits.find(lower(letter));
      if (digit == kHexDigits.npos) refuse(cited(word.text) + " is not hexadecimal");
      if (!half) bytes += '\0';
      bytes.back() = static_cast<char>(static_cast<uint8_t>(bytes.back()) * 16U + digit);
      half = !half;
    }
  }
  if (half) refuse("the number of hexadecimal digits is odd");
  return bytes;
}

}  // namespace

std::string counted(std::string_view bytes) {
  if (bytes.size() > kStringBytesMax) refuse("a string has more than 255 bytes");
  return static_cast<char>(bytes.size()) + std::string(bytes);
}

std::string counted_parts(std::string_view bytes) {
  std::string data;
  for (size_t at = 0; at == 0 || at < bytes.size(); at += kStringBytesMax)
    data += counted(bytes.substr(at, kStringBytesMax));
  return data;
}

std::string parse_last_field(char field, Words words) {
  if (field == 'X') return parse_hex(words);
  if (field == 'L') return parse_location(words);
  if (field == 'P') return parse_service_parameters(words);
  std::string all;
  for (const Token& word : words) all += field == 'C' ? counted_parts(unescaped(word.text)) : word.text;
  if (field == 'C') return all;
  const std::optional<std::string> bytes = layers::from_base64(all);
  if (!bytes || bytes->empty()) refuse(cited(all) + " is not base64");
  return *bytes;
}

std::string parse_field(char field, std::string_view text, Origin origin) {
  switch (field) {
    case '4':
    case '6': {
      std::string address(field == '4' ? 4 : 16, 0);
      if (text.find('\0') != text.npos ||
          inet_pton(field == '4' ? AF_INET : AF_INET6, std::string(text).c_str(), address.data()) != 1)
        refuse(cited(text) + " is not an IPv" + field + " address");
      return address;
    }
    case 'n':
      return parse_name(text, origin);
    case 't':
      return number_bytes(parse_seconds(text, UINT32_MAX), 4);
    case 'w':
      if (text.empty() || !std::ranges::all_of(text, [](char c) {
            return is_digit(c) || (lower(c) >= 'a' && lower(c) <= 'z');
          }))
        refuse("the tag " + cited(text) + " must have only letters and digits");
      return counted(text);
    case 'a':
      return number_bytes(parse_mnemonic(text, kAlgorithms, UINT8_MAX), 1);
    case 'k':
      return number_bytes(parse_mnemonic(text, kCertificateTypes, UINT16_MAX), 2);
    case 'c':
      return counted(unescaped(text));
    case 'r':
      return unescaped(text);
    default:
      return number_bytes(parse_number(text, UINT32_MAX >> (32 - 8 * number_size(field))),
                          number_size(field));
  }
}

std::string in_quotes(std::string_view bytes) {
  std::string text = "\"";
  for (const char byte : bytes) {
    if (byte == '"' || byte == '\\') text += '\\';
    if (byte >= ' ' && byte <= '~') {
      text += byte;
    } else {
      append_escape(text, byte);
    }
  }
  return text + '"';
}

std::string_view take_bytes(std::string_view& data, size_t size) {
  if (size > data.size()) refuse("the data is too short for its type");
  return std::exchange(data, data.substr(size)).substr(0, size);
}

std::string field_text(char field, std::string_view& data) {
  const auto take = [&](size_t size) { return take_bytes(data, size); };
  switch (field) {
    case '4':
    case '6': {
      std::array<char, INET6_ADDRSTRLEN> text{};
      return inet_ntop(field == '4' ? AF_INET : AF_INET6, take(field == '4' ? 4 : 16).data(), text.data(),
                       text.size());
    }
    case 'n': {
      const NameView name = data;
      while (const uint32_t size = read_number(take(1))) take(size);
      return name_text(name.substr(0, name.size() - data.size()));
    }
    case 'B':
      return layers::to_base64(take(data.size()));
    case 'L':
      return location_text(data);
    case 'P':
      return service_parameters_text(take(data.size()));
    case 'w':
      return std::string(take(read_number(take(1))));
    case 'c':
    case 'C':
      return in_quotes(take(read_number(take(1))));
    case 'r':
      return in_quotes(take(data.size()));
    case 'X':
      return hex_text(take(data.size()));
    default:
      return std::to_string(read_number(take(number_size(field))));
  }
}

std::string hex_text(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    text += kHexDigits[static_cast<uint8_t>(byte) / 16];
    text += kHexDigits[static_cast<uint8_t>(byte) % 16];
  }
  return text;
}

}  // namespace dns
