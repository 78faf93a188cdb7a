// Makes this node's report.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/monitor/host.h"

namespace aspen::monitor {

class Reporter {
 public:
  Reporter(const module::Context& context, Host& host)
      : context_(context), host_(host), opened_(context.executor.now()) {}

  // `with_names`: the asker may see the names of channels, services, queues and daemons.
  rt::Task<Result<Report>> report(rt::Cx& cx, Ask ask, bool with_names);
  // The part of the report that is about the store. Requires: this node is a member.
  rt::Task<Result<Vitals>> examine(rt::Cx& cx, Ask ask);

  const net::Paths* paths = nullptr;  // null without a network

 private:
  rt::Task<Result<>> confirm_quorum(rt::Cx& cx);
  std::vector<Sample> measure(const std::map<std::string, module::Counters>& further, const Ask& ask,
                              bool with_names) const;

  module::Context context_;
  Host& host_;
  TimeNs opened_;
};

}  // namespace aspen::monitor
