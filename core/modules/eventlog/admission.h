// What a member takes from each ticket: a share of the logs and of the memory for logs, within the quotas.
//
// A log's records are not in the store, so while a quota covers it, its leader writes its size there every
// second (Area::log_use). The leader checks each append against its own copy of the quotas and the growth of
// the logs that it leads. Logs with different leaders can exceed a quota by what they take in that second.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/eventlog/catalog.h"

namespace aspen::eventlog {

class Host;
class Replica;

class Admission {
 public:
  explicit Admission(Host& host) : host_(host) {}

  // Of the logs that this member is creating. Take it before the catalog is read, and keep it until the log
  // is in it: then each earlier creation is in the one or the other.
  using Names = std::vector<std::shared_ptr<const std::string>>;
  // Errors: UNAVAILABLE while the ticket is creating too many.
  Result<Names> begin_creating(const crypto::Membership& who, std::string name);
  // `creating` ends with the new log. Errors: LIMIT_EXCEEDED, UNAVAILABLE, those of the catalog.
  rt::Task<Result<>> check_new_log(rt::Cx& cx, const crypto::Membership& who, const Names& creating);
  // Errors: QUOTA_EXCEEDED; LIMIT_EXCEEDED for a log in memory.
  Result<> check_append(const crypto::Membership& who, Replica& log, uint64_t bytes);
  // For the log's leader.
  rt::Task<Result<>> report_size(rt::Cx& cx, Replica& log);

 private:
  // Whether the log fits even if each change of the store up to `revision` that the mirror lacks has made
  // one.
  bool surely_fits(const crypto::Membership& who, uint64_t revision, size_t creating) const;
  uint64_t stored_size(const std::string& name) const;

  Host& host_;
  std::vector<std::pair<Share, std::weak_ptr<const std::string>>> creating_;
};

// For the areas' rules.
void charge_log(BytesView key, BytesView value, std::vector<kv::Charge>& charges);
void charge_log_size(BytesView key, BytesView value, std::vector<kv::Charge>& charges);

}  // namespace aspen::eventlog
