// Replaces a local log by the source's, after that has arrived in a staging log. The row `replace` allows it.
//
//   stage       the records are in                              next
//   kStaging    the staging log; the local log is untouched     kSwapping, when the mirror has caught up
//   kSwapping   the staging log, and partly in the local log    kInPlace, without help from the source
//   kInPlace    the local log
//
// A local log that is the beginning of the source's is only extended, so it keeps its id, its times, its
// producers and its checkpoints. The row `inherited` has the local cursors that were kept.
#pragma once

#include "layers/mirror/log.hpp"
#include "layers/mirror/pull.hpp"

namespace mirror {

enum class Stage { kInPlace, kStaging, kSwapping };

Stage stage_of(const Json& position);
string staging_log(const Definition& definition);

// Commits the step to kSwapping together with `batch`.
void begin_swap(Pull& pull, aspen::Batch& batch);
// Completes a swap that has begun, if there is one.
void finish_swap(const Term& term);

}  // namespace mirror
