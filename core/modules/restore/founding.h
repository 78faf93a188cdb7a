// The restore of a whole cluster onto running members.
//
// The founder takes only the default store and programs' groups from the backup. It marks all named stores
// and logs as awaited before it opens. Once the members have joined, it sends them those and the blobs. The
// catalogs say what is left, so this part can be repeated after any failure, and by any member with the
// backup.
#pragma once

#include "core/backup/restore.h"
#include "core/modules/restore/transfer.h"

namespace aspen::restore {

// If `self` is of the backup's network, the old members become removed and revoked ones: those of the backup,
// and `former`. A client with an old ticket then takes the new members for their successors. `self` outlives
// the result. Blocks.
Result<node::Amendment> plan_founding(node::BackupReader& backup, const module::Identity& self,
                                      const std::vector<crypto::TicketPeer>& former);

// For a member that takes the whole backup.
node::Amendment plan_lone_founding();

// Whether `founding` began with this backup.
bool is_of(const Founding& founding, const node::BackupManifest& manifest);
// One attempt.
rt::Task<Result<>> spread_backup(rt::Cx& cx, const module::Context& context, module::Host& node,
                                 Source& source);

}  // namespace aspen::restore
