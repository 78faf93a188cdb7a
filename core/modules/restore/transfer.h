// Both ends of the restore subprotocol. Each store and log goes to the member with the most free space, which
// becomes its only replica. Placement then adds the others.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/wiring.h"
#include "core/modules/restore/protocol.h"
#include "core/modules/restore/source.h"

namespace aspen::restore {

// Of the members that answer.
rt::Task<std::map<NodeId, uint64_t>> free_space(rt::Cx& cx, const module::Context& context);

// Awaited objects, by the group that each has in the backup.
using Targets = std::map<raft::GroupId, Receive>;
struct SendOptions {
  Mentions* mentions = nullptr;  // is given the records
  // Awaited before the last object comes into use. It may use the source.
  std::function<rt::Task<Result<>>(rt::Cx&)> before_end = {};
};
// Reads the part once, as far as needed. Returns the targets that it lacks, which stay awaited.
rt::Task<Result<Targets>> send_objects(rt::Cx& cx, const module::Context& context, Source& source,
                                       const char* part, Targets targets, SendOptions options = {});
rt::Task<Result<>> begin_empty_logs(rt::Cx& cx, const module::Context& context, Targets targets);

// Answers one stream.
rt::Task<Result<>> receive_object(rt::Cx& cx, const module::Context& context, module::Host& node,
                                  module::Caller caller, std::shared_ptr<module::Pipe> pipe);

}  // namespace aspen::restore
