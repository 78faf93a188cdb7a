// Zone files (RFC 1035, section 5), with $ORIGIN and $TTL.
#pragma once

#include "layers/dns/record.hpp"

namespace dns {

inline constexpr size_t kZoneFileBytesMax = size_t{16} << 20U;

// Errors name the line. The records of one set get the lowest of their TTLs (RFC 2181, section 5.2).
Records parse_zone_file(std::string_view text, NameView zone);
// One record on each line, with absolute names. The SOA comes first.
std::string zone_file_text(const Records& records, NameView zone);

}  // namespace dns
