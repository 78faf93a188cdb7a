// The method `serve`: a mirror and a listener, for as long as the call lasts.
#pragma once

#include "layers/dns/rows.hpp"

namespace dns {

inline constexpr const char* kListenDefault = "127.0.0.1:8053";

// Sends {"listen": ADDRESS} once the zones are loaded, and {"warning": TEXT} at any time.
void serve_zones(aspen::PluginCall& call, const Rows& rows);

}  // namespace dns
