#include "core/modules/blob/conversion.h"

#include "core/modules/blob/objects.h"

namespace aspen::blob {
namespace {

// A put never lowers what a blob survives, so its own pin is enough. A conversion may, for all who pin it.
Result<> authorize_conversion(const Entry& entry, const crypto::Membership& who, bool for_put, WallNs now) {
  if (who.allows(crypto::Permission::admin, "")) return {};
  const auto own = [&](const Pin& one) { return who.allows(crypto::Permission::blob_write, one.name); };
  const auto foreign = [&](const Pin& one) { return one.live(now) && !own(one); };
  if (std::ranges::any_of(entry.pins, own) && (for_put || std::ranges::none_of(entry.pins, foreign)))
    return {};
  return fail(Code::PERMISSION_DENIED, "converting blob {} needs blob-write for each of its pins, or admin",
              entry.digest);
}

// Changes the entry towards the request. False if a put leaves the blob in another form.
bool set_form(Entry& entry, const Convert& request) {
  if (request.for_put && request.code) {
    if (entry.coding && entry.coding->wanted) return entry.coding->code == *request.code;
    if (entry.replicas > request.code->replicas()) return false;
  }
  if (request.code && !entry.coding)
    entry.coding = Coding{*request.code, true, Holders(request.code->shards())};
  if (entry.coding) entry.coding->wanted = entry.coding->code == request.code;
  // Towards a code, `replicas` stays until the first copy is dropped, because the conversion may turn back.
  if (!request.code) entry.replicas = request.replicas;
  return true;
}

}  // namespace

rt::Task<Result<>> check_code(rt::Cx& cx, Parts& parts, Keeper& keeper, ErasureCode code) {
  ASPEN_CO_CHECK(ErasureCode::parse(code.text()));
  if (const size_t members = parts.members.all().size(); members < code.shards()) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "the code {} needs {} members, and the cluster has {}; add members, or use fewer shards",
                   code.text(), code.shards(), members);
  }
  ASPEN_CO_CHECK(co_await parts.catalog.require_codes(cx));
  std::set<NodeId> up = keeper.live_members();
  for (const NodeId& node : keeper.leaving()) up.erase(node);
  if (up.size() >= code.shards()) co_return Result<>();
  co_return fail(Code::UNAVAILABLE, "the code {} needs {} members, and {} are up; see `aspen status`",
                 code.text(), code.shards(), up.size());
}

rt::Task<Result<Entry>> convert_blob(rt::Cx& cx, Parts& parts, Keeper& keeper, const crypto::Membership& who,
                                     Convert request) {
  if (!who.allows(crypto::Permission::admin, ""))
    ASPEN_CO_CHECK(who.require_some(crypto::Permission::blob_write));
  ASPEN_CO_CHECK(keeper.check_staying());
  if (request.code) ASPEN_CO_CHECK(co_await check_code(cx, parts, keeper, *request.code));
  if (const size_t members = parts.members.all().size(); request.replicas > members) {
    co_return fail(Code::INVALID_ARGUMENT, "{} replicas were asked for, and the cluster has {} members",
                   request.replicas, members);
  }
  if (request.replicas == 0) request.replicas = kReplicasDefault;
  if (!request.for_put && who.allows(crypto::Permission::admin, ""))
    ASPEN_CO_CHECK(co_await bring_back(cx, parts, keeper, request.digest));
  for (bool may_repeat = true;; may_repeat = false) {
    bool converts = true;
    const auto edit = [&](Entry& entry) -> Result<bool> {
      ASPEN_CHECK(authorize_conversion(entry, who, request.for_put, parts.wall_now()));
      if (entry.replicas == 0)
        return fail(Code::INVALID_ARGUMENT, "blob {} is only in outside storage; put it", entry.digest);
      converts = set_form(entry, request);
      return true;
    };
    ASPEN_CO_TRY(const Entry begun, co_await parts.catalog.update(cx, request.digest, edit));
    if (!converts) co_return begun;
    const Result<> led = co_await keeper.lead(cx, request.digest);
    ASPEN_CO_TRY(const std::optional<Entry> entry,
                 co_await parts.catalog.find(cx, request.digest, Catalog::From::quorum));
    if (!entry) co_return no_such_blob(request.digest);
    const std::optional<Coding>& coding = entry->coding;
    // A full copy on a member that has just failed is dropped when that returns.
    const bool coded = coding && coding->wanted && coding->code == request.code &&
                       coding->count(keeper.live_members()) == coding->code.shards();
    if (request.code ? coded && (led || is_transient(led.error())) : !coding && led) {
      for (const NodeId& node : entry->holders) parts.members.tell(node, {request.digest, Chore::review});
      co_return *entry;
    }
    if (led && !coding && may_repeat) continue;  // the old code has ended
    const Error why = led ? Error(Code::UNAVAILABLE, "a member is down") : led.error();
    co_return std::unexpected(Error(why.code, Applied::MAYBE,
                                    fmt::format("blob {} is not converted{}: {}", request.digest,
                                                is_transient(why) ? " yet" : "", why.message)));
  }
}

}  // namespace aspen::blob
