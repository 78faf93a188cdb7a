// Only a holder of its key can read a named group, so a backup lists these groups as omitted.
#pragma once

#include "core/module/backup.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::named_groups {

// Those that a node has open, or had open when it failed. Errors: the task's.
rt::Task<Result<>> omit_named_groups(rt::Cx& cx, mesh::Mesh& mesh, module::Backup& backup);

}  // namespace aspen::named_groups
