// A fold lives in its program's process, so one that has failed says so in its node's mesh record.
// `aspen doctor` finds it there.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"

namespace aspen::projection {

mesh::Offer stopped_offer(const std::string& log);
// Of the logs that `viewer` may read or administer. Empty if no fold has stopped.
std::vector<module::Diagnosis> diagnose_stopped(const mesh::Mesh& mesh, const crypto::Membership& viewer);

}  // namespace aspen::projection
