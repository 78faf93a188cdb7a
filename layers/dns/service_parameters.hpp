// The parameters of an SVCB or HTTPS record (RFC 9460), such as `alpn="h2,h3" port=8443`.
#pragma once

#include "layers/dns/field.hpp"

namespace dns {

std::string parse_service_parameters(Words words);
std::string service_parameters_text(std::string_view data);

}  // namespace dns
