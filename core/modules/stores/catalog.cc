#include "core/modules/stores/catalog.h"

#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/replicas/host.h"

namespace aspen::stores {

std::string title(std::string_view name) {
  return "store " + aspen::quoted(name, kStoreNameBytesMax);
}

Result<> check_store_name(std::string_view name) {
  if (name.size() <= kStoreNameBytesMax) return module::check_name("store name", name);
  return fail(Code::LIMIT_EXCEEDED, "the store name is {} bytes; at most {}", name.size(),
              kStoreNameBytesMax);
}

Entry store_of(const Row& row) {
  return *codec::decode<Entry>(row.row, "catalog entry of a store");
}

Result<Row> decode_store(BytesView row, const NodeId& network) {
  ASPEN_TRY(const Entry entry, codec::decode<Entry>(row, "catalog entry of a store"));
  ASPEN_TRY(raft::Config founders, raft::decode_config(entry.founders));
  std::erase_if(founders.members,
                [&](const raft::Member& one) { return !entry.may_found.contains(one.node); });
  return Row{.name = entry.name,
             .group = entry.group(),
             .replicas = entry.replicas,
             .nodes = entry.nodes,
             .founders = std::move(founders),
             .restored = entry.network != network,
             .awaited = entry.network == NodeId()};
}

Entry settled(Entry entry, const raft::Config& members) {
  std::erase_if(entry.may_found, [&](const NodeId& node) { return !entry.places_on(node); });
  entry.addresses.clear();
  for (const NodeId& node : entry.nodes) {
    const raft::Member* member = members.find(node);
    entry.addresses.push_back(member != nullptr ? member->address : "");
  }
  return entry;
}

Entry founded(Entry entry, const NodeId& network, std::vector<NodeId> nodes, const raft::Config& members) {
  entry.network = network;
  entry.founders = replicas::encode_founders(nodes, members);
  entry.may_found = {nodes.begin(), nodes.end()};
  entry.nodes = std::move(nodes);
  return settled(std::move(entry), members);
}

}  // namespace aspen::stores
