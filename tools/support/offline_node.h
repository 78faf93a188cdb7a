// Keys and signatures need a node but no network, so they use an embedded one that stores nothing of them.
#pragma once

#include "tools/support/mesh_client.h"
#include "tools/support/temp_dir.h"

namespace aspen::tools {

class OfflineNode {
 public:
  static Result<OfflineNode> open() {
    TOOLS_TRY(TempDir dir, TempDir::make(""));
    aspen_node_options_t options;
    aspen_node_options_init(&options, sizeof options);
    options.mode = ASPEN_MODE_EMBEDDED;
    options.dir = dir.path().c_str();
    TOOLS_TRY(const Op op,
              call(Kind::READ, [&](aspen_op_t** out) { return aspen_node_open(&options, nullptr, 0, out); }));
    return OfflineNode(std::move(dir), Node(aspen_op_take_node(op.get())));
  }

  template <typename Function, typename... Arguments>
  Result<Op> run(Function function, Arguments... arguments) const {
    return call(Kind::READ, [&](aspen_op_t** out) {
      return function(node_.get(), arguments..., nullptr, nullptr, 0, out);
    });
  }
  aspen_node_t* get() const { return node_.get(); }

 private:
  OfflineNode(TempDir dir, Node node) : dir_(std::move(dir)), node_(std::move(node)) {}
  TempDir dir_;
  Node node_;
};

}  // namespace aspen::tools
