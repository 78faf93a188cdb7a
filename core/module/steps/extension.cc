#include "core/module/steps/extension.h"

#include "core/kv/range_read.h"
#include "core/kv/state_machine.h"
#include "core/module/steps/object.h"
#include "core/module/system_store.h"
#include "core/modules/blob/pin_step.h"
#include "core/modules/coord/limits.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/jobs/board/rules.h"

namespace aspen::coord {
namespace {

// No object has this name, so no client can send a tick.
constexpr BytesView kTickName = " ";
constexpr uint32_t kTickScanRows = 256;
constexpr size_t kTickRowsMax = (limits::kRevisionKeysMax - kHookRowsMax) / 2;
constexpr uint64_t kLingerWaitersMin = 2;  // the first one's grant may be on its way
constexpr size_t kLingerBytesMax = 1024;
constexpr size_t kTimerPrefixBytes = 1 + sizeof(uint64_t);
constexpr size_t kClaimPrefixBytes = 1 + (2 * sizeof(uint64_t));

Result<const Rules*> require_rules(Kind kind) {
  if (const Rules* rules = rules_of(kind)) return rules;
  return fail(Code::UNSUPPORTED, "this build has no {}", to_string(kind));
}

Result<> abandon_claim(Object& object, const Claim& claim) {
  ASPEN_CHECK(object.remove(claim.id));
  ASPEN_TRY(const Rules* rules, require_rules(object.kind()));
  return rules->abandoned != nullptr ? rules->abandoned(object, claim) : Result<>();
}

Result<StepReply> evaluate_step(Object& object, const Step& step) {
  StepReply reply;
  if (step.action == Step::Action::fence) {
    ASPEN_CHECK(check_fence(object, step.claim.number));
  } else if (step.action == Step::Action::drop) {
    ASPEN_TRY(const std::optional<Claim> claim, object.find(step.claim));
    ASPEN_TRY(const bool lives, object.alive(step.claim.lease));
    if (claim) ASPEN_CHECK(abandon_claim(object, *claim));
    if (claim && lives) reply.data = "\1";
  } else {
    ASPEN_CHECK(check_kind(step.name, object.kind(), step.kind));
    ASPEN_TRY(const Rules* rules, require_rules(step.kind));
    ASPEN_TRY(reply.data, rules->apply(object, step));
    if (step.claim.lease == 0 || object.waiters() == 0) return reply;
    ASPEN_TRY(const std::optional<Claim> claim, object.find(step.claim));
    reply.waiting = claim && claim->waiting;
  }
  return reply;
}

bool step_adds_data(const Step& step) {
  if (step.action != Step::Action::apply) return false;
  const Rules* rules = rules_of(step.kind);
  return rules == nullptr || rules->adds_data == nullptr || rules->adds_data(step);
}

Result<> check_stored_bytes(Object::Stored stored, const Step& step) {
  if (stored.own > kObjectBytesMax && step_adds_data(step)) {
    return fail(Code::LIMIT_EXCEEDED, "{} is full: one object stores at most {} GiB; remove items from it",
                describe(step.kind, step.name), kObjectBytesMax >> 30U);
  }
  if (stored.all <= kAllObjectsBytesMax || step.action != Step::Action::apply) return {};
  if (stored.all <= kAllObjectsBytesMax + kReserveBytes && !step_adds_data(step)) return {};
  return fail(Code::LIMIT_EXCEEDED,
              "{} cannot grow: all queues, collections and other coordination objects together store at most "
              "{} GiB; drain, clear or delete some",
              describe(step.kind, step.name), kAllObjectsBytesMax >> 30U);
}

Result<Bytes> run_client_step(kv::StepContext& context, const kv::Op& op) {
  if (blob::is_pin_op(op)) return blob::run_pin_op(context, op);
  ASPEN_TRY(const Step step, to_step(op));
  Object object(context, step.name);
  ASPEN_CHECK(object.load(step.kind));
  ASPEN_TRY(const StepReply reply, evaluate_step(object, step));
  ASPEN_CHECK(object.save());
  ASPEN_CHECK(check_stored_bytes(object.grown_to(), step));
  return codec::encode(reply);
}

Result<std::vector<kv::KeyRecord>> claims_of_lease(kv::StepContext& context, kv::LeaseId lease,
                                                   uint32_t limit) {
  return Object(context, {}).scan(claim_key({lease}, {}), claim_key({lease + 1}, {}), limit);
}

bool tick_is_full(const kv::StepContext& context) {
  return context.revision.count_changes() >= kTickRowsMax;
}

// In a tick, a hook's error is ignored: refusing the tick would stop the timers of all objects.
Result<> sweep_lease(kv::StepContext& context, kv::LeaseId lease) {
  for (;;) {
    ASPEN_TRY(const auto rows, claims_of_lease(context, lease, kTickScanRows));
    if (rows.empty()) return Object(context, {}).erase(timer_key(0, sortable(lease)));
    for (const kv::KeyRecord& row : rows) {
      if (tick_is_full(context) || context.store_failure) return {};
      Object object(context, row.key.substr(kClaimPrefixBytes));
      ASPEN_CHECK(object.load(Kind::lock));
      // An earlier hook may have changed it.
      ASPEN_TRY(const auto claim,
                object.find({lease, from_sortable(BytesView(row.key).substr(kTimerPrefixBytes))}));
      if (claim) std::ignore = abandon_claim(object, *claim);
      ASPEN_CHECK(object.save());
    }
  }
}

Result<> fire_timer(kv::StepContext& context, std::string name) {
  Object object(context, std::move(name));
  ASPEN_CHECK(object.load(Kind::lock));
  if (object.due() == 0 || object.due() > context.now) return {};
  object.set_due(0);
  ASPEN_TRY(const Rules* rules, require_rules(object.kind()));
  if (rules->due != nullptr) std::ignore = rules->due(object);
  return object.save();
}

Result<Bytes> run_tick(kv::StepContext& context) {
  ASPEN_TRY(const auto timers,
            Object(context, {}).scan(timer_key(0, {}), timer_key(context.now + 1, {}), kTickScanRows));
  for (const kv::KeyRecord& timer : timers) {
    if (tick_is_full(context)) break;
    const Bytes rest = timer.key.substr(kTimerPrefixBytes);
    ASPEN_CHECK(timer.key.starts_with(timer_key(0, {})) ? sweep_lease(context, from_sortable(rest))
                                                        : fire_timer(context, rest));
  }
  return Bytes();
}

class ObjectExtension final : public kv::Extension {
 public:
  Result<> check(const kv::Op& op) const override {
    if (blob::is_pin_op(op)) return {};  // authorize_pin_ops has decoded it
    ASPEN_CHECK(to_step(op));
    return {};
  }

  bool adds_data(const kv::Op& op) const override {
    if (blob::is_pin_op(op)) return !blob::to_pin_step(op).value_or(blob::PinStep{}).remove;
    const Result<Step> step = to_step(op);
    return step && step_adds_data(*step);
  }

  bool can_linger(const kv::StateMachine& machine, const kv::Op& op) const override {
    if (op.value.size() > kLingerBytesMax) return false;
    const Result<Step> step = to_step(op);
    if (!step || step->action != Step::Action::apply) return false;
    const Rules* rules = rules_of(step->kind);
    if (rules != &kLockRules && rules != &kJobBoardRules) return false;
    const Result<kv::GetReply> row = machine.get({.key = header_key(step->name)}, kv::Keyspace::system);
    if (!row || !row->record) return false;
    const Header header = codec::decode<Header>(row->record->value, "object").value_or(Header{});
    if (rules == &kJobBoardRules) return is_idle_worker_step(*step, header);
    const Result<LockRequest> request = codec::decode<LockRequest>(step->body, "lock request");
    return request && request->waits && header.waiters >= kLingerWaitersMin;
  }

  Result<BytesView> awaited_name(BytesView key) const override {
    if (key.size() > kClaimPrefixBytes &&
        key.starts_with(module::system_key(module::Area::coord_lease, {}))) {
      return key.substr(kClaimPrefixBytes);
    }
    return fail(Code::PERMISSION_DENIED, "only a claim can be waited for");
  }

  std::optional<kv::Op> recall(BytesView key, BytesView value) const override {
    const Result<Claim> claim = codec::decode<Claim>(value, "claim");
    if (!claim || !claim->provisional) return std::nullopt;
    return to_op(
        {.name = Bytes(key.substr(kClaimPrefixBytes)), .claim = claim->id, .action = Step::Action::drop});
  }

  Result<Bytes> run(kv::StepContext& context, const kv::Op& op) const override {
    Result<Bytes> reply = op.key == kTickName ? run_tick(context) : run_client_step(context, op);
    if (context.store_failure) return std::unexpected(*context.store_failure);
    if (reply) return reply;
    // To a client, PROTOCOL in a reply means that the outcome is unknown.
    if (reply.error().code == Code::PROTOCOL) reply.error().code = Code::INVALID_ARGUMENT;
    return context.revision.refuse(std::move(reply).error());
  }

  // Ticks remove the claims, because they may be more than one entry can change.
  Result<> lease_ended(kv::StepContext& context, kv::LeaseId lease) const override {
    ASPEN_TRY(const auto rows, claims_of_lease(context, lease, 1));
    if (rows.empty()) return {};
    context.signals.emplace_back();
    return Object(context, {}).put(timer_key(0, sortable(lease)), {});
  }

  Result<WallNs> next_due(const store::Reader& rows, kv::layout::Generation generation) const override {
    kv::RecordsAt timers(rows, generation, {.start = timer_key(0, {}), .end = timer_key(kNever, {})},
                         {.marks_max = kTickScanRows});
    // In steps, so that it stops at the end of the area instead of passing the next one's tombstones.
    for (;;) {
      ASPEN_TRY(const std::optional<kv::KeyRecord> first, timers.next());
      if (first) return static_cast<WallNs>(from_sortable(BytesView(first->key).substr(1)));
      if (!timers.tired()) return kNever;
    }
  }

  kv::Op tick() const override { return {.kind = kv::Op::Kind::step, .key = Bytes(kTickName)}; }
};

}  // namespace

const kv::Extension& extension() {
  // Never destroyed: engine threads may still run while the process exits.
  static const kv::Extension* const one = new ObjectExtension();
  return *one;
}

}  // namespace aspen::coord
