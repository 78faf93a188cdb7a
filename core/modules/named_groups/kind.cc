#include "core/modules/named_groups/kind.h"

#include "core/module/ask.h"
#include "core/modules/named_groups/group_key.h"
#include "core/modules/named_groups/protocol.h"

namespace aspen::named_groups {
namespace {

constexpr DurationNs kPollTime = 400 * kMillisecond;

// With only the answers of those `nodes` that have a part. The others may have it closed.
std::shared_ptr<replicas::Census> census_among(const replicas::Census& polled, const raft::Config& nodes,
                                               uint64_t group) {
  auto census = std::make_shared<replicas::Census>(nodes);
  for (const raft::Member& one : nodes.members) {
    const replicas::Fault* fault = polled.fault(one.node, group);
    if (const replicas::Part* part = polled.part(one.node, group)) census->add(one.node, {*part});
    if (fault != nullptr && census->answers.contains(one.node)) census->add(one.node, {}, {*fault});
    if (polled.outdated.contains(one.node)) census->outdated.insert(one.node);
  }
  return census;
}

}  // namespace

rt::Task<Result<>> Kind::poll(rt::Cx& cx, NodeId node, replicas::Census& into) {
  const Result<Bytes> bytes = co_await module::ask(cx, context_.peers, node, module::kGroupCall, Poll::kSince,
                                                   codec::encode(Poll{}), kPollTime);
  if (!bytes && bytes.error().code == Code::UNSUPPORTED) into.outdated.insert(node);
  ASPEN_CO_CHECK(bytes);
  ASPEN_CO_TRY(Polled reply, codec::decode<Polled>(*bytes, "parts of named groups"));
  into.add(node, std::move(reply.parts), std::move(reply.faults));
  co_return Result<>();
}

rt::Task<Result<std::vector<replicas::Object>>> Kind::objects(rt::Cx& cx,
                                                              std::shared_ptr<const replicas::Census> members,
                                                              bool /*stale*/, replicas::Targets& targets) {
  std::set<std::string> names;
  std::set<NodeId> nodes;
  for (const mesh::Peer* peer : mesh_.catalog()) {
    for (const mesh::Offer& offer : peer->record.offers) {
      if (offer.kind != mesh::OfferKind::group || !peer->live()) continue;
      names.insert(offer.name);
      nodes.insert(peer->id());
    }
  }
  replicas::Census polled;
  rt::Region polls(cx);
  for (const NodeId& node : nodes)
    polls.spawn("poll groups", [&, node](rt::Cx& task) { return poll(task, node, polled); });
  co_await polls.close();
  std::vector<replicas::Object> all;
  for (const std::string& name : names) {
    const replicas::Entry entry{name, number_of(name)};
    // Any client can claim a name, so only a member's word makes a group hold up the operators.
    raft::Config config =
        replicas::quorum_of(*census_among(polled, members->members, entry.group), entry).config;
    const bool on_members = !config.members.empty();
    if (!on_members) config = replicas::quorum_of(polled, entry).config;
    const auto census = census_among(polled, config, entry.group);
    if (census->answers.empty() || !census->outdated.empty()) continue;
    const replicas::Quorum quorum = replicas::quorum_of(*census, entry, &targets);
    // Without a quorum, no restart can stop it, and no operator can repair it.
    all.push_back(
        {census, entry, quorum, false, on_members && quorum.has_majority(replicas::Fitness::behind)});
  }
  co_return all;
}

}  // namespace aspen::named_groups
