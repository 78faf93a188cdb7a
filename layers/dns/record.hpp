// Record types, and their values as text and as wire data. Only this file makes wire data from outside input,
// so the rest of the layer can trust it.
#pragma once

#include <map>
#include <span>

#include "layers/dns/name.hpp"

namespace dns {

enum class Type : uint16_t {
  kA = 1,
  kNs = 2,
  kCname = 5,
  kSoa = 6,
  kPtr = 12,
  kMx = 15,
  kTxt = 16,
  kAaaa = 28,
  kSrv = 33,
  kOpt = 41,
  kDs = 43,
  kIxfr = 251,
  kAxfr = 252,
  kAny = 255,
};

inline constexpr uint32_t kTtlDefault = 300;
inline constexpr uint32_t kTtlMax = 0x7fffffff;
inline constexpr size_t kRecordOverheadBytes = 12;  // a compressed owner, type, class, TTL and length
inline constexpr size_t kSetBytesMax = 64000;       // so that it fits one message

// The records of one name and type.
struct RecordSet {
  Type type{};
  uint32_t ttl = kTtlDefault;
  std::vector<std::string> values{};  // wire data

  // Sorts the values and drops repeated ones.
  void sort();
  // Sorts, and refuses a set that is empty, too large, or has several values where one is allowed.
  void check();
  bool operator==(const RecordSet&) const = default;
};

using Records = std::map<Name, std::map<Type, RecordSet>>;

// Refuses a CNAME beside another type.
void check_alias(NameView name, const std::map<Type, RecordSet>& sets);

// A mnemonic or TYPEnnn. Refuses types that cannot be stored.
Type parse_type(std::string_view text);
std::string type_text(Type type);

std::string parse_value(Type type, std::span<const Token> words, NameView origin);
// A value on its own. Its names are absolute, and a TXT that does not begin with a quote is taken literally.
std::string parse_value(Type type, std::string_view text);
std::string value_text(Type type, std::string_view data);

// The SOA of a zone that stores none.
RecordSet default_soa(NameView zone);
// The host that an NS, MX or SRV value names; otherwise empty.
NameView host_of(Type type, std::string_view data);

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
