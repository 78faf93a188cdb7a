// The named stores' part of a backup: each one's state at the backup's moment (protocol.h).
#pragma once

#include "core/module/backup.h"
#include "core/modules/stores/access.h"
#include "core/modules/stores/catalog.h"

namespace aspen::stores {

rt::Task<Result<>> back_up_stores(rt::Cx& cx, Catalog& catalog, module::Backup& backup);
// Each store then has a state whose only member is this node. Host gives it a group.
rt::Task<Result<>> restore_stores(rt::Cx& cx, const Ground& ground, const module::BackupSource& source);
std::unique_ptr<module::References> make_store_references();

}  // namespace aspen::stores
