// Zone files (RFC 1035, section 5), with $ORIGIN, $TTL and $GENERATE, as servers and providers export them.
#pragma once

#include "layers/dns/record.hpp"

namespace dns {

inline constexpr size_t kZoneFileBytesMax = size_t{16} << 20U;

struct ZoneFile {
  // Keeps the first 16 that differ.
  void warn(const std::string& message);

  Records records;
  std::vector<std::string> warnings;
};

// Errors name the line. The records of one set get the lowest of their TTLs (RFC 2181, section 5.2).
ZoneFile parse_zone_file(std::string_view text, NameView zone);
// One record on each line, with absolute names. The SOA comes first.
std::string zone_file_text(const Records& records, NameView zone);

}  // namespace dns
