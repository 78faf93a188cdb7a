// Objects of layers and programs in `aspen health`, `aspen doctor` and the metrics.
//
// A report is a row, so it outlasts the process that made it. That a node serves the object is an offer in
// the mesh, which ends with the node and costs no writes.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"
#include "core/modules/reports/report.h"

namespace aspen::reports {

class Reports final : public module::Module {
 public:
  Reports(const module::Context& context, mesh::Mesh& mesh, bool has_replica)
      : context_(context), mesh_(mesh), has_replica_(has_replica) {}

  rt::Task<Result<>> report(rt::Cx& cx, std::string name, Report report);
  rt::Task<Result<>> retire(rt::Cx& cx, std::string name);

  module::Counters status() const override { return {}; }
  rt::Task<module::Counters> measure(rt::Cx& cx, DurationNs patience) override;
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;

 private:
  using Visit = std::function<void(const std::string& name, const Report& report)>;
  // Those that this node's ticket may see.
  rt::Task<Result<>> visit_all(rt::Cx& cx, bool local, Visit visit);
  bool lacks_server(const std::string& name, const Report& report) const;

  const module::Context context_;
  mesh::Mesh& mesh_;
  const bool has_replica_;
  std::set<std::string> served_;
};

}  // namespace aspen::reports
