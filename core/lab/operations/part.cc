#include "core/lab/operations/part.h"

#include <ranges>

namespace aspen::lab::operations {

Bytes item_text(Item item) {
  return fmt::format("{},", item);
}

Items parse_items(BytesView text) {
  Items items;
  for (const auto number : std::views::split(text, ',')) {
    if (!number.empty()) items.push_back(std::strtoull(Bytes(BytesView(number)).c_str(), nullptr, 10));
  }
  return items;
}

size_t voters_of(const Cluster& cluster) {
  size_t voters = 0;
  for (size_t i = 0; i < cluster.size(); ++i) voters += !cluster.is_data_member(i);
  return voters;
}

Result<> check_voters(Cluster& cluster, raft::GroupId group, size_t wanted) {
  std::vector<const node::Group*> replicas;
  for (size_t i = 0; i < cluster.size(); ++i) {
    node::Engine* engine = cluster.member(i).engine();
    const node::Group* replica = engine != nullptr ? engine->groups()->find(group) : nullptr;
    if (replica != nullptr) replicas.push_back(replica);
  }
  const auto is_promoted = [&](const node::Group* replica) {
    return std::ranges::any_of(replicas, [&](const node::Group* one) {
      return one->driver().core().config().is_voter(replica->peer());
    });
  };
  wanted = std::min(wanted, cluster.size());
  const size_t voters = std::ranges::count_if(replicas, is_promoted);
  if (voters < wanted)
    return fail(Code::INTERNAL, "Raft group {} has voters on {} of {} members", group, voters,
                cluster.size());
  if (std::cmp_less(std::ranges::count_if(replicas, &node::Group::is_voter), wanted))
    return fail(Code::UNAVAILABLE, "a voter of Raft group {} has not heard of its promotion", group);
  return {};
}

}  // namespace aspen::lab::operations
