#include "core/lab/workloads/mesh_load.h"

#include "core/lab/workloads/visit.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/mesh/predicate.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kConvergenceTime = 20 * kSecond;
constexpr uint64_t kMeshOffers = 3;

// Of a kind that no module uses. The last one makes a record too large to be sent unasked.
mesh::Offer mesh_offer(uint64_t i) {
  return {mesh::OfferKind{200}, std::to_string(i),
          Bytes(i == kMeshOffers - 1 ? mesh::kEagerRecordBytesMax : 0, 'x')};
}

std::string compare_catalog(const mesh::Mesh& view, const std::map<NodeId, const mesh::Mesh*>& running) {
  for (const mesh::Peer* peer : view.catalog()) {
    if (peer->live() && !running.contains(peer->id())) return peer->id().short_string() + " is gone but live";
  }
  for (const auto& [id, owner] : running) {
    const mesh::Peer* seen = view.peer(id);
    if (seen == nullptr) return id.short_string() + " is unknown";
    if (seen->state != mesh::State::alive) return id.short_string() + " is " + to_string(seen->state);
    if (seen->record != owner->peer(id)->record) return id.short_string() + " has an old record";
  }
  for (uint64_t i = 0; i < kMeshOffers; ++i) {
    const mesh::Offer offer = mesh_offer(i);
    std::vector<const mesh::Peer*> expected = view.catalog();
    std::erase_if(expected, [&](const mesh::Peer* peer) {
      return !peer->live() || !peer->record.offers.contains(offer);
    });
    if (view.providers(offer.kind, offer.name) != expected) return "wrong providers of offer " + offer.name;
  }
  return "";
}

bool agrees_with_scan(const mesh::Mesh& view, const std::string& where,
                      const std::vector<mesh::PeerInfo>& found) {
  const mesh::Predicate predicate = mesh::Predicate::parse(where).value();
  std::vector<const mesh::Peer*> scanned = view.catalog();
  std::erase_if(scanned,
                [&](const mesh::Peer* peer) { return !peer->live() || !predicate.matches(peer->record); });
  return std::ranges::equal(scanned, found, {}, &mesh::Peer::id, &mesh::PeerInfo::id);
}

}  // namespace

void MeshLoad::visit(Random& random) {
  lab::visit(world_, cluster_, random, "mesh user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead()) co_return Result<>();
    entered_[at.machine->index()] = at.machine->incarnation();
    auto& own = at.engine->modules().get<mesh::Mesh>();
    const mesh::Offer offer = mesh_offer(at.random.below(kMeshOffers));
    if (own.peer(at.engine->id())->record.offers.contains(offer)) {
      own.withdraw(offer);
    } else {
      ASPEN_CO_CHECK(own.offer(offer));
    }
    if (at.random.chance(0.7)) co_return Result<>();
    const mesh::FindOptions query{.where = fmt::format("level == {}", at.random.below(3)), .cached = true};
    module::Ordered<> change = own.set_capabilities(fmt::format("level={}", at.random.below(3)));
    ASPEN_CO_CHECK(co_await change(cx));
    ASPEN_CO_TRY(const std::vector<mesh::PeerInfo> found, co_await own.select(cx, {}, query));
    if (!agrees_with_scan(own, query.where, found))
      world_.violate("find agrees with the catalog", query.where);
    ASPEN_CO_CHECK(co_await own.sync(cx));
    const auto known = own.catalog();
    co_return co_await own.push(cx, {known[at.random.below(known.size())]->id()});
  });
}

std::string MeshLoad::difference() {
  std::map<NodeId, const mesh::Mesh*> running;
  for (Machine* machine : cluster_.machines()) {
    node::Engine* engine = machine->engine();
    if (engine == nullptr) return fmt::format("node {} does not serve", machine->index());
    if (machine->replica() != nullptr || entered_[machine->index()] == machine->incarnation()) {
      running[engine->id()] = &engine->modules().get<mesh::Mesh>();
    }
  }
  for (const auto& [id, view] : running) {
    const std::string found = compare_catalog(*view, running);
    if (!found.empty()) return fmt::format("at {}: {}", id.short_string(), found);
  }
  return "";
}

void MeshLoad::finish() {
  for (const TimeNs end = world_.now() + kConvergenceTime; !world_.violation();
       world_.run_for(mesh::kTickPeriod)) {
    const std::string found = difference();
    if (found.empty()) return;
    if (world_.now() >= end) world_.violate("catalogs converge", found);
  }
}

}  // namespace aspen::lab
