// Tells `aspen health` about vaults and their CAs. A report that fails never fails a request.
#pragma once

#include "layers/secrets/opened_vault.hpp"

namespace secrets {

// False if it failed.
bool report_vault(const aspen::Node& node, const Place& place, bool serves);
// Also retires its CAs, so call it before their rows are deleted.
void retire_vault(const aspen::Node& node, const Place& place);
// Reports the CA's expiry, or retires it if it is gone. False if it failed.
bool report_ca(const aspen::Node& node, const Place& place, OpenedVault& vault, const string& name);
// Reports this node as a keeper until `stop` is requested, and the CAs that exist.
void report_keeper(const std::stop_token& stop, const aspen::Node& node, const Place& place,
                   OpenedVault& vault);

}  // namespace secrets
