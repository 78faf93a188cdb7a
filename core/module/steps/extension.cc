#include "core/module/steps/extension.h"

#include "core/kv/limits.h"
#include "core/kv/range_read.h"
#include "core/kv/state_machine.h"
#include "core/module/object_name.h"
#include "core/module/steps/limits.h"
#include "core/module/steps/mending.h"
#include "core/module/steps/object.h"
#include "core/module/steps/step_kind.h"
#include "core/module/system_store.h"

namespace aspen::coord {
namespace {

using module::Schema;

// No object has this name, so no client can send a tick.
constexpr BytesView kTickName = " ";
constexpr uint32_t kTickScanRows = 256;
constexpr size_t kTickRowsMax = (limits::kRevisionKeysMax - kHookRowsMax) / 2;
constexpr size_t kLingerBytesMax = 1024;
constexpr size_t kTimerPrefixBytes = 1 + sizeof(uint64_t);
constexpr size_t kClaimPrefixBytes = 1 + (2 * sizeof(uint64_t));

Result<const Rules*> require_rules(const Schema& schema, Kind kind) {
  if (const StepKind* found = find_kind(schema, kind)) return &found->rules;
  return fail(Code::UNSUPPORTED, "this build has no {}", to_string(kind));
}

Result<> abandon_claim(const Schema& schema, Object& object, const Claim& claim) {
  ASPEN_CHECK(object.remove(claim.id));
  ASPEN_TRY(const Rules* rules, require_rules(schema, object.kind()));
  return rules->abandoned != nullptr ? rules->abandoned(object, claim) : Result<>();
}

Result<StepReply> evaluate_step(const Schema& schema, Object& object, const Step& step) {
  StepReply reply;
  if (step.action == Step::Action::fence) {
    const StepKind* locks = find_kind(schema, Kind::lock);
    if (locks == nullptr) return fail(Code::UNSUPPORTED, "this build has no locks");
    ASPEN_CHECK(locks->fence(object, step.claim.number));
  } else if (step.action == Step::Action::drop) {
    ASPEN_TRY(const std::optional<Claim> claim, object.find(step.claim));
    ASPEN_TRY(const bool lives, object.alive(step.claim.lease));
    if (claim) ASPEN_CHECK(abandon_claim(schema, object, *claim));
    if (claim && lives) reply.data = "\1";
  } else if (step.action == Step::Action::erase) {
    ASPEN_CHECK(check_kind(step.name, object.kind(), step.kind));
    ASPEN_TRY(const Rules* rules, require_rules(schema, step.kind));
    ASPEN_TRY(const bool done, rules->erase != nullptr ? rules->erase(object) : Result<bool>(true));
    if (done) reply.data = "\1";
  } else {
    ASPEN_CHECK(check_kind(step.name, object.kind(), step.kind));
    ASPEN_TRY(const Rules* rules, require_rules(schema, step.kind));
    ASPEN_TRY(reply.data, rules->apply(object, step));
    if (step.claim.lease == 0 || object.waiters() == 0) return reply;
    ASPEN_TRY(const std::optional<Claim> claim, object.find(step.claim));
    reply.waiting = claim && claim->waiting;
  }
  return reply;
}

bool step_adds_data(const Schema& schema, const Step& step) {
  if (step.action != Step::Action::apply) return false;
  const StepKind* kind = find_kind(schema, step.kind);
  return kind == nullptr || kind->rules.adds_data == nullptr || kind->rules.adds_data(step);
}

Result<> check_stored_bytes(const Schema& schema, const Object& object, const Step& step,
                            const kv::StepContext& context) {
  const Object::Stored stored = object.grown_to();
  const uint64_t capacity = object.capacity();
  const uint64_t all_max = context.objects_bytes_max;
  // A job kind limits its backlog itself, and its finished jobs by the space that is left.
  const bool has_own_limits =
      step.kind == Kind::job_board && context.cluster_version >= kv::kClusterVersionAgeing;
  const uint64_t own_max = grown_limit(kObjectBytesMax, capacity);
  if (stored.own > own_max && !has_own_limits && step_adds_data(schema, step)) {
    return fail(Code::LIMIT_EXCEEDED, "{} is full: one object stores at most {} GiB; remove items from it{}",
                describe(step.kind, step.name), own_max >> 30U,
                capacity != 0 ? ", or raise the members' --object-capacity" : "");
  }
  const uint64_t most = all_max != 0 ? all_max : kAllObjectsBytesMax;
  if (stored.all <= most || step.action != Step::Action::apply) return {};
  if (stored.all <= most + (most / kReserveDivisor) && !step_adds_data(schema, step)) return {};
  // Members of two releases must remember the same reply.
  return fail(Code::LIMIT_EXCEEDED,
              "{} cannot grow: all queues, collections and other coordination objects together store at most "
              "{}; drain, clear or delete some{}",
              describe(step.kind, step.name), all_max != 0 ? fmt::format("{} bytes", most) : "16 GiB",
              all_max != 0 ? ", or raise the members' --object-capacity" : "");
}

Result<Bytes> run_client_step(const Schema& schema, kv::StepContext& context, const kv::Op& op) {
  if (const module::RowStep* row = schema.row_step(op)) return row->run(context, op);
  ASPEN_TRY(const Step step, to_step(op));
  Object object(context, step.name);
  ASPEN_CHECK(object.load(step.kind));
  ASPEN_TRY(const StepReply reply, evaluate_step(schema, object, step));
  ASPEN_CHECK(object.save());
  ASPEN_CHECK(check_stored_bytes(schema, object, step, context));
  if (step.action == Step::Action::apply && context.revision.quotas().cover_all()) {
    context.revision.refuse_growth(step_adds_data(schema, step) ? kv::Refusal::at_limit
                                                                : kv::Refusal::beyond_reserve);
  }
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
Result<> sweep_lease(const Schema& schema, kv::StepContext& context, kv::LeaseId lease) {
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
      if (claim) std::ignore = abandon_claim(schema, object, *claim);
      ASPEN_CHECK(object.save());
    }
  }
}

Result<> fire_timer(const Schema& schema, kv::StepContext& context, std::string name) {
  Object object(context, std::move(name));
  ASPEN_CHECK(object.load(Kind::lock));
  if (object.due() == 0 || object.due() > context.now) return {};
  object.set_due(0);
  ASPEN_TRY(const Rules* rules, require_rules(schema, object.kind()));
  if (rules->due != nullptr) std::ignore = rules->due(object);
  return object.save();
}

Result<Bytes> run_tick(const Schema& schema, kv::StepContext& context) {
  ASPEN_TRY(const auto timers,
            Object(context, {}).scan(timer_key(0, {}), timer_key(context.now + 1, {}), kTickScanRows));
  for (const kv::KeyRecord& timer : timers) {
    if (tick_is_full(context)) break;
    const Bytes rest = timer.key.substr(kTimerPrefixBytes);
    ASPEN_CHECK(timer.key.starts_with(timer_key(0, {})) ? sweep_lease(schema, context, from_sortable(rest))
                                                        : fire_timer(schema, context, rest));
  }
  return Bytes();
}

class ObjectExtension final : public kv::Extension {
 public:
  explicit ObjectExtension(const Schema& schema) : schema_(schema) {}

  Result<> check(const kv::Op& op) const override {
    if (schema_.row_step(op) == nullptr) ASPEN_CHECK(to_step(op));  // else admit_row_steps has decoded it
    return {};
  }

  bool adds_data(const kv::Op& op) const override {
    if (const module::RowStep* row = schema_.row_step(op)) return row->adds_data(op);
    const Result<Step> step = to_step(op);
    return step && step_adds_data(schema_, *step);
  }

  bool can_linger(const kv::StateMachine& machine, const kv::Op& op) const override {
    if (op.value.size() > kLingerBytesMax) return false;
    const Result<Step> step = to_step(op);
    if (!step || step->action != Step::Action::apply) return false;
    const StepKind* kind = find_kind(schema_, step->kind);
    if (kind == nullptr || kind->can_linger == nullptr) return false;
    const Result<kv::GetReply> row = machine.get({.key = header_key(step->name)}, kv::Keyspace::system);
    if (!row || !row->record) return false;
    return kind->can_linger(*step, codec::decode<Header>(row->record->value, "object").value_or(Header{}));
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
    Result<Bytes> reply =
        op.key == kTickName ? run_tick(schema_, context) : run_client_step(schema_, context, op);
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

  std::vector<kv::Charge> charges(BytesView key, BytesView value) const override {
    std::vector<kv::Charge> all;
    const module::AreaRule* area = schema_.area_of(key);
    if (area != nullptr && area->use.charge != nullptr) area->use.charge(key, value, all);
    return all;
  }

  std::vector<Bytes> charged_prefixes(BytesView prefix) const override {
    std::vector<Bytes> starts{header_key(module::kJobKindMark).append(prefix)};
    for (const module::Descriptor* one : schema_.modules()) {
      for (const module::AreaRule& area : one->areas) {
        if (area.use.charge != nullptr)
          starts.push_back(module::system_key(area.area, area.use.by_name ? prefix : ""));
      }
    }
    std::ranges::sort(starts);
    return starts;
  }

  Result<WallNs> next_due(const store::Reader& rows, kv::layout::Generation generation) const override {
    kv::RecordsAt timers(rows, generation, {.start = timer_key(0, {}), .end = timer_key(kNever, {})}, {});
    ASPEN_TRY(const std::optional<kv::KeyRecord> first, timers.next());
    return first ? static_cast<WallNs>(from_sortable(BytesView(first->key).substr(1))) : kNever;
  }

  kv::Op tick() const override { return {.kind = kv::Op::Kind::step, .key = Bytes(kTickName)}; }

  void mend(kv::DamagedRows& rows) const override { mend_objects(schema_, rows); }

 private:
  const Schema& schema_;
};

}  // namespace

std::unique_ptr<kv::Extension> make_extension(const module::Schema& schema) {
  return std::make_unique<ObjectExtension>(schema);
}

}  // namespace aspen::coord
