// How a Caller chooses among the providers of a method.
#include "core/base/hash.h"
#include "core/modules/rpc/caller.h"

namespace aspen::rpc {
namespace {

// Repeats of a call go to the provider that has its reply, unless the options say otherwise.
std::string_view sticky_key(const CallOptions& options) {
  if (options.routing != Routing::round_robin) return {};
  return options.key.empty() ? options.idempotency_key : options.key;
}

// Rendezvous hashing (Thaler and Ravishankar, 1998): all callers agree on a key's provider, and a provider
// that comes or goes moves only its own keys.
uint64_t rendezvous_score(std::string_view key, const NodeId& node) {
  const Hash digest = hash("aspen rpc sticky", {key, node.view()});
  uint64_t score = 0;
  for (size_t i = 0; i < sizeof score; ++i) score = score << 8 | digest[i];
  return score;
}

}  // namespace

bool Caller::eligible(const OutgoingCall& call, const NodeId& node) const {
  return directory_.matches(node, *call.options) && std::ranges::count(call.refused_by_, node) == 0;
}

bool Caller::is_last_resort(const OutgoingCall& call, const NodeId& node) {
  return directory_.suspect(node) || choices_->outliers.ejected(node, call.target.service, io_.now());
}

Caller::Link* Caller::usable_link(OutgoingCall& call, const NodeId& node) {
  Link& link = link_to(node);
  if (link.phase <= Phase::opening) return &link;
  call.obstacle_ = link.fault;
  return nullptr;
}

Caller::Link* Caller::choose(OutgoingCall& call, Directory::Route& route) {
  const bool repeated = call.tried != nullptr && !call.tried->empty();
  if (repeated || call.options->routing != Routing::round_robin || !sticky_key(*call.options).empty()) {
    return choose_best(call, route);
  }
  if (call.options->provider || !call.options->tags.empty() || !call.options->where.empty())
    return choose_best(call, route);
  for (const bool suspect : {false, true}) {
    for (size_t left = route.providers.size(); left > 0; --left) {
      const NodeId& node = route.providers[route.next++ % route.providers.size()];
      if (is_last_resort(call, node) != suspect || !eligible(call, node)) continue;
      if (Link* link = usable_link(call, node)) return link;
    }
  }
  return nullptr;
}

uint64_t Caller::score(const CallOptions& options, const NodeId& node) {
  if (const std::string_view key = sticky_key(options); !key.empty()) return rendezvous_score(key, node);
  if (options.routing == Routing::nearest) {
    link_to(node);  // only a connection has a round-trip time
    return static_cast<uint64_t>(io_.round_trip(node));
  }
  if (options.routing != Routing::least_loaded) return 0;
  size_t calls = open_calls(node);
  for (const Caller* other = sibling_; other != this; other = other->sibling_)
    calls += other->open_calls(node);
  return calls;
}

size_t Caller::open_calls(const NodeId& node) const {
  const auto link = links_.find(node);
  return link != links_.end() ? link->second.calls : 0;
}

Caller::Link* Caller::choose_best(OutgoingCall& call, Directory::Route& route) {
  struct Candidate {
    bool suspect;
    bool tried;
    uint64_t score;
    uint64_t chosen_at;  // ties go to the provider that has waited longest
    size_t position;
    auto operator<=>(const Candidate&) const = default;
  };
  const auto node_at = [&](size_t position) -> const NodeId& {
    return route.providers[(route.next + position) % route.providers.size()];
  };
  std::vector<Candidate> candidates;
  for (size_t position = 0; position < route.providers.size(); ++position) {
    const NodeId& node = node_at(position);
    if (!eligible(call, node)) continue;
    candidates.push_back({is_last_resort(call, node), call.tried != nullptr && call.tried->contains(node),
                          score(*call.options, node), route.chosen_at[node], position});
  }
  if (candidates.empty() && call.refused_by_.empty())
    call.obstacle_ = directory_.mismatch(route, *call.options);
  std::ranges::sort(candidates);
  for (const Candidate& candidate : candidates) {
    if (Link* link = usable_link(call, node_at(candidate.position))) {
      route.chosen_at[link->node] = ++choices_->count;
      return link;
    }
  }
  return nullptr;
}

}  // namespace aspen::rpc
