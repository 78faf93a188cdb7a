#include "core/modules/daemon/placement/placement.h"

#include <fmt/ranges.h>

#include "core/base/utf8.h"
#include "core/modules/daemon/row_access.h"
#include "core/modules/mesh/predicate.h"

namespace aspen::daemon {
namespace {

constexpr size_t kRefusalsShown = 5;

// The tag KEY=VALUE, or empty.
std::string domain_of(const mesh::Peer& peer, const std::string& key) {
  const auto tag = peer.record.tags.lower_bound(key + '=');
  return tag != peer.record.tags.end() && tag->starts_with(key + '=') ? *tag : "";
}

Result<> fits(const mesh::Peer& peer, const std::string& name, const Record& record,
              const mesh::Predicate& where, const Rules& rules) {
  ASPEN_CHECK(module::authorize(peer.membership, module::Action::daemon, name));
  ASPEN_CHECK(authorize_record(peer.membership, record));
  const KindOffer offer = offer_of(peer, record.kind);
  if (offer.names) ASPEN_CHECK(check_offered(*offer.names, name));
  if (record.policy.is_signed() && !offer.is_signed.value_or(false))
    return fail(Code::NOT_FOUND, "has not registered the kind as `signed`");
  ASPEN_CHECK(check_guard(peer, record));
  const Placement& placement = record.policy.placement;
  for (const std::string& tag : placement.tags) {
    if (!peer.record.tags.contains(tag) && tag != kCheckedTag && tag != kSignedTag && tag != kFollowsTag &&
        !tag.starts_with(kScopeTag))
      return fail(Code::NOT_FOUND, "lacks the required tag {}", aspen::quoted(tag, module::kNameBytesMax));
  }
  if (!where.matches(peer.record))
    return fail(Code::NOT_FOUND, "does not match ({})", where.explain(peer.record));
  if (!placement.spread.empty() && domain_of(peer, placement.spread).empty()) {
    return fail(Code::NOT_FOUND, "has no tag {} to spread by",
                aspen::quoted(placement.spread + "=...", module::kNameBytesMax));
  }
  if (rules.state(peer.id()) == NodeState::active) return {};
  return fail(Code::NOT_FOUND, "is cordoned (undo that with `aspen uncordon`)");
}

}  // namespace

mesh::Offer to_offer(const std::string& kind, const KindOptions& options, bool failing) {
  KindOffer offer{options.version, failing};
  if (!options.names.empty() || options.is_signed) offer.names.emplace(options.names);
  if (options.is_signed) offer.is_signed.emplace(true);
  return {mesh::OfferKind::daemon_kind, kind,
          offer.version == 0 && !failing && !offer.names ? "" : codec::encode(offer)};
}

Result<> check_offered(const std::vector<std::string>& names, const std::string& name) {
  if (names.empty() || under_any(names, name)) return {};
  return fail(Code::PERMISSION_DENIED, "offers the kind only for names that start with {}",
              fmt::join(names, " or "));
}

KindOffer offer_of(const mesh::Peer& peer, const std::string& kind) {
  const auto found = peer.record.offers.lower_bound(to_offer(kind));
  if (found == peer.record.offers.end() || found->kind != mesh::OfferKind::daemon_kind ||
      found->name != kind || found->detail.empty())
    return {};
  return codec::decode<KindOffer>(found->detail, "daemon kind").value_or(KindOffer{});
}

Result<> check_guard(const mesh::Peer& peer, const Record& record) {
  if (record.reads.snapshot == 0 && !record.reads.events) return {};
  const auto& offers = peer.record.offers;
  for (auto it = offers.lower_bound(to_offer(record.kind));
       it != offers.end() && it->kind == mesh::OfferKind::daemon_kind && it->name == record.kind; ++it) {
    if (const auto guard = codec::decode<VersionGuard>(it->detail, "daemon kind"))
      return check_understands(record.reads, offer_of(peer, record.kind).version, guard->compatible);
  }
  return {};
}

void Rules::apply(const Bytes& rest, const kv::Record* row) {
  if (rest == kFreezeKey) {
    freeze.reset();
    if (row != nullptr) freeze = codec::decode<Freeze>(row->value, "freeze").value_or(Freeze{});
  } else if (rest.size() == NodeId::kSize) {
    NodeId node;
    std::ranges::copy(rest, node.key.begin());
    nodes.erase(node);
    if (row != nullptr)
      nodes[node] = codec::decode<NodeRule>(row->value, "node rule").value_or(NodeRule{}).state;
  }
}

Result<> check_placement(const Placement& placement) {
  if (placement.tags.size() > kRequiredTagsMax)
    return fail(Code::LIMIT_EXCEEDED, "{} required tags; at most {}", placement.tags.size(),
                kRequiredTagsMax);
  for (const std::string& tag : placement.tags) ASPEN_CHECK(module::check_name("tag", tag));
  ASPEN_CHECK(mesh::Predicate::parse(placement.where));
  if (placement.spread.contains('='))
    return fail(Code::INVALID_ARGUMENT, R"(spread takes the key of a tag: for "zone=a", use "zone")");
  return placement.spread.empty() ? Result<>() : module::check_name("spread", placement.spread);
}

Result<Peers> eligible(const Peers& providers, const std::string& name, const Record& record,
                       const Rules& rules) {
  if (rules.freeze)
    return fail(Code::UNAVAILABLE, "{} cannot be placed: placement is frozen; thaw it first", label(name));
  if (providers.empty()) {
    return fail(Code::NOT_FOUND, "no {}running node has registered the daemon kind {}",
                record.epoch == 0 ? "" : "other ", aspen::quoted(record.kind, module::kNameBytesMax));
  }
  ASPEN_TRY(const mesh::Predicate where, mesh::Predicate::parse(record.policy.placement.where));
  Peers found;
  Code code = Code::PERMISSION_DENIED;
  std::string reasons;
  size_t refusals = 0;
  for (const mesh::Peer* peer : providers) {
    const Result<> able = fits(*peer, name, record, where, rules);
    if (able) {
      found.push_back(peer);
      continue;
    }
    if (able.error().code != Code::PERMISSION_DENIED) code = able.error().code;
    if (++refusals > kRefusalsShown) continue;
    reasons += fmt::format("{}host {} {}", reasons.empty() ? "" : "; ", peer->id().short_string(),
                           able.error().message);
  }
  if (!found.empty()) return found;
  if (refusals > kRefusalsShown) reasons += fmt::format("; and {} more", refusals - kRefusalsShown);
  return fail(code, "no host fits {}: {}", label(name), reasons);
}

std::string family_of(const std::string& kind, const std::string& group) {
  return group.empty() ? " " + kind : group;  // names have no spaces
}

std::vector<Cost> spread_costs(const Peers& peers, const Peers& catalog, const HostCounts& family,
                               const std::string& spread) {
  const auto count = [&](const mesh::Peer* peer) {
    return family.contains(peer->id()) ? family.at(peer->id()) : 0;
  };
  std::map<std::string, size_t> domains;
  for (const mesh::Peer* peer : catalog) {
    if (!spread.empty() && peer->live()) domains[domain_of(*peer, spread)] += count(peer);
  }
  std::vector<Cost> costs;
  for (const mesh::Peer* peer : peers)
    costs.push_back({peer->state != mesh::State::alive, domains[domain_of(*peer, spread)], count(peer)});
  return costs;
}

void Loads::set(const std::string& name, const std::string& family, const std::optional<NodeId>& host) {
  Entry entry = take(name);
  if (entry.host != host) entry.reserved.reset();
  if (host) entry.family = family;
  entry.host = host;
  put(name, std::move(entry));
}

size_t Loads::choose(const std::string& name, const Rank& request, const Peers& peers, const Peers& catalog,
                     TimeNs now) {
  expire(now);
  Entry entry = take(name);
  if (!entry.host) entry.family = family_of(request.kind, request.group);
  std::vector<Cost> costs = spread_costs(peers, catalog, families_[entry.family], request.spread);
  for (size_t i = 0; i < peers.size(); ++i) {
    if (request.group.empty()) costs[i].on_host = 0;
    costs[i].load = load(peers[i]->id());
  }
  const auto best = static_cast<size_t>(std::ranges::min_element(costs) - costs.begin());
  entry.reserved = peers[best]->id();
  entry.reserved_until = reservations_.emplace_back(now + kReservationTime, name).first;
  put(name, std::move(entry));
  return best;
}

Loads::Entry Loads::take(const std::string& name) {
  auto node = entries_.extract(name);
  if (!node) return {};
  Entry& entry = node.mapped();
  const NodeId host = entry.reserved ? *entry.reserved : *entry.host;
  for (HostCounts* counts : {&totals_, &families_.at(entry.family)}) {
    if (--counts->at(host) == 0) counts->erase(host);
  }
  if (families_.at(entry.family).empty()) families_.erase(entry.family);
  return std::move(entry);
}

void Loads::put(const std::string& name, Entry entry) {
  const std::optional<NodeId> host = entry.reserved ? entry.reserved : entry.host;
  if (!host) return;
  ++totals_[*host];
  ++families_[entry.family][*host];
  entries_.emplace(name, std::move(entry));
}

void Loads::expire(TimeNs now) {
  for (; !reservations_.empty(); reservations_.pop_front()) {
    const auto& [until, name] = reservations_.front();
    if (until > now && reservations_.size() < kReservationsMax) return;
    Entry entry = take(name);
    if (entry.reserved_until == until) entry.reserved.reset();
    put(name, std::move(entry));
  }
}

}  // namespace aspen::daemon
