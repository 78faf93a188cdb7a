#include "layers/dns/services.hpp"

#include <algorithm>
#include <aspen/error.hpp>

namespace dns {
namespace {

void put_registered(Zone& zone, const Records& records) {
  for (const auto& [name, sets] : records) {
    for (const auto& [type, set] : sets) zone.put(Zone::Source::kRegistry, name, set);
  }
}

}  // namespace

std::optional<Target> Target::parse(std::string_view address) try {
  Target target;
  if (const size_t scheme = address.find("://"); scheme != address.npos) {
    target.port = address.starts_with("http://") ? 80 : address.starts_with("https://") ? 443 : 0;
    address.remove_prefix(scheme + 3);
    address = address.substr(0, address.find_first_of("/?#"));
    address.remove_prefix(address.rfind('@') + 1);
  }
  const size_t colon = address.rfind(':');
  if (colon != address.npos && colon > 0 && (address.find(':') == colon || address[colon - 1] == ']')) {
    target.port = static_cast<uint16_t>(parse_number(address.substr(colon + 1), UINT16_MAX));
    address = address.substr(0, colon);
  }
  if (address.starts_with('[') && address.ends_with(']')) address = address.substr(1, address.size() - 2);
  const bool six = address.find(':') != address.npos;
  if (six || address.find_first_not_of("0123456789.") == address.npos) {
    const Token word{address};
    target.ip = parse_value(six ? Type::kAaaa : Type::kA, {&word, 1}, kRoot);
    if (target.ip.find_first_not_of('\0') == std::string::npos) return std::nullopt;  // "every interface"
  } else {
    if (target.port == 0 || address.find_first_of("/@") != address.npos) return std::nullopt;
    target.host = parse_name(address);
  }
  return target;
} catch (const aspen::Error&) {
  return std::nullopt;
}

bool Services::is_label(std::string_view name) {
  // One byte is left for the underscore of _NAME._tcp.
  return !name.empty() && name.size() < kLabelBytesMax && name[0] != '_' &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == name.npos;
}

Services::Endpoints& Services::change(const std::string& service) {
  const auto [entry, is_new] = changed_.try_emplace(service);
  if (is_new && published_.contains(service)) entry->second = published_.at(service);
  return entry->second;
}

void Services::put(const std::string& service, const std::string& address, std::optional<Target> target) {
  change(service)[address] = std::move(target);
}

void Services::erase(const std::string& service, const std::string& address) {
  change(service).erase(address);
}

void Services::clear() {
  changed_.clear();
  for (const auto& [service, endpoints] : published_) changed_[service];
}

void Services::publish_changes(std::span<Zone> zones) {
  for (auto& [service, endpoints] : changed_) {
    for (Zone& zone : zones) {
      for (const auto& [name, sets] : records_of(service, published_[service], zone.apex())) {
        for (const auto& [type, set] : sets) zone.erase(Zone::Source::kRegistry, name, type);
      }
      put_registered(zone, records_of(service, endpoints, zone.apex()));
    }
    if (endpoints.empty()) {
      published_.erase(service);
    } else {
      published_[service] = std::move(endpoints);
    }
  }
  changed_.clear();
}

void Services::publish_all(Zone& zone) const {
  // While this name exists, no wildcard of the zone answers for a service that has gone.
  zone.put(Zone::Source::kRegistry, parse_name("service", zone.apex()), {Type::kA});
  for (const auto& [service, endpoints] : published_)
    put_registered(zone, records_of(service, endpoints, zone.apex()));
}

Records Services::records_of(const std::string& service, const Endpoints& endpoints, NameView apex) {
  Records records;
  if (endpoints.empty()) return records;
  const Name name = parse_name(service + ".service", apex);
  const auto set_of = [&](const Name& owner, Type type) -> RecordSet& {
    return records[owner].try_emplace(type, RecordSet{type, Zone::kServiceTtl}).first->second;
  };
  RecordSet& locations = set_of(name, Type::kSrv);
  for (const auto& [address, target] : endpoints) {
    if (!target) continue;
    Name host = target->host;
    if (host.empty()) {
      const Type type = target->ip.size() == 4 ? Type::kA : Type::kAaaa;
      host = parse_name(hex_text(target->ip), name);
      set_of(name, type).values.push_back(target->ip);
      set_of(host, type).values = {target->ip};
    }
    if (target->port != 0)
      locations.values.push_back(number_bytes(1, 2) + number_bytes(1, 2) + number_bytes(target->port, 2) +
                                 host);
  }
  for (auto& [type, set] : records[name]) set.sort();
  for (const char* protocol : {"._tcp", "._udp"})
    set_of(parse_name("_" + service + protocol + ".service", apex), Type::kSrv) = locations;
  return records;
}

}  // namespace dns
