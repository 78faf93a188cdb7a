// Lets commands take a unique prefix of a node id, as messages and logs print it.
#pragma once

#include <vector>

#include "tools/support/mesh_client.h"
#include "tools/support/output.h"

namespace aspen::tools {

// True for at least 4 characters but less than a whole id. The engine checks everything else.
bool is_id_prefix(std::string_view given);
// The one id that starts with `prefix`, in either case. `what` is "member" or "peer".
Result<std::string> expand_id(std::string_view prefix, const std::vector<std::string>& ids,
                              std::string_view what);

Result<Json> cluster_status(const Node& node, const Deadline& deadline);
// Expands a prefix of a member's id, and passes anything else through.
Result<std::string> member_id(const Node& node, const std::string& given, const Deadline& deadline);
// The same for any node of the mesh.
Result<std::string> peer_id(MeshClient& client, const std::string& given);

}  // namespace aspen::tools
