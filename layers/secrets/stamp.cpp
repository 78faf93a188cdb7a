#include "layers/secrets/stamp.hpp"

#include "layers/support/basics.hpp"

namespace secrets {
namespace {

string stamp_key(const Place& place) {
  return place.vault_key() + ".stamp";
}

}  // namespace

void add_stamp(aspen::Batch& batch, const Place& place, uint64_t create_revision) {
  batch.put(stamp_key(place), layers::random_hex(16));
  batch.put(stamp_key(place) + ".of", std::to_string(create_revision));
}

uint64_t read_version_floor(const aspen::Node& node, const Place& place, const Keyring& keyring,
                            aspen::Duration timeout) {
  const aspen::Page page = node.kv_range({.timeout = timeout, .prefix = stamp_key(place)}).get();
  const std::vector<aspen::Entry>& keys = page.entries;
  // A vault of an earlier release has no stamp.
  const bool intact = keys.empty() || (keys.size() == 2 && keys[0].mod_revision == keys[1].mod_revision &&
                                       keys[1].value == std::to_string(keyring.create_revision()));
  return intact ? keyring.version_floor_at(page.revision) : static_cast<uint64_t>(layers::unix_ms());
}

}  // namespace secrets
