// Keeps the outputs of a restored daemon apart from those of the original.
//
// A restored daemon has the original's life and uses its numbers again, which running subscribers would take
// for repetitions. So it masks the life in its stamps. It masks those that it receives too, and so still
// knows the repetitions of the daemons that were restored with it.
//
// An actor replays nothing, so after a restore its numbers leap instead.
#pragma once

#include "core/module/module.h"
#include "core/module/system_store.h"

namespace aspen::daemon {

struct LastRestore {
  uint64_t revision = 0;  // of module::restore_key(); 0: there was none
  uint64_t mask = 0;
};
rt::Task<Result<LastRestore>> read_last_restore(rt::Cx& cx, module::SystemStore& store);

// For a life that began in another store. The original may still run there.
uint64_t store_mask(const module::Context& node, uint64_t life);
// What the output numbers of an actor have to exceed, if its row was read at that revision.
uint64_t actor_output_floor(const module::Context& node, uint64_t revision);

}  // namespace aspen::daemon
