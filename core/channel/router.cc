#include "core/channel/router.h"

#include "core/base/mutant.h"

namespace aspen::channel {
namespace {

template <typename Offers, typename F>
void for_subscriptions(const Offers& offers, F visit) {
  for (const mesh::Offer& offer : offers) {
    if (offer.kind != mesh::OfferKind::subscription) continue;
    if (const auto terms = codec::decode<Terms>(offer.detail, "subscription")) visit(offer.name, *terms);
  }
}

}  // namespace

Outbox* Router::find(const NodeId& node) {
  const auto found = outboxes_.find(node);
  return found == outboxes_.end() ? nullptr : &found->second;
}

void Router::update(const mesh::Change& change, TimeNs now) {
  const mesh::Peer& peer = change.peer;
  const NodeId& node = peer.id();
  changed_.insert(node);
  if (peer.state == mesh::State::left || (ASPEN_MUTANT("channel-forgets-failed-node") && !peer.live())) {
    return void(outboxes_.erase(node));
  }
  if (const Outbox* old = find(node); old != nullptr && old->session() != peer.record.session)
    outboxes_.erase(node);

  const auto [place, created] =
      outboxes_.try_emplace(node, routes_, node, peer.record.session, peer.membership);
  Outbox& outbox = place->second;
  std::set<uint64_t> offered;
  auto add = [&](const std::string& pattern, Terms terms) {
    outbox.add(pattern, terms, sequence_);
    offered.insert(terms.subscription);
  };
  if (!created && outbox.live() && peer.live()) {
    for_subscriptions(change.removed,
                      [&](const std::string&, Terms terms) { outbox.remove(terms.subscription); });
    for_subscriptions(change.added, add);
  } else {
    for_subscriptions(peer.record.offers, add);
    outbox.keep_only(offered);
  }
  outbox.set_live(peer.live(), now);
  if (outbox.feeds().empty()) outboxes_.erase(place);
}

bool Router::expire(TimeNs now) {
  std::set<std::pair<TimeNs, NodeId>> failed;
  for (auto& [node, outbox] : outboxes_) {
    outbox.expire(now);
    if (!outbox.live()) failed.emplace(outbox.failed_at(), node);
  }
  size_t kept = failed.size();
  for (const auto& [since, node] : failed) {
    if (kept <= kFailedNodesMax && now - since < kFailedKeepTime) break;
    outboxes_.erase(node);
    changed_.insert(node);
    --kept;
  }
  return kept > 0;
}

bool Router::try_publish(const std::string& channel, std::vector<Bytes>& messages, TimeNs now) {
  std::vector<Feed*> feeds;
  routes_.match(channel, feeds);
  std::erase_if(feeds, [&](const Feed* feed) { return !feed->outbox.allows(channel); });
  // Every feed is asked, so that the waits for several frozen ones overlap.
  bool blocked = false;
  for (Feed* feed : feeds) blocked |= feed->outbox.blocks(*feed, now);
  if (blocked) return false;

  Outbox::Payloads payloads;
  payloads.reserve(messages.size());
  for (Bytes& data : messages)
    payloads.push_back(std::make_shared<Payload>(channel, std::move(data), ++sequence_));
  for (Feed* feed : feeds) {
    feed->outbox.push(*feed, payloads, now);
    changed_.insert(feed->outbox.node());
  }
  return true;
}

bool Router::flushed(uint64_t sequence, TimeNs now) const {
  return std::ranges::all_of(outboxes_, [&](const auto& one) {
    return one.second.unresponsive(now) || !one.second.holds(sequence);
  });
}

}  // namespace aspen::channel
