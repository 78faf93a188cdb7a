#include "core/modules/mesh/peer_index.h"

#include <algorithm>
#include <cmath>

namespace aspen::mesh {

void PeerIndex::update(const Peer& peer) {
  if (const auto old = peers_.extract(&peer)) {
    for (const Postings::iterator& posting : old.mapped()) {
      posting->second.erase(&peer);
      if (posting->second.empty()) postings_.erase(posting);
    }
  }
  if (!peer.live()) return;
  std::vector<Postings::iterator>& own = peers_[&peer];
  const auto add = [&](std::string_view name, const std::vector<Scalar>& values) {
    for (const Scalar& value : values) {
      const auto posting = postings_.try_emplace({std::string(name), value}).first;
      if (posting->second.insert(&peer).second) own.push_back(posting);
    }
  };
  for (const std::string& tag : peer.record.tags) add(name_of_tag(tag), values_of_tag(tag));
  for (const Capability& capability : peer.record.capabilities) add(capability.name, values_of(capability));
}

bool PeerIndex::collect(const Key& first, const Key& last, size_t limit,
                        std::vector<const Peer*>& found) const {
  for (auto one = postings_.lower_bound(first); one != postings_.end() && one->first <= last; ++one) {
    if (found.size() + one->second.size() > limit) return false;
    found.insert(found.end(), one->second.begin(), one->second.end());
  }
  return true;
}

bool PeerIndex::collect(const Term& term, size_t limit, std::vector<const Peer*>& found) const {
  using Kind = Term::Kind;
  // Values sort as false, true, numbers, texts; no text in UTF-8 starts with 0xff.
  const Scalar lowest = false, highest = std::string("\xff");
  const auto between = [&](const std::string& name, const Scalar& first, const Scalar& last) {
    return collect({name, first}, {name, last}, limit, found);
  };
  const auto exactly = [&](const Scalar& value) { return between(term.name, value, value); };
  const bool numeric = !term.values.empty() && std::holds_alternative<double>(term.values.front());
  switch (term.kind) {
    case Kind::all:
      return std::ranges::any_of(term.children, [&, size = found.size()](const Term& child) {
        found.resize(size);
        return collect(child, limit, found);
      });
    case Kind::any:
      return std::ranges::all_of(term.children,
                                 [&](const Term& child) { return collect(child, limit, found); });
    case Kind::negation:
      return false;
    case Kind::tag: {
      const Scalar value = values_of_tag(term.name).front();
      return between(std::string(name_of_tag(term.name)), value, value);
    }
    case Kind::truth:
      return between(term.name, Scalar(true), highest) &&
             collect({term.name + ".", lowest}, {term.name + ".\xff", lowest}, limit, found);
    case Kind::equal:
      return std::ranges::all_of(term.values, exactly);
    case Kind::less:
    case Kind::at_most:
      if (numeric) return between(term.name, Scalar(-HUGE_VAL), term.values.front());
      break;
    case Kind::greater:
    case Kind::at_least:
      if (numeric) return between(term.name, term.values.front(), Scalar(HUGE_VAL));
      break;
    case Kind::pattern: {
      const std::string& pattern = std::get<std::string>(term.values.front());
      const std::string prefix = pattern.substr(0, pattern.find('*'));
      return between(term.name, Scalar(prefix), Scalar(prefix + "\xff"));
    }
    case Kind::unequal:
      break;
  }
  return between(term.name, lowest, highest);
}

std::vector<const Peer*> PeerIndex::find(const Predicate& predicate, size_t* examined) const {
  // Raising the limit step by step finds a selective part of a conjunction without reading the others.
  constexpr size_t kStep = 8;
  std::vector<const Peer*> found;
  bool narrowed = false;
  for (size_t limit = 2 * kStep; predicate.root() && !narrowed && limit / kStep < peers_.size();
       limit *= kStep) {
    found.clear();
    narrowed = collect(*predicate.root(), limit, found);
  }
  if (!narrowed) {
    found.clear();
    for (const auto& [peer, postings] : peers_) found.push_back(peer);
  }
  std::ranges::sort(found, {}, &Peer::id);
  found.erase(std::ranges::unique(found).begin(), found.end());
  if (examined != nullptr) *examined = found.size();
  std::erase_if(found, [&](const Peer* peer) { return !predicate.matches(peer->record); });
  return found;
}

void rank(std::vector<const Peer*>& peers,
          const std::function<std::optional<DurationNs>(const NodeId&)>& round_trip) {
  constexpr DurationNs kServiceTime = 5 * kMillisecond;
  constexpr DurationNs kUnmeasured = 500 * kMillisecond;
  constexpr double kIdleMin = 0.01;
  std::map<const Peer*, std::pair<State, double>> costs;
  for (const Peer* peer : peers) {
    const auto time = static_cast<double>(round_trip(peer->id()).value_or(kUnmeasured) + kServiceTime);
    costs[peer] = {peer->state, time / std::max(1 - load_of(peer->record.capabilities), kIdleMin)};
  }
  std::ranges::sort(peers, {}, [&](const Peer* peer) { return std::tie(costs.at(peer), peer->id()); });
}

}  // namespace aspen::mesh
