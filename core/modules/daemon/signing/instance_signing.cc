// How an Instance gets its tenure and signs its outputs. They wait for the tenure; its events do not.
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/signing/notary.h"

namespace aspen::daemon {
namespace {

Cause cause_of(const Output& output) {
  return codec::decode<Cause>(output.cause, "cause").value_or(Cause{});
}

}  // namespace

Result<> Instance::apply_signing_option(Record& record, rt::Env& env) const {
  if (!queue_->options().is_signed || record.policy.is_signed()) return {};
  std::vector<std::string>& tags = record.policy.placement.tags;
  std::erase(tags, kCheckedTag);
  if (tags.size() >= kRequiredTagsMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} is of a signed kind, so it can require at most {} tags",
                label(name_), kRequiredTagsMax - 1);
  }
  tags.emplace_back(kSignedTag);
  if (record.nonce == 0) record.nonce = env.random_u64();  // a group's member has none
  return {};
}

void Instance::claim_tenure() {
  if (!from_.record.policy.is_signed() || !owns() || std::exchange(claimed_tenure_, true)) return;
  Tenure tenure{.epoch = owner_.epoch, .host = owner_.host, .first = processed() + 1};
  if (!ASPEN_MUTANT("daemon-tenure-omits-undelivered")) {
    for (const auto& [queue, outputs] : core_.outputs.queues())
      tenure.first = std::min(tenure.first, cause_of(outputs.front()).position);
  }
  inherited_ = core_.inbox.accepted();
  // An earlier host may have been ahead of a volatile daemon's log, or of a replay that an exit ended.
  if (stage_ >= Stage::serving && !settings().is_volatile) tenure.inherited = inherited_;

  launch("daemon tenure", [this, tenure](rt::Cx& cx) -> rt::Task<Result<>> {
    const Result<Attestation> attested = co_await get_attested(cx, services_, name_, {life(), tenure});
    if (!attested && attested.error().code == Code::NOT_FOUND)
      co_return fail(kFenced, "it has moved, restarted or stopped");
    ASPEN_CO_CHECK(attested);
    ASPEN_CO_CHECK(co_await storage_.put_attestation(cx, owner_, *attested));
    tenure_ = attested->digest();
    start_deliveries();
    changed_.notify_all();
    co_return Result<>();
  });
}

std::vector<Bytes> Instance::sealed_causes(const std::string& queue) const {
  if (tenure_.empty()) return {};
  std::vector<Cause> causes;
  for (size_t bytes = 0; const Output& output : core_.outputs.queues().at(queue)) {
    if (!fits_window(output, causes.size(), bytes)) break;
    bytes += output.cost();
    causes.push_back(cause_of(output));
  }
  return seal_causes(services_.node.identity.key, tenure_, std::move(causes));
}

std::optional<Summary> Instance::summary() const {
  // Until the replay has ended, earlier hosts have made more outputs than this one.
  if (tenure_.empty() || (processed() < inherited_ && !leaving_)) return {};
  Summary made{tenure_, core_.outputs.heads()};
  made.signature = sign_digest(services_.node.identity.key, made.digest());
  return made;
}

}  // namespace aspen::daemon
