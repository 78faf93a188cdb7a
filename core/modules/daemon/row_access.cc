#include "core/modules/daemon/row_access.h"

#include "core/module/access.h"
#include "core/module/system_store.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/protocol.h"

namespace aspen::daemon {

Result<> authorize_subscriptions(const crypto::Membership& who, const std::vector<std::string>& patterns) {
  for (const std::string& pattern : patterns) {
    if (const std::optional<FollowedLog> log = FollowedLog::parse(pattern)) {
      ASPEN_CHECK(who.require(crypto::Permission::log_read, log->name));
      continue;
    }
    // A ticket's prefix is literal: the prefix "*" must not allow all that "*/a" matches on the host.
    const std::string literal = pattern.substr(0, pattern.find_first_of("*>"));
    ASPEN_CHECK(module::authorize(who, module::Action::subscribe, literal));
  }
  return {};
}

Result<> authorize_record(const crypto::Membership& who, const Record& record) {
  for (const Relation& relation : record.policy.relations)
    ASPEN_CHECK(module::authorize(who, module::Action::daemon, relation.target));
  return authorize_subscriptions(who, record.subscriptions);
}

Result<> authorize_record_row(const crypto::Membership& who, BytesView value) {
  // No host acts on a record that it cannot decode.
  const Result<Record> record = codec::decode<Record>(value, "daemon record");
  return record ? authorize_record(who, *record) : Result<>();
}

}  // namespace aspen::daemon
