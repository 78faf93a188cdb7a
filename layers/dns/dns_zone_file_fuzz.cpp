// Any text is refused, or gives records that are read back the same from a zone file and from the store.
#include <aspen/error.hpp>
#include <cstdlib>

#include "layers/dns/zone_file.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const dns::Name zone = dns::parse_name("z");
  dns::Records records;
  try {
    records = dns::parse_zone_file({reinterpret_cast<const char*>(data), size}, zone).records;
  } catch (const aspen::Error&) {
    return 0;
  }
  if (dns::parse_zone_file(dns::zone_file_text(records, zone), zone).records != records) std::abort();
  for (const auto& [name, sets] : records) {
    for (const auto& [type, set] : sets) {
      for (const std::string& value : set.values) {
        if (dns::parse_value(type, dns::value_text(type, value)) != value) std::abort();
        if (dns::parse_value(type, dns::stored_value_text(type, value)) != value) std::abort();
      }
    }
  }
  return 0;
}
