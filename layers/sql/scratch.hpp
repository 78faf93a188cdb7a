// A file system for SQLite that has only temporary files, in memory.
//
// SQLite's heap limits apply to a whole process, but each sort or temporary table spills to a file after 2
// MiB. Charging those files to the query therefore bounds its memory, and no statement can open a real file.
#pragma once

#include "layers/sql/module.hpp"

namespace sql {

// Registers it, the first time, and returns its name.
const char* scratch_file_system();

// The query that pays for the files that this thread opens.
extern thread_local Query* scratch_payer;

}  // namespace sql
