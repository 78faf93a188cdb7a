// Which writes a full disk refuses.
//
// Freeing space often begins with a put: an unpin rewrites the blob's entry, and stopping a daemon rewrites
// its record. Such a put is accepted like a deletion. The leader decides by the rows alone, so this holds for
// clients of any release.
#pragma once

#include "core/kv/command.h"
#include "core/kv/state_machine.h"
#include "core/module/schema.h"

namespace aspen::node {

// By so much a rewritten row may grow: a timestamp, or another replica.
inline constexpr size_t kRewriteGrowthBytesMax = 128;

// Whether the command is of the system keyspace and its puts only manage what is stored already. Steps are
// not considered. May read the disk.
bool only_manages(const module::Schema& schema, const kv::Command& command, const kv::StateMachine& machine);

}  // namespace aspen::node
