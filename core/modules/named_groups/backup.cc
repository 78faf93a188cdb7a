#include "core/modules/named_groups/backup.h"

#include "core/base/log.h"
#include "core/rt/timeout.h"

namespace aspen::named_groups {

rt::Task<Result<>> omit_named_groups(rt::Cx& cx, mesh::Mesh& mesh, module::Backup& backup) {
  constexpr DurationNs kListTime = 5 * kSecond;
  const auto listed = co_await rt::timeout(cx, kListTime, [&](rt::Cx& task) { return mesh.peers(task); });
  ASPEN_CO_CHECK(cx.checkpoint());
  // A cluster that is too old for the mesh has no such groups.
  if (!listed && listed.error().code != Code::UNSUPPORTED)
    log(LogLevel::warn, "the backup has no groups opened by name, and cannot list them: {}",
        listed.error().message);
  std::set<std::string> names;
  for (const mesh::Peer* peer : mesh.catalog()) {
    for (const mesh::Offer& offer : peer->record.offers) {
      if (offer.kind == mesh::OfferKind::group) names.insert(offer.name);
    }
  }
  for (const std::string& name : names)
    backup.omit(
        {"named group", name, "only the holders of its key can read it; save its state in your program"});
  co_return Result<>();
}

}  // namespace aspen::named_groups
