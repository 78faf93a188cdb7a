#include "core/modules/inspect/asker.h"

#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/mesh/record.h"
#include "core/rt/timeout.h"

namespace aspen::inspect {

struct Asker::Round {
  Ask question;
  std::string prefix;
  TimeNs began;
  Listings listings = {};

  bool wants(const NodeId& node) const { return node.to_string().starts_with(prefix); }
};

rt::Task<Result<Listing>> exchange_listing(rt::Cx& cx, net::Connection& connection, Ask ask) {
  if (!connection.version(module::kInspect))
    co_return fail(Code::UNSUPPORTED, "it runs a release without the inspector; upgrade it");
  const bool is_member = connection.membership().is_member();
  ASPEN_CO_TRY(const Bytes reply, co_await module::exchange(cx, connection, module::kInspect,
                                                            codec::encode(ask), 2 * kAnswerTime));
  if (reply.size() > 3 * kListingBytesMax) co_return fail(Code::PROTOCOL, "its listing is too large");
  ASPEN_CO_TRY(Listing listing, codec::decode<Listing>(reply, "inspector listing"));
  if (!is_member) listing.clients.clear();
  co_return listing;
}

rt::Task<std::set<NodeId>> Asker::known_nodes(rt::Cx& cx, DurationNs time) {
  // Without the mesh, the members are still known.
  std::ignore = co_await rt::timeout(cx, time, [this](rt::Cx& task) { return mesh_.enter(task); });
  std::set<NodeId> nodes{context_.identity.id()};
  for (const mesh::Peer* peer : mesh_.catalog()) {
    if (peer->live()) nodes.insert(peer->id());
  }
  co_return nodes;
}

rt::Task<Listings> Asker::ask(rt::Cx& cx, Ask question, std::string prefix, DurationNs time) {
  std::set<NodeId> nodes = co_await known_nodes(cx, time / 2);
  Round round{question, std::move(prefix), cx.now()};
  std::erase_if(nodes, [&](const NodeId& node) { return !round.wants(node); });
  rt::Region region(cx, {.deadline = cx.after(time), .name = "inspect"});
  if (round.prefix.empty() || nodes.empty()) {
    visit(region, round, context_.identity.id(), context_.identity.id());
    for (const crypto::TicketPeer& member : context_.peers.all_members())
      visit(region, round, member.node, member.node);
  }
  for (const NodeId& node : nodes) visit(region, round, node, node);
  co_await region.close();
  std::erase_if(round.listings, [&](const auto& one) { return !round.wants(one.first); });
  co_return std::move(round.listings);
}

void Asker::visit(rt::Region& region, Round& round, const NodeId& node, const NodeId& via) {
  if (round.listings.contains(node)) return;
  Listing& listing = round.listings[node];
  if (const mesh::Peer* peer = mesh_.peer(node)) listing.process = mesh::process_of(*peer);
  if (round.listings.size() > kNodesMax) {
    listing.error.emplace(Code::LIMIT_EXCEEDED,
                          fmt::format("one call asks at most {} nodes; name this one", kNodesMax));
    return;
  }
  listing.error.emplace(Code::UNAVAILABLE,
                        "it did not answer in time; its process may be stopped or cut off");
  region.spawn("listing", [this, &round, node, via](rt::Cx& cx) { return collect(cx, round, node, via); });
}

rt::Task<Result<>> Asker::collect(rt::Cx& cx, Round& round, NodeId node, NodeId via) {
  Ask question = round.wants(node) ? round.question : Ask{.age_min = kNever};
  if (via != node) question.client = node;
  Result<Listing> fetched = co_await fetch(cx, via, question);
  ASPEN_CO_CHECK(cx.checkpoint());
  if (!fetched) fetched = Listing{.error = fetched.error()};
  Listing& listing = round.listings.at(node);
  if (fetched->error) fetched->process = listing.process;
  listing = *std::move(fetched);
  // Nodes answer at different times. What is older than the round existed on all of them at once.
  if (question.age_min > 0)
    std::erase_if(listing.entries, [&](const Entry& entry) { return entry.age < cx.now() - round.began; });
  rt::Region region(cx);
  for (const NodeId& client : listing.clients) {
    if (round.wants(client)) visit(region, round, client, node == context_.identity.id() ? client : node);
  }
  co_await region.close();
  co_return Result<>();
}

rt::Task<Result<Listing>> Asker::fetch(rt::Cx& cx, NodeId via, Ask question) {
  if (via == context_.identity.id()) co_return list_own_(question);
  // Only a member gets many questions of one round.
  std::optional<rt::Semaphore::Permit> permit;
  if (question.client) {
    ASPEN_CO_TRY(auto taken, co_await exchanges_.acquire(cx));
    permit.emplace(std::move(taken));
  }
  ASPEN_CO_TRY(net::Connection * connection, co_await context_.peers.connect(cx, via));
  co_return co_await exchange_listing(cx, *connection, question);
}

}  // namespace aspen::inspect
