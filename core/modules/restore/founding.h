// The restore of a whole cluster onto running members.
//
// The founder takes only the default store and programs' groups from the backup. It marks all named stores
// and logs as awaited before it opens. Once the members have joined, it sends them those and the blobs. The
// catalogs say what is left, so this part can be repeated after any failure.
#pragma once

#include "core/backup/restore.h"
#include "core/modules/restore/transfer.h"

namespace aspen::restore {

// If `self` is of the backup's network, the old members become removed and revoked ones: those of the backup,
// and `former`. A client with an old ticket then takes the new members for their successors. `self` outlives
// the result. Blocks.
Result<node::Amendment> plan_founding(node::BackupReader& backup, const module::Identity& self,
                                      const std::vector<crypto::TicketPeer>& former);

// One attempt. Errors: INVALID_ARGUMENT for another backup than `founding` began with.
rt::Task<Result<>> spread_backup(rt::Cx& cx, const module::Context& context, module::Host& node,
                                 rt::Lane& lane, const Founding& founding);

}  // namespace aspen::restore
