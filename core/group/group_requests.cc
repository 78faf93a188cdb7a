#include "core/group/group_requests.h"

namespace aspen::node {
namespace {

Response refusal_in(const Group* group, Error error) {
  if (group == nullptr) return {std::unexpected(std::move(error)), std::nullopt};
  Response response{std::unexpected(group->stopped_here(std::move(error))), std::nullopt};
  const raft::Member* leader = group->leader();
  if (leader != nullptr && response.body.error().code == Code::NOT_LEADER)
    response.leader = LeaderHint{leader->node, leader->address};
  return response;
}

}  // namespace

Result<raft::GroupId> group_of(const Request& request) {
  const auto group = [](const auto& decoded) -> Result<raft::GroupId> {
    ASPEN_CHECK(decoded);
    return decoded->group;
  };
  switch (request.kind) {
    case RequestKind::join:
      return group(decode_join(request.body));
    case RequestKind::remove_member:
      return group(decode_member_request(request.body));
    case RequestKind::transfer_leadership:
      return group(decode_transfer_request(request.body));
    case RequestKind::group_command:
    case RequestKind::digests:
      return group(decode_group_command(request.body));
    default:
      return kStoreGroup;
  }
}

void serve_group_request(Groups& groups, const NodeId& caller, const Request& request,
                         GroupResponder respond) {
  const raft::GroupId id = *group_of(request);
  const bool joins = request.kind == RequestKind::join, proposes = request.kind == RequestKind::group_command;
  Group* group = groups.find(id);
  if (group == nullptr) {
    // It may have led the group a moment ago, which is why it was asked to change the members.
    const Code code = joins || proposes ? Code::NOT_FOUND : Code::NOT_LEADER;
    return respond(
        refusal_in(nullptr, Error(code, Applied::NO, fmt::format("this node has no part in group {}", id))));
  }
  if (joins && group->empty())  // it waits for the founder itself
    return respond({fail(Code::NOT_FOUND, "group {} is not founded yet", id), std::nullopt});
  auto done = [&groups, id, respond = std::move(respond)]<typename T>(Result<T> result) mutable {
    if (!result) return respond(refusal_in(groups.find(id), std::move(result).error()));
    if constexpr (std::is_void_v<T>) {
      respond({Bytes(), std::nullopt});
    } else if constexpr (std::is_same_v<T, Bytes>) {
      respond({*std::move(result), std::nullopt});
    } else {
      respond({encode(*result), std::nullopt});
    }
  };
  if (joins) return group->join(caller, *decode_join(request.body), std::move(done));
  if (proposes)
    return group->driver().propose(std::move(decode_group_command(request.body)->command), std::move(done));
  if (request.kind == RequestKind::remove_member)
    return group->remove(decode_member_request(request.body)->node, std::move(done));
  group->transfer(*decode_transfer_request(request.body), std::move(done));
}

}  // namespace aspen::node
