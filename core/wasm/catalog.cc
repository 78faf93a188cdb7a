#include "core/wasm/catalog.h"

#include <charconv>

namespace aspen::wasm {

rt::Task<Result<Catalog>> read_catalog(rt::Cx& cx, module::SystemStore& store) {
  Catalog catalog;
  kv::RangeRequest request{.start = deployment_key(""), .end = prefix_end(deployment_key(""))};
  for (bool more = true; more;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store.range(cx, request));
    if (catalog.revision == 0) request.revision = catalog.revision = page.revision;
    for (const kv::KeyRecord& row : page.entries) {
      const std::string name = row.key.substr(1);
      ASPEN_CO_TRY(catalog.deployments[name], codec::decode<Deployment>(row.record.value, "deployment"));
      catalog.changed_at[name] = row.record.mod_revision;
      request.start = row.key + '\0';
    }
    more = page.more;
  }
  co_return catalog;
}

mesh::Offer host_offer(const std::string& pool, uint64_t revision) {
  return {mesh::OfferKind::wasm, pool, std::to_string(revision)};
}

Rollout rollout(const mesh::Mesh& mesh, const std::string& pool, uint64_t revision) {
  Rollout counts;
  for (const mesh::Peer* peer : mesh.providers(mesh::OfferKind::wasm, pool)) {
    if (!peer->membership.allows(crypto::Permission::job, pool)) continue;
    const auto is_current = [&](const mesh::Offer& offer) {
      uint64_t seen = 0;
      std::from_chars(offer.detail.data(), offer.detail.data() + offer.detail.size(), seen);
      return offer.kind == mesh::OfferKind::wasm && offer.name == pool && seen >= revision;
    };
    ++counts.hosts;
    counts.current += std::ranges::any_of(peer->record.offers, is_current) ? 1 : 0;
  }
  return counts;
}

}  // namespace aspen::wasm
