// What a job may use while an attempt runs, and whether a ticket covers that.
//
// The leader checks the submitter's ticket, and the worker checks its own ticket and settings. Only a worker
// with kRightsTag gets such a job, because the job requires that tag.
#pragma once

#include "core/crypto/grant.h"
#include "core/module/author.h"
#include "core/modules/jobs/board/values.h"

namespace aspen::coord::board {

inline constexpr uint32_t kClusterVersionRights = 6;
inline constexpr std::string_view kRightsTag = "~ rights";
inline constexpr size_t kSecretsMax = 32;
inline constexpr size_t kPathsMax = 16;

struct Rights {
  std::vector<std::string> allow = {};    // as for a ticket
  std::vector<std::string> secrets = {};  // VARIABLE=VAULT/NAME
  std::vector<std::string> paths = {};    // PATH or PATH:rw

  size_t bytes() const;
  static void fields(auto& self, auto& field) {
    field("allow", self.allow, {.max = kTextBytesMax, .count = crypto::kAllowEntriesMax, .text = true});
    field("secrets", self.secrets, {.max = kLabelBytesMax, .count = kSecretsMax, .text = true});
    field("paths", self.paths, {.max = kTextBytesMax, .count = kPathsMax, .text = true});
  }
};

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
  bool revoked = false;  // the submitter is

  static void fields(auto& self, auto& field) {
    field("token", self.token);
    field("row", self.row);
    field("revoked", self.revoked);
  }
};

inline bool asks_for_rights(const Policy& policy) {
  return !policy.tags.empty() && policy.tags.contains(std::string(kRightsTag));
}

// Parses permissions. Those that can name a store, and name none, get the name `store`.
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<crypto::AllowList> allow_in_store(const std::vector<std::string>& texts, std::string_view store);
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_rights(const Rights& rights);
// For a job of `store`. Errors: PERMISSION_DENIED, which names the right and `whose` ticket lacks it; those
// of check_rights.
Result<> require_rights(const crypto::Membership& ticket, const Rights& rights, std::string_view store,
                        std::string_view whose);
// The same for a worker's setting, which needs no permission to call a vault's keepers.
Result<> require_within(const crypto::AllowList& ceiling, const Rights& rights, std::string_view store);

}  // namespace aspen::coord::board
