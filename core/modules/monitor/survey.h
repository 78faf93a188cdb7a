// The answers of the nodes that were asked for a report.
#pragma once

#include <map>

#include "core/modules/copies/copies.h"
#include "core/modules/monitor/protocol.h"

namespace aspen::monitor {

struct Answer {
  Result<Report> report;
  WallNs asked_at = 0;  // by the asker's clock
  WallNs answered_at = 0;

  const Vitals* vitals() const { return report && report->vitals ? &*report->vitals : nullptr; }
};

struct Survey {
  std::vector<MemberView> members;   // as the best-informed member lists them
  std::map<NodeId, Answer> answers;  // has every member
  WallNs now = 0;
  WallNs ticket_expiry = 0;                               // of an asker that is no member
  std::optional<Result<module::Shortfalls>> copies = {};  // none: not asked for
  std::vector<module::Diagnosis> diagnoses = {};
  std::optional<Result<std::vector<copies::DomainLoss>>> domains = {};
};

}  // namespace aspen::monitor
