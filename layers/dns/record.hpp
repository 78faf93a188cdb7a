// Record types, and their values as text and as wire data. Only this file makes wire data from outside input,
// so the rest of the layer can trust it.
#pragma once

#include <map>
#include <span>

#include "layers/dns/field.hpp"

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
  kDname = 39,
  kOpt = 41,
  kDs = 43,
  kSpf = 99,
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

std::string parse_value(Type type, Words words, Origin origin);
// A value on its own. Its names are absolute, and a TXT that does not begin with a quote is taken literally.
std::string parse_value(Type type, std::string_view text);
std::string value_text(Type type, std::string_view data);
// As in the store, where types that release 3eb62b6 did not know have the forms of RFC 3597.
std::string stored_type_text(Type type);
std::string stored_value_text(Type type, std::string_view data);

// The SOA of a zone that stores none.
RecordSet default_soa(NameView zone);
// The NS of a zone that stores none: the host that its SOA names.
RecordSet default_servers(const RecordSet& soa);
// The host that an NS, MX or SRV value names; otherwise empty.
NameView host_of(Type type, std::string_view data);

}  // namespace dns
