#include "core/kv_service/data_service.h"

#include "core/kv_service/scrubber.h"

namespace aspen::node {

// To one after the other, because any of them may be down.
Response DataService::send_on() {
  std::vector<raft::Member> holders = member_.roster().config.members;
  std::erase_if(holders, [](const raft::Member& one) { return !takes_part(one); });
  Response response{
      std::unexpected(Error(Code::NOT_LEADER, Applied::NO, "a data member does not hold the default store")),
      std::nullopt};
  if (holders.empty()) return response;
  const raft::Member& next = holders[sent_on_++ % holders.size()];
  response.leader = LeaderHint{next.node, next.address};
  return response;
}

Result<> DataService::check_caller(const Caller& caller, const Request& request) const {
  ASPEN_CHECK(authorize(schema_, caller, request));
  if (request.kind == RequestKind::join || request.kind == RequestKind::group_command) return {};
  return check_not_removed(member_.roster().config, caller.node, request);
}

void DataService::handle(const Caller& caller, const Request& request, GroupResponder respond) {
  if (request.kind == RequestKind::status) return respond({status_(), std::nullopt});
  const Result<raft::GroupId> group = group_of(request);
  if (!group) return respond({std::unexpected(group.error()), std::nullopt});
  if (*group == kStoreGroup) return respond(send_on());
  if (const Result<> allowed = check_caller(caller, request); !allowed)
    return respond({std::unexpected(allowed.error()), std::nullopt});
  if (request.kind == RequestKind::digests) return respond({digests_of(groups_.find(*group)), std::nullopt});
  serve_group_request(groups_, caller.node, request, std::move(respond));
}

}  // namespace aspen::node
