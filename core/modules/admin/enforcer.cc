#include "core/modules/admin/enforcer.h"

#include "core/base/log.h"
#include "core/modules/fleet/operator.h"

namespace aspen::admin {
namespace {

constexpr int kForceAttempts = 16;
constexpr DurationNs kClockTolerance = 3600 * kSecond;

Bytes policy_key() {
  return module::system_key(module::Area::admin, "operators");
}

Bytes receipts_prefix() {
  return module::system_key(module::Area::admin, "used");
}

// Requires: the action is not `operators`.
daemon::Order order_of(const Request& request) {
  using enum daemon::Order::Kind;
  if (request.action >= Action::accept)
    return {.kind = request.action == Action::accept ? accept : quarantine,
            .daemon = request.target,
            .life = life_of(request),
            .position = request.position};
  constexpr std::array kKinds{evict, restart, cutover, abort_migration, freeze, thaw};
  return {kKinds.at(std::to_underlying(request.action)), request.to, request.target, request.duration,
          life_of(request)};
}

Result<> check_expiry(const Request& request, WallNs now) {
  if (request.expires <= now) {
    return fail(Code::PERMISSION_DENIED, "the request expired {} s ago by the leader's clock; make a new one",
                (now - request.expires) / kSecond);
  }
  if (request.expires <= now + kLifetimeMax + kClockTolerance) return {};
  return fail(Code::INVALID_ARGUMENT, "the request lasts over {} s by the leader's clock; see `aspen doctor`",
              kLifetimeMax / kSecond);
}

}  // namespace

Result<Enforcer::StoredPolicy> Enforcer::policy() const {
  ASPEN_TRY(const kv::GetReply row, host_.get({policy_key()}));
  if (inherited_) return StoredPolicy{*inherited_, row.record ? row.record->mod_revision : 0};
  if (!row.record) return StoredPolicy{};
  ASPEN_TRY(Policy stored, codec::decode<Policy>(row.record->value, "operator policy"));
  return StoredPolicy{std::move(stored), row.record->mod_revision};
}

rt::Task<Result<std::optional<Receipt>>> Enforcer::attempt(rt::Cx& cx, const module::Caller& caller,
                                                           const Force& force) {
  const Request& request = force.request;
  ASPEN_CO_CHECK(co_await host_.catch_up(cx));
  ASPEN_CO_TRY(const StoredPolicy stored, policy());
  const Bytes key =
      receipts_prefix() + ordered_number(static_cast<uint64_t>(request.expires)) + request.nonce;
  ASPEN_CO_TRY(const kv::GetReply used, host_.get({key}));
  if (used.record) {
    ASPEN_CO_TRY(Receipt receipt, codec::decode<Receipt>(used.record->value, "receipt"));
    if (receipt.call == force.call) co_return receipt;
    co_return fail(Code::ALREADY_EXISTS,
                   "the request has been carried out before; make a new one to repeat it");
  }
  ASPEN_CO_CHECK(check_expiry(request, cx.env().wall_now()));
  // Deleted receipts sort before all that remain, so no clock is needed to refuse their requests.
  kv::Transaction trim;
  ASPEN_CO_TRY(const Bytes oldest, trim_rows(host_, receipts_prefix(), receipts_max(), trim));
  if (key < oldest) {
    co_return fail(Code::LIMIT_EXCEEDED, "{} used requests expire after this one; make one that lasts longer",
                   receipts_max());
  }
  ASPEN_CO_TRY(const std::set<NodeId> signers, signers_of(request, force.approvals, stored.policy));
  if (!force.dry_run && signers.size() < stored.policy.required) {
    co_return fail(
        Code::PERMISSION_DENIED,
        "the action needs the signatures of {} of the {} operators, and has {}; have a request signed "
        "as `aspen help force` shows",
        stored.policy.required, stored.policy.keys.size(), signers.size());
  }

  const bool sets_policy = request.action == Action::operators;
  Receipt receipt{force.call, stored.policy, describe(request).arguments};
  daemon::Edit edit;
  if (!sets_policy) {
    ASPEN_CO_TRY(receipt.effect, co_await orders_.plan(cx, order_of(request), force.dry_run, edit));
  }
  if (force.dry_run) co_return receipt;
  ASPEN_ASSERT(signers.size() >= stored.policy.required);
  ASPEN_TEST_ASSERT(key > oldest);  // or the trim would delete this receipt
  edit.expect(policy_key(), stored.revision)
      .put(policy_key(), codec::encode(sets_policy ? request.policy : stored.policy))
      .put(key, codec::encode(receipt));
  kv::Transaction transaction = edit.transaction();
  std::ranges::move(trim.then, std::back_inserter(transaction.then));
  Entry entry{to_string(request.action), request.target, receipt.effect, format_keys(signers)};
  ASPEN_CO_CHECK(log_.attach(caller, std::move(entry), transaction));
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await host_.propose(cx, std::move(transaction)));
  if (!reply.succeeded) co_return std::optional<Receipt>();
  log(LogLevel::warn, "node {} forced this action: {}", caller.node.short_string(), receipt.effect);
  co_return receipt;
}

rt::Task<Result<Outcome>> Enforcer::force(rt::Cx& cx, module::Caller caller, Force force) {
  const Request& request = force.request;
  ASPEN_CO_CHECK(check_request(request));
  if (request.network != network_) {
    co_return fail(Code::INVALID_ARGUMENT, "the request is for network {}; this network is {}",
                   request.network.short_string(), network_.short_string());
  }
  Outcome outcome;
  if (request.action != Action::operators) {
    ASPEN_CO_TRY(outcome.daemons, co_await orders_.affected(cx, order_of(request)));
    outcome.daemons_total = outcome.daemons.size();
    outcome.daemons.resize(std::min(outcome.daemons.size(), kDaemonsListedMax));
  } else if (caller.ticket.from_plain_client) {
    co_return fail(
        Code::PERMISSION_DENIED,
        "setting the operators needs a member's ticket, or one made from that with `--allow admin`");
  }
  for (int round = 0; round < kForceAttempts; ++round) {
    ASPEN_CO_TRY(std::optional<Receipt> receipt, co_await attempt(cx, caller, force));
    if (!receipt) continue;
    outcome.policy = std::move(receipt->policy);
    outcome.effect = std::move(receipt->effect);
    co_return outcome;
  }
  co_return fail(Code::UNAVAILABLE, "the action conflicts with other changes; try again");
}

}  // namespace aspen::admin
