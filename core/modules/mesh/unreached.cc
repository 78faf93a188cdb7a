#include "core/modules/mesh/unreached.h"

#include "core/modules/mesh/record.h"

namespace aspen::mesh {
namespace {

constexpr size_t kUnreachedMax = 8;  // that a node keeps trying
constexpr size_t kPairsShownMax = 16;
constexpr DurationNs kFirstRedialDelay = 2 * kSecond;  // by then a dead node is suspected
constexpr DurationNs kNamedAfter = 4 * kSecond;
constexpr DurationNs kUnreachedRedialPeriod = 10 * kSecond;

}  // namespace

Offer unreached_offer(const NodeId& node, bool messages_wait) {
  return {OfferKind::unreached, node.to_string(), messages_wait ? "messages" : ""};
}

void Unreached::on_disconnected(const NodeId& node, const Error& why, TimeNs now) {
  const bool lacks_path =
      why.code == Code::UNAVAILABLE || why.code == Code::CONNECTION_LOST || why.code == Code::WRONG_PEER;
  if (lacks_path && entries_.size() < kUnreachedMax)
    entries_.try_emplace(node, Entry{now, now + kFirstRedialDelay});
}

void Unreached::tick(TimeNs now, DurationNs wait_for_others) {
  for (auto next = entries_.begin(); next != entries_.end();) {
    auto& [node, entry] = *next;
    const Peer* peer = mesh_.peer(node);
    if (peer == nullptr || peer->state != State::alive || peers_.find(node) != nullptr) {
      if (entry.named) mesh_.withdraw(unreached_offer(node, false));
      next = entries_.erase(next);
      continue;
    }
    if (now >= entry.dial_at) {
      entry.dial_at = now + kUnreachedRedialPeriod;
      std::ignore = peers_.dial(node);
      mesh_.request_dial(node);
    }
    if (!entry.named && now - entry.since >= kNamedAfter + wait_for_others &&
        mesh_.providers(OfferKind::unreached, node.to_string()).size() < kPairsShownMax)
      entry.named = mesh_.offer(unreached_offer(node, false)).has_value();
    ++next;
  }
}

module::Diagnosis Unreached::diagnose() const {
  std::map<std::pair<NodeId, NodeId>, bool> pairs;  // whether messages wait
  for (const Peer* to : mesh_.catalog()) {
    if (to->state != State::alive) continue;
    const Offer urgent = unreached_offer(to->id(), true);
    for (const Peer* from : mesh_.providers(OfferKind::unreached, urgent.name))
      pairs[std::minmax(from->id(), to->id())] |= from->record.offers.contains(urgent);
  }
  const auto name = [this](const NodeId& node) {
    return module::describe(node, process_of(*mesh_.peer(node)));
  };
  module::Diagnosis found{"reach", "no node reports a live node that it cannot reach"};
  for (const bool urgent : {true, false}) {
    for (const auto& [pair, messages_wait] : pairs) {
      if (messages_wait != urgent || found.problems.size() == kPairsShownMax) continue;
      found.problems.push_back(
          {urgent,
           fmt::format("{} and {} cannot reach each other{}", name(pair.first), name(pair.second),
                       urgent ? ", and messages are not delivered" : ""),
           "allow UDP between them, or start the members with --forward all"});
    }
  }
  if (pairs.size() > kPairsShownMax)
    found.problems.back().detail +=
        fmt::format("; {} more pairs are not shown", pairs.size() - kPairsShownMax);
  return found;
}

}  // namespace aspen::mesh
