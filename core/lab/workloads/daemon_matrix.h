// One migration under load with one fault: the source, the target or the store's leader is killed or
// partitioned in one of the six phases. Any 36 consecutive seeds cover all cases.
//
// Oracles: those of DaemonLoad, and "the fault hits its phase".
#pragma once

#include "core/lab/workloads/daemon_load.h"
#include "core/modules/daemon/rows.h"

namespace aspen::lab {

class DaemonMatrix final : public DaemonLoad {
 public:
  using DaemonLoad::DaemonLoad;
  void start() override;
  void visit(Random& /*random*/) override { start_programs(); }

 private:
  // As the leader has applied it.
  std::optional<daemon::Phase> phase() const;
  void keep_sending(Machine& machine);
  void strike(Machine& victim, bool kills);
};

}  // namespace aspen::lab
