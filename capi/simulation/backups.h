// A backup is written to the disk of the node that makes it. To the program its path means the same on every
// host, as on shared storage.
//
// Thread safety: under Run::mutex.
#pragma once

#include "core/lab/world/disk.h"
#include "core/node/verify.h"

namespace aspen::simulation {

class Run;

// As node::verify_directory. It takes the lock.
Result<node::VerifyReport> verify_backup(Run& run, const std::string& path);
// Copies a backup to the disk of a node that is about to restore it. Errors: NOT_FOUND, IO.
Result<> bring_backup(Run& run, const std::string& path, lab::Disk& disk);

}  // namespace aspen::simulation
