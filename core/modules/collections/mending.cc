// Counts a damaged collection's items again, and closes the gaps of a list. A damaged service loses its
// endpoints with their claims, and their nodes register them again.
#include "core/module/steps/mending.h"

#include "core/module/system_store.h"
#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/collections/rules.h"

namespace aspen::collections {
namespace {

// Of two items with one key, the one that was put later stays.
void rank_items(kv::DamagedRows& rows, const Layout& layout) {
  rows.erase_all(layout.rank());
  rows.scan(layout.item(), [&](const Bytes& rest, const Bytes& /*value*/) {
    const Bytes key = layout.parse(layout.item(rest), {}).key;
    Bytes rank = rest.substr(0, rest.size() - key.size());
    if (std::optional<Bytes> other = rows.get(layout.rank(key))) {
      if (other->substr(sizeof(uint64_t)) > rank.substr(sizeof(uint64_t))) std::swap(rank, *other);
      rows.erase(layout.item(*other + key));
    }
    rows.put(layout.rank(key), rank);
  });
}

Bytes mend_collection(kv::DamagedRows& rows, const coord::ObjectId& object, BytesView /*state*/) {
  const Layout layout(collection_kind(object.kind), object.name);
  if (layout.kind == Kind::priority_queue) rank_items(rows, layout);
  Summary summary;
  rows.scan(layout.item(), [&](const Bytes& rest, const Bytes& value) {
    if (layout.kind == Kind::list && summary.size == 0) summary.head = coord::from_sortable(rest);
    if (layout.kind == Kind::list && coord::from_sortable(rest) != summary.head + summary.size) {
      rows.put(layout.slot(summary.head + summary.size), value);
      rows.erase(layout.item(rest));
    }
    ++summary.size;
  });
  summary.size == 0 ? rows.erase(layout.summary) : rows.put(layout.summary, codec::encode(summary));
  return summary.size == 0 ? "" : "1";
}

Bytes mend_service(kv::DamagedRows& rows, const coord::ObjectId& service, BytesView /*state*/) {
  rows.erase_all(endpoint_key(service.name));
  return {};
}

}  // namespace

const coord::Mending kCollectionMending{
    .areas = [] { return std::vector{module::system_key(module::Area::collection, {})}; },
    .owner =
        [](const std::string& name, BytesView rest) {
          return coord::ObjectId{object_kind(static_cast<Kind>(rest.front())), name};
        },
    .mend = mend_collection};

const coord::Mending kRegistryMending{
    .areas = [] { return std::vector{module::system_key(module::Area::registry, {})}; },
    .owner = [](const std::string& name,
                BytesView /*rest*/) { return coord::ObjectId{coord::Kind::registry, name}; },
    .mend = mend_service};

}  // namespace aspen::collections
