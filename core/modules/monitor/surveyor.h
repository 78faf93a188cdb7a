// Asks nodes for their reports, all at once and within the caller's deadline.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/monitor/reporter.h"
#include "core/modules/monitor/survey.h"

namespace aspen::monitor {

// The time that one round of requests may take.
DurationNs round_time(const rt::Cx& cx);

class Surveyor {
 public:
  Surveyor(const module::Context& context, Host& host, Reporter& reporter)
      : context_(context), host_(host), reporter_(reporter) {}

  // Asks the members and `others`. A second round asks members that only the first one revealed. Both methods
  // set the request's `wait`.
  rt::Task<Result<Survey>> survey(rt::Cx& cx, Ask request, DurationNs time, std::set<NodeId> others = {});
  // Adds an answer for each of `nodes` that has none.
  rt::Task<Result<>> ask(rt::Cx& cx, Ask request, DurationNs time, std::set<NodeId> nodes, Survey& into);

 private:
  rt::Task<Result<Report>> fetch(rt::Cx& cx, NodeId node, Ask request, Answer& answer);

  module::Context context_;
  Host& host_;
  Reporter& reporter_;
};

}  // namespace aspen::monitor
