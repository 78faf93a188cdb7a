// How the rights of a job (core/module/job_rights.h) are stored and delivered.
//
// The leader checks the submitter's ticket, and the worker checks its own ticket and settings. A job with
// stated rights requires kRightsTag, so only a worker with that tag gets it. Rights without it are inherited.
#pragma once

#include "core/module/author.h"
#include "core/module/job_rights.h"
#include "core/modules/jobs/board/values.h"

namespace aspen::coord::board {

using module::Rights;

inline constexpr uint32_t kClusterVersionRights = 6;
inline constexpr std::string_view kRightsTag = "~ rights";
inline constexpr std::string_view kHeirsTag = "~ heirs";  // of a worker that knows inherited rights

struct RightsRow {
  static constexpr uint64_t kKind = 68;
  Rights rights = {};
  module::Author submitter = {};

  static void fields(auto& self, auto& field) {
    field("rights", self.rights);
    field("submitter", self.submitter);
  }
};

// What a worker learns with the delivery of such a job.
struct AttemptRights {
  uint64_t token = 0;
  RightsRow row = {};
  bool revoked = false;    // the submitter is
  bool inherited = false;  // not a field: see DeliveryDetails

  static void fields(auto& self, auto& field) {
    field("token", self.token);
    field("row", self.row);
    field("revoked", self.revoked);
  }
};

inline bool asks_for_rights(const Policy& policy) {
  return !policy.tags.empty() && policy.tags.contains(std::string(kRightsTag));
}

}  // namespace aspen::coord::board
