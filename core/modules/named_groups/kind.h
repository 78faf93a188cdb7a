// Groups by name, as a kind of replicated object. They have no catalog, so a member finds them in the mesh
// and polls the nodes that have them open. They are judged like the others, but never moved.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"
#include "core/replicas/kind.h"

namespace aspen::named_groups {

class Kind final : public replicas::Kind {
 public:
  Kind(const module::Context& context, const mesh::Mesh& mesh)
      : replicas::Kind("named group", "leave it on all its nodes, and found it again", nullptr),
        context_(context),
        mesh_(mesh) {}

  rt::Task<Result<std::vector<replicas::Object>>> objects(rt::Cx& cx,
                                                          std::shared_ptr<const replicas::Census> members,
                                                          bool stale, replicas::Targets& targets) override;

 private:
  rt::Task<Result<>> poll(rt::Cx& cx, NodeId node, replicas::Census& into);

  const module::Context& context_;
  const mesh::Mesh& mesh_;
};

}  // namespace aspen::named_groups
