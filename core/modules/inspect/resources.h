// What entries occupy and wait for. These names join the listings of several nodes.
#pragma once

#include "core/modules/inspect/protocol.h"

namespace aspen::inspect {

struct Resource {
  std::string
      kind;  // lock, semaphore, election, job, actor, daemon, call; "worker" for the slots of a job kind
  std::string name;
  std::string store;
  std::optional<NodeId> caller = {};  // of a call

  auto operator<=>(const Resource&) const = default;
  std::string to_string() const;
};

std::optional<Resource> occupied_by(const Entry& entry);
// It needs all of them.
std::vector<Resource> wanted_by(const Entry& entry, const NodeId& node);
// Those of its kind.
Resource workers_for(const Resource& job);

}  // namespace aspen::inspect
