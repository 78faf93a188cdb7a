// What a job may use while an attempt runs, and whether a ticket covers that.
//
// A job's rights are stated or inherited. It gets all stated rights, or fails. It inherits rights if it
// states none, and a job with rights has made it. Inherited rights are only a limit: of what its worker gives
// to a job without rights, it gets the part that lies within them.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"

namespace aspen::module {

inline constexpr size_t kSecretsMax = 32;
inline constexpr size_t kPathsMax = crypto::Heritage::kPathsMax;
inline constexpr size_t kRightBytesMax = crypto::Heritage::kPathBytesMax;

struct Rights {
  std::vector<std::string> allow = {};    // as for a ticket
  std::vector<std::string> secrets = {};  // VARIABLE=VAULT/NAME
  std::vector<std::string> paths = {};    // PATH or PATH:rw

  size_t bytes() const;
  bool operator==(const Rights&) const = default;
  static void fields(auto& self, auto& field) {
    field("allow", self.allow, {.max = kRightBytesMax, .count = crypto::kAllowEntriesMax, .text = true});
    field("secrets", self.secrets, {.max = kNameBytesMax, .count = kSecretsMax, .text = true});
    field("paths", self.paths, {.max = kRightBytesMax, .count = kPathsMax, .text = true});
  }
};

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
// The same for the rights that a workflow has inherited.
Result<> require_inherited(const Rights& inherited, const Rights& rights, std::string_view store);

// What the work of this ticket inherits, if it is a job's.
std::optional<Rights> inherited_rights(const crypto::Membership& maker);
// On the leader, for a job or for anything that submits jobs later. Errors: those of require_rights.
Result<> authorize_work(const crypto::Membership& maker, const std::optional<Rights>& rights);

}  // namespace aspen::module
