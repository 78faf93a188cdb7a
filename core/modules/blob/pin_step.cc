#include "core/modules/blob/pin_step.h"

#include "core/base/mutant.h"
#include "core/modules/blob/catalog.h"

namespace aspen::blob {
namespace {

// Otherwise a pin would give access to any blob whose digest the caller knows.
bool may_pin(const Entry& entry, const PinStep& step, WallNs now) {
  const auto readable = [&](BytesView name) {
    return std::ranges::any_of(step.readable, [&](const Bytes& prefix) { return name.starts_with(prefix); });
  };
  return readable("") || std::ranges::any_of(entry.pins, [&](const Pin& one) {
           return one.live(now) && (one.name == step.pin || readable(one.name));
         });
}

Result<PinStep> to_pin_step(const kv::Op& op) {
  if (!is_digest(BytesView(op.key).substr(1)))
    return fail(Code::INVALID_ARGUMENT, "a pin has an invalid digest");
  return codec::decode<PinStep>(op.value, "pin");
}

Result<> admit_pin_op(const crypto::Membership& who, kv::Op& op) {
  ASPEN_CHECK(who.require_some(crypto::Permission::blob_write));
  ASPEN_TRY(PinStep step, to_pin_step(op));
  ASPEN_TRY(step.pin, authorize_pin(who, step.pin, step.ttl));
  step.readable = reads_all_blobs(who) ? std::vector{Bytes()} : who.prefixes(crypto::Permission::blob_read);
  step.pinner = Pinner::of(who);
  op.value = codec::encode(step);
  return {};
}

bool adds_pin(const kv::Op& op) {
  return !to_pin_step(op).value_or(PinStep{}).remove;
}

Result<Bytes> run_pin_op(kv::StepContext& context, const kv::Op& op) {
  ASPEN_TRY(const PinStep step, to_pin_step(op));
  Result<kv::Found> found = context.revision.find(op.key);
  if (!found) return std::unexpected(context.store_failure.emplace(found.error()));
  if (!found->exists() && step.remove) return Bytes();
  ASPEN_TRY(Entry entry, found->exists() ? decode_entry(found->value()) : Result<Entry>());
  // Backups and removals of members keep only the copies of pinned blobs.
  if (!step.remove && !entry.pinned(context.now)) {
    return fail(Code::NOT_FOUND, "there is no blob {} with a pin that has not ended; put it again",
                op.key.substr(1));
  }
  if (step.remove) {
    entry.unpin(step.pin, context.now);
  } else if (may_pin(entry, step, context.now)) {
    if (!ASPEN_MUTANT("blob-batch-pins-nothing"))
      ASPEN_CHECK(entry.pin(step.pin, step.ttl, context.now, step.pinner));
  } else {
    return fail(
        Code::PERMISSION_DENIED,
        "blob {} has no pin that the ticket may read; put it with this pin, or use a ticket with blob-read",
        entry.digest);
  }
  ASPEN_CHECK(context.revision.put(op.key, *std::move(found), encode_entry(entry), 0));
  return Bytes();
}

}  // namespace

Result<kv::Op> pin_op(std::string digest, const PinStep& step) {
  ASPEN_TRY(digest, parse_digest(std::move(digest)));
  if (!step.pin.empty()) ASPEN_CHECK(module::check_name("pin name", step.pin));
  return kv::Op{.kind = kv::Op::Kind::step, .key = entry_key(digest), .value = codec::encode(step)};
}

const module::RowStep kPinStep{4, kPinStepsMax, "pins and unpins", admit_pin_op, adds_pin, run_pin_op};

}  // namespace aspen::blob
