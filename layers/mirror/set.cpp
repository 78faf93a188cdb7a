#include "layers/mirror/set.hpp"

namespace mirror {

std::vector<Area> areas_of(const Catalog& catalog, const Definition& definition) {
  const Subject subject = definition.subject(definition.into);
  std::vector<Area> areas;
  if (subject.has_pins()) areas.push_back({kPinTag, catalog.state_key(definition.name, "pins/")});
  if (subject.has_keys()) areas.push_back({kKeyTag, definition.into});
  return areas;
}

uint64_t current_revision(const Catalog& catalog) {
  return catalog.wait(catalog.node.kv_range({.prefix = catalog.prefix + ".plugin", .keys_only = true}))
      .revision;
}

std::optional<string> pin_within(const Catalog& catalog, const Subject& subject, const string& pin) {
  auto [name, store] = layers::StoredName::of(pin);
  // A named store makes a pin after its commit. Until then a hold stands for it, so no key precedes its blob.
  if (!store.empty()) name = name.substr(0, name.rfind("@hold="));
  if (store != catalog.store_of(subject) || !name.starts_with(subject.name)) return std::nullopt;
  return name.substr(subject.name.size());
}

Pins list_pins(const Catalog& catalog, const Subject& subject) {
  Pins pins;
  const auto page = [&](const string& after) { return catalog.wait(catalog.node.blob_list(after)); };
  for (const aspen::BlobInfo& blob : aspen::Listing<aspen::BlobInfo>(&aspen::BlobInfo::digest, page)) {
    for (size_t i = 0; i < blob.pins.size(); ++i) {
      const std::optional<string> rest = pin_within(catalog, subject, blob.pins[i]);
      if (!rest) continue;
      // The pin that a hold stands for may be permanent.
      const bool hold = !catalog.store_of(subject).empty() && blob.pins[i].find("@hold=") != string::npos;
      const auto pin = pins.emplace(kPinTag + blob.digest + *rest, std::stoll(blob.pin_expiries.at(i))).first;
      if (hold) pin->second = 0;
    }
  }
  return pins;
}

std::vector<aspen::WatchEvent> Tail::take(Duration patience) {
  if (!next_.wait_for(patience)) return {};
  aspen::WatchBatch batch = next_.get();
  next_ = watch_.next();
  revision_ = std::max(revision_, batch.revision);
  return std::move(batch.events);
}

}  // namespace mirror
