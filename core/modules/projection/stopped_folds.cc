#include "core/modules/projection/stopped_folds.h"

#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/modules/mesh/record.h"

namespace aspen::projection {

mesh::Offer stopped_offer(const std::string& log) {
  return {mesh::OfferKind::publication, "stopped-fold", log};
}

std::vector<module::Diagnosis> diagnose_stopped(const mesh::Mesh& mesh, const crypto::Membership& viewer) {
  using crypto::Permission;
  constexpr size_t kShownMax = 16;
  const mesh::Offer any = stopped_offer("");
  module::Diagnosis found{"folds", ""};
  size_t count = 0;
  for (const mesh::Peer* peer : mesh.providers(any.kind, any.name)) {
    for (const mesh::Offer& offer : peer->record.offers) {
      const Bytes& log = offer.detail;
      if (offer.kind != any.kind || offer.name != any.name ||
          !peer->membership.allows(Permission::log_read, log))
        continue;
      if (!viewer.allows(Permission::log_read, log) && !viewer.allows(Permission::admin, {})) continue;
      if (++count > kShownMax) continue;
      found.problems.push_back(
          {false,
           fmt::format("a fold of log {} has stopped on {}", aspen::quoted(log, module::kNameBytesMax),
                       module::describe(peer->id(), mesh::process_of(*peer))),
           "that program's log has the cause; correct it, and restart the program"});
    }
  }
  if (count == 0) return {};
  if (count > kShownMax)
    found.problems.back().detail += fmt::format("; {} more are not shown", count - kShownMax);
  return {std::move(found)};
}

}  // namespace aspen::projection
