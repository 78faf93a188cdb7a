// The fields of a record's value, as text and as wire data. A letter names each kind:
//
//   4, 6  an address             b, s, l  a number of 1, 2 or 4 bytes     t  seconds, in 4 bytes
//   n     a name                 c, w     a string with its length, quoted or not
//   r     a string to the end    a, k     a DNSSEC algorithm, a certificate's type
//
// A capital letter takes all further words:
//
//   C  strings    X  hexadecimal    B  base64    L  a location    P  a service's parameters
#pragma once

#include <span>

#include "layers/dns/name.hpp"

namespace dns {

using Words = std::span<const Token>;

std::string parse_field(char field, std::string_view text, Origin origin = {});
std::string parse_last_field(char field, Words words);
// Both remove what they read from `data`, and refuse data that is too short.
std::string field_text(char field, std::string_view& data);
std::string_view take_bytes(std::string_view& data, size_t size);

std::string counted(std::string_view bytes);
// As many strings as the bytes need.
std::string counted_parts(std::string_view bytes);
std::string in_quotes(std::string_view bytes);

inline uint32_t read_number(std::string_view bytes) {
  uint32_t number = 0;
  for (const char byte : bytes) number = number << 8U | static_cast<uint8_t>(byte);
  return number;
}
inline std::string number_bytes(uint32_t number, size_t size) {
  std::string bytes(size, 0);
  for (; size > 0; number >>= 8U) bytes[--size] = static_cast<char>(number);
  return bytes;
}
std::string hex_text(std::string_view bytes);

}  // namespace dns
