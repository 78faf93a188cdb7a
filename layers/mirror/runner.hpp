// `aspen mirror run`: serves other clusters' mirrors, and competes for the lock of each of this cluster's.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

// Gets {mirror, state, cause} at each change. Called from several threads.
using Announce = std::function<void(const Json&)>;

// Keeps one mirror going whenever this node holds its lock, until catalog.stop.
void keep_mirror(const Catalog& catalog, const Definition& definition, const Announce& announce);

// Until the call is cancelled. Sends {ready, id}, and then the announcements.
void run_mirrors(const Catalog& catalog, aspen::PluginCall& call, bool serves, bool pulls);

}  // namespace mirror
