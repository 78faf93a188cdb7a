// The hold on the cluster version (core/kv_service/cluster_version.h), during which the previous release can
// be put back.
//
// The hold is a row. A member that is started with the hold writes that row, and also says so in its hello,
// because a leader would otherwise raise the version as soon as the last upgraded member connects.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/tasks.h"

namespace aspen::module {
class Host;
}

namespace aspen::upgrade {

struct State {
  bool held = false;
};

class Upgrades final : public module::Module {
 public:
  Upgrades(const module::Context& context, module::Host& node) : context_(context), node_(node) {}

  rt::Task<Result<>> hold(rt::Cx& cx);
  rt::Task<Result<>> finish(rt::Cx& cx);
  rt::Task<Result<State>> state(rt::Cx& cx);
  // As ClusterVersion::is_held. Requires: this node has a replica of the default store.
  bool is_held() const;

  std::vector<net::Subprotocol> subprotocols() override;
  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override { return {}; }
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;

 private:
  const module::Context context_;
  module::Host& node_;
  module::TaskSet tasks_{context_.background, "the node is closing"};
};

}  // namespace aspen::upgrade
