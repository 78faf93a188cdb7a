#include "core/modules/blob/pin_step.h"

#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/blob/store_pin.h"

namespace aspen::blob {
namespace {

using AnyStep = std::variant<PinStep, DeferredPin, SettledPin>;

// Otherwise a pin would give access to any blob whose digest the caller knows.
bool may_pin(const Entry& entry, const PinStep& step, const kv::StepContext& context) {
  const auto covers = [&](BytesView prefix, BytesView name) {
    if (prefix.empty() || context.cluster_version < kv::kClusterVersionStorePins)
      return name.starts_with(prefix);
    const crypto::StoredName pin = crypto::split_store(name), allowed = crypto::split_store(prefix);
    return pin.store == allowed.store && pin.name.starts_with(allowed.name);
  };
  const auto readable = [&](BytesView name) {
    return std::ranges::any_of(step.readable, [&](const Bytes& prefix) { return covers(prefix, name); });
  };
  return readable("") || std::ranges::any_of(entry.pins, [&](const Pin& one) {
           return one.live(context.now) && (one.name == step.pin || readable(one.name));
         });
}

// A hold stands for its pin, and so for a put's pin of that name.
std::vector<Bytes> readable_for(const crypto::Membership& who, const std::string& pin) {
  if (reads_all_blobs(who)) return {Bytes()};
  const auto [name, store] = crypto::split_store(pin);
  std::vector<Bytes> all;
  if (const auto held = held_name(name); held && !store.empty()) {
    for (const Bytes& one : {crypto::name_in_store(store, *held), Bytes(*held)}) {
      if (!held->empty() && who.allows(crypto::Permission::blob_write, one)) all.push_back(one);
    }
  }
  if (!store.empty()) {
    for (const Bytes& prefix : crypto::prefixes_in_store(who, crypto::Permission::blob_read, store))
      all.push_back(crypto::name_in_store(store, prefix));
  }
  std::ranges::move(who.prefixes(crypto::Permission::blob_read), std::back_inserter(all));
  all.resize(std::min(all.size(), crypto::kAllowEntriesMax));
  return all;
}

Result<AnyStep> to_step(const kv::Op& op) {
  if (!is_digest(BytesView(op.key).substr(1)))
    return fail(Code::INVALID_ARGUMENT, "a pin has an invalid digest");
  return codec::decode<AnyStep>(op.value, "pin");
}

Result<> admit(const crypto::Membership& who, PinStep& step) {
  ASPEN_TRY(step.pin, authorize_pin(who, step.pin, step.ttl));
  step.readable = readable_for(who, step.pin);
  step.pinner = Pinner::of(who);
  return {};
}

Result<> run(kv::StepContext& context, const kv::Op& op, const PinStep& step) {
  ASPEN_TRY(kv::Found found, find_row(context, op.key));
  if (!found.exists() && step.remove) return {};
  ASPEN_TRY(Entry entry, found.exists() ? decode_entry(found.value()) : Result<Entry>());
  // Backups and removals of members keep only the copies of pinned blobs.
  if (!step.remove && !entry.pinned(context.now)) {
    return fail(Code::NOT_FOUND, "there is no blob {} with a pin that has not ended; put it again",
                op.key.substr(1));
  }
  if (step.remove) {
    entry.unpin(step.pin, context.now);
  } else if (may_pin(entry, step, context)) {
    if (!ASPEN_MUTANT("blob-batch-pins-nothing"))
      ASPEN_CHECK(entry.pin(step.pin, step.ttl, context.now, step.pinner));
  } else {
    return fail(
        Code::PERMISSION_DENIED,
        "blob {} has no pin that the ticket may read; put it with this pin, or use a ticket with blob-read",
        entry.digest);
  }
  return context.revision.put(op.key, std::move(found), encode_entry(entry), 0);
}

Result<> admit_pin_op(const crypto::Membership& who, kv::Op& op) {
  ASPEN_CHECK(who.require_some(crypto::Permission::blob_write));
  ASPEN_TRY(AnyStep any, to_step(op));
  ASPEN_CHECK(std::visit([&](auto& step) { return admit(who, step); }, any));
  op.value = std::visit([](const auto& step) { return codec::encode(step); }, any);
  return {};
}

bool adds_pin(const kv::Op& op) {
  const AnyStep any = to_step(op).value_or(PinStep{});
  if (const auto* step = std::get_if<PinStep>(&any)) return !step->remove;
  const auto* deferred = std::get_if<DeferredPin>(&any);
  return deferred != nullptr && !deferred->remove;
}

Result<Bytes> run_pin_op(kv::StepContext& context, const kv::Op& op) {
  ASPEN_TRY(const AnyStep any, to_step(op));
  ASPEN_CHECK(std::visit([&](const auto& step) { return run(context, op, step); }, any));
  return Bytes();
}

}  // namespace

Result<kv::Found> find_row(kv::StepContext& context, BytesView key) {
  Result<kv::Found> found = context.revision.find(key);
  if (!found) context.store_failure = found.error();
  return found;
}

uint32_t blob_op_version(const kv::Op& op) {
  if (op.kind == kv::Op::Kind::put) return entry_version(op);
  return std::holds_alternative<PinStep>(to_step(op).value_or(PinStep{})) ? 0 : kv::kClusterVersionStorePins;
}

Result<kv::Op> pin_op(std::string digest, const PinStep& step) {
  ASPEN_TRY(digest, parse_digest(std::move(digest)));
  if (!step.pin.empty()) ASPEN_CHECK(module::check_name("pin name", step.pin));
  return kv::Op{.kind = kv::Op::Kind::step, .key = entry_key(digest), .value = codec::encode(step)};
}

const module::RowStep kPinStep{
    kv::kClusterVersionPinSteps, kPinStepsMax, "pins and unpins", admit_pin_op, adds_pin, run_pin_op};

}  // namespace aspen::blob
