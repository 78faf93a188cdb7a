#include "layers/dns/zone.hpp"

#include <algorithm>
#include <array>

namespace dns {

const RecordSet* Zone::Node::find(Type type) const {
  const auto found = std::ranges::find(sets(), type, &RecordSet::type);
  return found == sets().end() ? nullptr : &*found;
}

Zone::Zone(NameView apex) : apex_(apex) {
  nodes_[apex_];
}

const Zone::Node* Zone::exact(NameView name) const {
  const auto found = nodes_.find(name);
  return found == nodes_.end() ? nullptr : &found->second;
}

Zone::Match Zone::find(NameView name) const {
  Match match;
  NameView encloser = name;
  const Node* node = nullptr;
  while (!(node = exact(encloser))) encloser = parent(encloser);
  if (encloser.size() == name.size()) {
    match.node = node;
  } else {
    std::array<char, kNameBytesMax> wildcard{1, '*'};  // no longer than `name`
    std::ranges::copy(encloser, wildcard.begin() + 2);
    match.node = exact({wildcard.data(), encloser.size() + 2});
  }
  for (NameView above = encloser;; above = parent(above)) {
    if (above.size() < encloser.size()) node = exact(above);
    if (const RecordSet* target = node->find(Type::kDname); target && above.size() < name.size())
      match = {.redirection = target, .redirected = above};
    if (above.size() == apex_.size()) return match;
    if (node->find(Type::kNs)) match = {.node = match.node, .delegation = node, .delegated = above};
  }
}

bool Zone::is_service(NameView name) const {
  if (name == apex_) return false;
  while (parent(name).size() > apex_.size()) name = parent(name);
  const Node* top = exact(name);
  return top && !top->registered.empty();
}

Zone::Node& Zone::ensure(NameView name) {
  if (const auto found = nodes_.find(name); found != nodes_.end()) return found->second;
  ++ensure(parent(name)).children;
  return nodes_[Name(name)];
}

bool Zone::put(Source source, NameView name, RecordSet set) {
  if (nodes_.size() >= kNamesMax && !exact(name)) return false;
  Node& node = ensure(name);
  std::vector<RecordSet>& sets = source == Source::kStore ? node.stored : node.registered;
  const auto place = std::ranges::lower_bound(sets, set.type, {}, &RecordSet::type);
  if (place != sets.end() && place->type == set.type) {
    *place = std::move(set);
  } else {
    sets.insert(place, std::move(set));
  }
  return true;
}

void Zone::erase(Source source, NameView name, Type type) {
  auto found = nodes_.find(name);
  if (found == nodes_.end()) return;
  std::erase_if(source == Source::kStore ? found->second.stored : found->second.registered,
                [&](const RecordSet& set) { return set.type == type; });
  while (name != apex_ && found->second.sets().empty() && found->second.children == 0) {
    nodes_.erase(found);
    name = parent(name);
    found = nodes_.find(name);
    --found->second.children;
  }
}

void Zone::set_serial(uint32_t serial) {
  const RecordSet* stored = exact(apex_)->find(Type::kSoa);
  soa_ = stored ? *stored : default_soa(apex_);
  const RecordSet* servers = exact(apex_)->find(Type::kNs);
  servers_ = servers ? *servers : default_servers(soa_);
  std::string& data = soa_.values.front();
  const size_t serial_at = data.size() - 20;
  if (read_number(data.substr(serial_at, 4)) == 0) data.replace(serial_at, 4, number_bytes(serial, 4));
}

}  // namespace dns
