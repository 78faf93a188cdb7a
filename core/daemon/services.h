// What the parts of the daemon module share. It outlives them and their tasks.
#pragma once

#include "core/channel/channels.h"
#include "core/daemon/links.h"
#include "core/daemon/storage.h"
#include "core/daemon/tasks.h"

namespace aspen::daemon {

struct Services {
  module::Context node;
  mesh::Mesh& mesh;
  channel::Channels& channels;
  Links links;
  TaskSet tasks;  // cancelled when the module stops

  const NodeId& id() const { return node.identity.id(); }
  Storage storage(std::string name) const { return {*node.store, std::move(name)}; }
};

// Whether `name` is valid and `who` may use or host that daemon.
inline Result<> check_daemon(const crypto::Membership& who, std::string_view name) {
  ASPEN_CHECK(module::check_name("daemon name", name));
  return module::authorize(who, module::Action::daemon, name);
}

}  // namespace aspen::daemon
