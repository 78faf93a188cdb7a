// Tells `aspen health` about zones. A report that fails never fails a request.
#pragma once

#include "layers/dns/rows.hpp"

namespace dns {

// False if it failed.
bool report_zone(const aspen::Node& node, const Rows& rows, NameView zone, bool serves);
// Also retires the zones below it, so call it before their records are deleted.
void retire_zones(const aspen::Node& node, const Rows& rows, NameView name);
// Reports this node as their server until `stop` is requested. Then it retires those without records.
void report_server(const std::stop_token& stop, const aspen::Node& node, const Rows& rows,
                   const std::vector<Name>& zones);

}  // namespace dns
