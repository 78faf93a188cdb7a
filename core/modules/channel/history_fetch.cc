#include "core/modules/channel/history_fetch.h"

#include "core/module/peer_table.h"
#include "core/modules/channel/query.h"

namespace aspen::channel {
namespace {

// A record's version starts at its node's start. The mesh is asked, because a storeless node's list of
// members can be out of date.
std::optional<NodeId> oldest_keeper(const mesh::Mesh& mesh, const std::optional<NodeId>& except,
                                    const std::optional<NodeId>& only) {
  std::set<std::tuple<mesh::State, uint64_t, NodeId>> keepers;
  for (const mesh::Peer* peer : mesh.providers(mesh::OfferKind::subscription, ">")) {
    if (is_keeper(*peer) && peer->id() != except && (!only || peer->id() == only))
      keepers.emplace(peer->state, peer->record.version, peer->id());
  }
  return keepers.empty() ? std::nullopt : std::optional(std::get<NodeId>(*keepers.begin()));
}

class HistoryQuery final : public Query {
 public:
  HistoryQuery(module::PeerTable& peers, NodeId node, const PagesRequest& wanted)
      : Query(peers, node, codec::encode(wanted)), unpaged_(codec::encode<HistoryRequest>(wanted)) {}

  Result<FetchedHistory> take() { return std::move(fetched_); }

 private:
  const Bytes& begin(uint32_t version) override {
    fetched_ = FetchedHistory();
    return version >= kPagesVersion ? Query::begin(version) : unpaged_;
  }

  bool completes(const Bytes& frame) override {
    auto part = codec::decode<std::variant<History, Page>>(frame, "retained messages");
    if (!part) {
      fetched_ = std::unexpected(part.error());
      return true;
    }
    Page& all = fetched_->all;
    if (Page* page = std::get_if<Page>(&*part)) {
      for (size_t i = 0; page->stamps && i < std::min(page->stamps->size(), page->messages.size()); ++i) {
        if (Stamp& stamp = page->stamps->at(i); !stamp.daemon.empty())
          page->messages[i].message.stamp = std::move(stamp);
      }
      std::ranges::move(page->messages, std::back_inserter(all.messages));
      std::ranges::move(page->cuts, std::back_inserter(all.cuts));
      std::ranges::move(page->replaced, std::back_inserter(all.replaced));
      all.policies = page->policies;
      return page->last;
    }
    for (Message& message : std::get<History>(*part).messages) all.messages.push_back({std::move(message)});
    fetched_->capped = true;
    return true;
  }

  const Bytes unpaged_;
  Result<FetchedHistory> fetched_;
};

}  // namespace

bool is_keeper(const mesh::Peer& peer) {
  const mesh::Offer wanted{mesh::OfferKind::subscription, ">",
                           codec::encode(Terms{.subscription = 1, .keeper = true})};
  return peer.membership.is_member() && peer.record.offers.contains(wanted);
}

rt::Task<Result<std::optional<FetchedHistory>>> fetch_history(rt::Cx& cx, const module::Context& context,
                                                              const mesh::Mesh& mesh, PagesRequest request,
                                                              Keepers among, std::optional<NodeId> only) {
  const NodeId self = context.identity.id();
  request.tags = mesh.peer(self)->record.tags;
  std::optional<NodeId> asked;
  std::optional<HistoryQuery> query;
  for (const TimeNs began = cx.now();;) {
    const auto keeper =
        oldest_keeper(mesh, among == Keepers::others ? std::optional(self) : std::nullopt, only);
    // A member that closes may have answered just before.
    if (query && query->answered()) {
      ASPEN_CO_TRY(FetchedHistory fetched, query->take());
      fetched.keeper = asked.value_or(self);
      co_return std::optional(std::move(fetched));
    }
    if (!keeper) co_return std::nullopt;
    if (std::exchange(asked, keeper) != keeper || !query) query.emplace(context.peers, *keeper, request);
    query->poll(cx.now());
    ASPEN_CO_CHECK(co_await cx.sleep(poll_delay(cx.now() - began)));
  }
}

}  // namespace aspen::channel
