// What the commands about quotas do (quotas.h has the whole story).
#pragma once

#include "core/kv/command.h"
#include "core/kv/extension.h"
#include "core/kv/quotas.h"
#include "core/kv/revision.h"

namespace aspen::kv {

// How many bytes of keys and values are counted. Refusals: LIMIT_EXCEEDED.
Result<uint64_t> set_quota(Revision& revision, Quotas& quotas, const Command& command,
                           const Extension* extension);
// Counts some more of the keys of a quota that is being counted. How many are still.
Result<uint64_t> step_quotas(Revision& revision, Quotas& quotas, uint64_t rows_max,
                             const Extension* extension);

}  // namespace aspen::kv
