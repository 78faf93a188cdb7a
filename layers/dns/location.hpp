// The value of a LOC record (RFC 1876).
#pragma once

#include "layers/dns/field.hpp"

namespace dns {

std::string parse_location(Words words);
// As field_text.
std::string location_text(std::string_view& data);

}  // namespace dns
