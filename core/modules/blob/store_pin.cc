#include "core/modules/blob/store_pin.h"

#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/kv_service/named_store.h"
#include "core/module/steps/step.h"
#include "core/modules/blob/catalog.h"

namespace aspen::blob {
namespace {

constexpr std::string_view kHoldMark = "@hold=";
constexpr size_t kHoldDigits = 16;

}  // namespace

std::string hold_name(std::string_view pin, uint64_t hold) {
  const auto [name, store] = crypto::split_store(pin);
  return crypto::name_in_store(store, fmt::format("{}{}{:016x}", name, kHoldMark, hold));
}

std::optional<std::string_view> held_name(std::string_view name) {
  const size_t mark = name.rfind(kHoldMark);
  if (mark == std::string_view::npos || name.size() != mark + kHoldMark.size() + kHoldDigits)
    return std::nullopt;
  return name.substr(0, mark);
}

Bytes outbox_key(uint64_t revision) {
  return module::system_key(module::Area::pin_outbox, coord::sortable(revision));
}

uint64_t outbox_revision(BytesView key) {
  return coord::from_sortable(key.substr(1, sizeof(uint64_t)));
}

Bytes floor_key() {
  return module::system_key(module::Area::store_upkeep, {});
}

Result<> admit(const crypto::Membership& who, const DeferredPin& step) {
  if (crypto::split_store(step.pin).store.empty())
    return fail(Code::INVALID_ARGUMENT, "a deferred pin names no store");
  ASPEN_CHECK(authorize_pin(who, step.pin, step.ttl));
  return {};
}

Result<> admit(const crypto::Membership& who, const SettledPin& /*step*/) {
  if (who.is_member()) return {};
  return fail(Code::PERMISSION_DENIED, "only a member settles a named store's pins");
}

Result<> run(kv::StepContext& context, const kv::Op& op, const DeferredPin& step) {
  kv::Revision& rows = context.revision;
  if (rows.index() < node::kNamedRevisionsBegin)
    return fail(Code::INVALID_ARGUMENT, "only a named store defers pins");
  if (!step.remove) {
    ASPEN_TRY(const kv::Found floor, find_row(context, floor_key()));
    if (step.held_at <= (floor.exists() ? coord::from_sortable(floor.value()) : 0) &&
        !ASPEN_MUTANT("store-pin-ignores-floor")) {
      return fail(kHoldEnded, "the commit came too long after its blobs were held; try again");
    }
  }
  const Bytes first = outbox_key(rows.index());
  const Bytes key = first + coord::sortable(rows.count_changes(first, prefix_end(first)));
  ASPEN_TRY(kv::Found found, find_row(context, key));
  ASPEN_TEST_ASSERT(!found.exists());
  return rows.put(key, std::move(found), codec::encode(OutboxRow{op.key.substr(1), step}), 0);
}

Result<> run(kv::StepContext& context, const kv::Op& op, const SettledPin& step) {
  ASPEN_TRY(kv::Found found, find_row(context, op.key));
  if (!found.exists()) return {};
  ASPEN_TRY(Entry entry, decode_entry(found.value()));
  const auto hold = std::ranges::find(entry.pins, hold_name(step.pin, step.hold), &Pin::name);
  if (hold == entry.pins.end() || !hold->live(context.now)) return {};
  entry.pins.erase(hold);
  ASPEN_CHECK(entry.pin(step.pin, step.ttl, context.now));
  ASPEN_TEST_ASSERT(entry.pinned(context.now));
  return context.revision.put(op.key, std::move(found), encode_entry(entry), 0);
}

}  // namespace aspen::blob
