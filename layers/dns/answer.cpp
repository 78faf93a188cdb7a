#include "layers/dns/answer.hpp"

#include <algorithm>
#include <functional>

namespace dns {
namespace {

constexpr size_t kAliasesMax = 5;  // CNAMEs in one answer; a resolver asks again for the rest
constexpr size_t kHostsMax = 64;   // whose addresses are added to one answer

const Zone* closest_zone(std::span<const Zone> zones, NameView name) {
  const Zone* closest = nullptr;
  for (const Zone& zone : zones) {
    if (is_within(name, zone.apex()) && (!closest || zone.apex().size() > closest->apex().size()))
      closest = &zone;
  }
  return closest;
}

// The DS of a zone is in its parent, if that is served too.
const Zone* zone_for(std::span<const Zone> zones, NameView name, Type type) {
  const Zone* above = type == Type::kDs && name != kRoot ? closest_zone(zones, parent(name)) : nullptr;
  return above ? above : closest_zone(zones, name);
}

struct Lookup {
  void run(NameView name, Type type) {
    response.authoritative = true;
    std::array<NameView, kAliasesMax> aliases;
    std::array<RecordSet, kAliasesMax> made;
    for (size_t followed = 0;; ++followed) {
      const Zone::Match match = zone->find(name);
      // The DS of a delegation belongs to the parent (RFC 4035, section 3.1.4.1).
      if (match.delegation && (type != Type::kDs || match.delegated != name)) {
        response.authoritative = followed > 0;
        return refer(match);
      }
      if (!match.node && !match.redirection) return deny(name, Rcode::kNxDomain);
      const RecordSet* alias = match.redirection ? match.redirection : match.node->find(Type::kCname);
      const bool wants_alias = type == Type::kCname || type == Type::kAny;
      if (!match.redirection && (!alias || wants_alias)) return give(name, type, *match.node);
      if (followed == kAliasesMax || std::ranges::count(aliases, name) != 0) return;
      if (match.redirection) alias = redirect(name, match, made[followed]);
      if (!alias || !require(Section::kAnswer, name, *alias) || wants_alias) return;
      aliases[followed] = name;
      name = alias->values.front();
      zone = zone_for(zones, name, type);
      if (!zone || !zone->loaded()) return;
    }
  }

  // Adds the DNAME, and makes its CNAME in `alias` (RFC 6672, section 3.2). Null if the answer ends here.
  const RecordSet* redirect(NameView name, const Zone::Match& match, RecordSet& alias) {
    if (!require(Section::kAnswer, match.redirected, *match.redirection)) return nullptr;
    name.remove_suffix(match.redirected.size());
    alias = {Type::kCname, match.redirection->ttl, {Name(name) + match.redirection->values.front()}};
    if (alias.values.front().size() <= kNameBytesMax) return &alias;
    response.rcode = Rcode::kYxDomain;
    return nullptr;
  }

  // Of a served zone below it, this zone knows only what it delegates: it lacks that zone's services.
  bool knows(NameView name) const {
    return is_within(name, zone->apex()) &&
           (closest_zone(zones, name) == zone || zone->find(name).delegation);
  }

  void give(NameView name, Type type, const Zone::Node& node) {
    // ANY gets one set (RFC 8482).
    const RecordSet* set =
        type == Type::kAny && !node.sets().empty() ? &node.sets().front() : node.find(type);
    if (name == zone->apex() && (type == Type::kSoa || type == Type::kAny)) set = &zone->soa();
    if (name == zone->apex() && type == Type::kNs) set = &zone->servers();
    if (!set || set->values.empty()) return deny(name, Rcode::kNoError);
    if (!node.stored.empty() || name == zone->apex()) {
      if (require(Section::kAnswer, name, *set)) add_addresses(*set, 0);
      return;
    }
    // Any of a service's endpoints will do, so it gets as many as fit. TCP has no larger message to retry
    // with.
    const size_t count = set->values.size(), first = random % count;
    for (size_t i = 0; i < count; ++i) {
      if (response.add(Section::kAnswer, name, set->type, set->ttl, set->values[(first + i) % count]))
        continue;
      response.truncated = transport == Transport::kUdp;
      return;
    }
    add_addresses(*set, first);
  }

  void deny(NameView name, Rcode rcode) {
    response.rcode = rcode;
    const std::string_view soa = zone->soa().values.front();
    const uint32_t ttl =
        std::min({zone->soa().ttl, read_number(soa.substr(soa.size() - 4)),
                  zone->is_service(name) ? Zone::kServiceTtl : kTtlMax});  // RFC 2308, section 3
    response.truncated = !response.add(Section::kAuthority, zone->apex(), Type::kSoa, ttl, soa);
  }

  void refer(const Zone::Match& match) {
    const RecordSet& servers = *match.delegation->find(Type::kNs);
    if (!require(Section::kAuthority, match.delegated, servers)) return;
    // Glue within the delegated zone is required (RFC 9471).
    const auto is_glue = [&](NameView host) { return is_within(host, match.delegated); };
    response.truncated = !add_addresses(servers, 0, is_glue);
    add_addresses(servers, 0, std::not_fn(is_glue));
  }

  // Adds the addresses of the set's hosts. False if some do not fit.
  template <class Filter = bool (*)(NameView)>
  bool add_addresses(const RecordSet& set, size_t first, Filter wanted = [](NameView) { return true; }) {
    if (host_of(set.type, set.values.front()).empty()) return true;
    std::array<NameView, kHostsMax> hosts;
    bool complete = true;
    for (size_t i = 0; i < std::min(set.values.size(), kHostsMax); ++i) {
      const NameView host = host_of(set.type, set.values[(first + i) % set.values.size()]);
      if (!knows(host) || !wanted(host) || std::ranges::count(hosts, host) != 0) continue;
      hosts[i] = host;
      const Zone::Node* node = zone->find(host).node;
      for (const Type type : {Type::kA, Type::kAaaa}) {
        const RecordSet* addresses = node ? node->find(type) : nullptr;
        if (!addresses || response.add(Section::kAdditional, host, *addresses)) continue;
        complete = false;
        break;
      }
    }
    return complete;
  }

  bool require(Section section, NameView owner, const RecordSet& set) {
    response.truncated = !response.add(section, owner, set);
    return !response.truncated;
  }

  const std::span<const Zone> zones;
  const Zone* zone;  // of the name that is being looked up
  Response& response;
  const Transport transport;
  const uint32_t random;
};

}  // namespace

size_t answer(std::span<const Zone> zones, std::string_view packet, Transport transport, uint32_t random,
              char* buffer) {
  const std::optional<Query> query = Query::parse(packet);
  if (!query) return 0;
  Response response(*query, transport, buffer);
  if (query->problem != Rcode::kNoError) {
    response.rcode = query->problem;
  } else if (const Zone* zone = zone_for(zones, query->name(), query->type);
             !zone || !query->internet || query->type == Type::kAxfr || query->type == Type::kIxfr) {
    response.rcode = Rcode::kRefused;
  } else if (!zone->loaded()) {
    response.rcode = Rcode::kServFail;
  } else {
    Lookup{zones, zone, response, transport, random}.run(query->name(), query->type);
  }
  return response.finish();
}

}  // namespace dns
