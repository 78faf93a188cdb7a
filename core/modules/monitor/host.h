// What monitoring needs from the node that it runs on.
#pragma once

#include "core/kv/quotas.h"
#include "core/module/module_set.h"
#include "core/modules/copies/copies.h"
#include "core/modules/monitor/protocol.h"

namespace aspen::monitor {

class Host {
 public:
  virtual ~Host() = default;

  // By module, with those of the store.
  virtual std::map<std::string, module::Counters> counters() const = 0;
  virtual void learn_member(const NodeId& node, const std::string& address) = 0;
  // Empty on a client. Leaves out `confirmed`, `degraded_logs` and the state of connections.
  virtual std::optional<Vitals> vitals() const = 0;
  virtual copies::Copies& copies() = 0;
  virtual module::Module& reports() = 0;
  virtual module::Counters fitness() const = 0;
  // Those that this node's ticket may see.
  virtual rt::Task<Result<std::vector<kv::Quota>>> quotas(rt::Cx& cx) = 0;
  virtual const module::ModuleSet& modules() const = 0;

  // The rest is for members. False on a member that has stopped.
  virtual bool lacks_leader() const = 0;
  virtual std::optional<uint64_t> degraded_logs() const = 0;
  // One linearizable read at this member.
  virtual rt::Task<Result<>> read(rt::Cx& cx) = 0;
};

}  // namespace aspen::monitor
