// The logs' part of a backup: for each log its Entry, its Pages and its State, as encoded Chunks. Logs in
// memory are left out.
//
// Each log's leader captures it at the backup's moment (core/modules/copies/cut.h). Where that is not
// possible, in a stale backup or while a member is too old, the log is copied as it is later.
#pragma once

#include "core/module/custodian.h"
#include "core/module/disk.h"
#include "core/modules/eventlog/router.h"

namespace aspen::eventlog {

class Host;
class Replica;

// Of its state at the end of its Raft log. `files` keeps them from being discarded. Requires: the replica is
// open.
std::unique_ptr<module::Capture> capture_log(std::shared_ptr<Replica> replica,
                                             std::shared_ptr<const void> files);

// The same for a replica that is newer than what its member has applied of the catalog. Null unless the group
// is a log's, and the member is cut off from the default store's quorum.
std::unique_ptr<module::Capture> capture_closed_log(Host& host, uint64_t group);

// A stale backup leaves out a log that cannot be copied, which is then restored empty.
// Errors: DEADLINE_EXCEEDED or UNAVAILABLE for a log that cannot be reached; CORRUPT; those of the backup.
rt::Task<Result<>> back_up_logs(rt::Cx& cx, Router& router, module::Backup& backup);

// Writes the files. The node takes the logs over when it has started.
rt::Task<Result<>> restore_logs(rt::Cx& cx, module::Disk& disk, rt::Lane& lane,
                                const module::BackupSource& source);

// Every durable log in a backup's catalog must be there whole.
std::unique_ptr<module::References> make_log_references();

}  // namespace aspen::eventlog
