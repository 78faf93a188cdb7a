#include "core/modules/daemon/signing/signer.h"

#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/signing/notary.h"

namespace aspen::daemon {

Result<> mark_signed(const std::string& name, Record& record, rt::Env& env) {
  if (record.policy.is_signed()) return {};
  std::vector<std::string>& tags = record.policy.placement.tags;
  std::erase(tags, kCheckedTag);
  if (tags.size() >= kRequiredTagsMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} is of a signed kind, so it can require at most {} tags",
                label(name), kRequiredTagsMax - 1);
  }
  tags.emplace_back(kSignedTag);
  if (record.nonce == 0) record.nonce = env.random_u64();  // a group's member has none
  return {};
}

void Signer::claim_assignment(std::function<void()> on_stored) {
  if (!from_.record.policy.is_signed() || std::exchange(claimed_, true)) return;
  Assignment assignment{.epoch = owner_.epoch, .host = owner_.host, .first = core_.inbox.processed() + 1};
  if (!ASPEN_MUTANT("daemon-assignment-omits-undelivered")) {
    for (const auto& [queue, outputs] : core_.outputs.queues())
      assignment.first = std::min(assignment.first, cause_of(outputs.front()).position);
  }
  inherited_ = core_.inbox.accepted();
  // An earlier host may have been ahead of a volatile daemon's log, or of a replay that an exit ended.
  if (instance_.stage() >= Instance::Stage::serving && !from_.record.settings.is_volatile)
    assignment.inherited = inherited_;

  launch("daemon assignment",
         [this, assignment, on_stored = std::move(on_stored)](rt::Cx& cx) -> rt::Task<Result<>> {
           const Result<Attestation> attested =
               co_await get_attested(cx, services_, name_, {from_.life, assignment});
           if (!attested && attested.error().code == Code::NOT_FOUND)
             co_return fail(kFenced, "{}", kDisowned);
           ASPEN_CO_CHECK(attested);
           ASPEN_CO_CHECK(co_await storage_.put_attestation(cx, owner_, *attested));
           assignment_ = attested->digest();
           on_stored();
           changed_.notify_all();
           co_return Result<>();
         });
}

std::vector<Bytes> Signer::seal(const std::list<Output>& outputs, size_t count) const {
  if (assignment_.empty()) return {};
  std::vector<Cause> causes;
  for (auto it = outputs.begin(); causes.size() < count; ++it) causes.push_back(cause_of(*it));
  return seal_causes(services_.node.identity.key, assignment_, std::move(causes));
}

std::optional<Summary> Signer::summary() const {
  // Until the replay has ended, earlier hosts have made more outputs than this one.
  if (assignment_.empty() || (core_.inbox.processed() < inherited_ && !instance_.leaving())) return {};
  Summary made{assignment_, core_.outputs.heads()};
  made.signature = sign_digest(services_.node.identity.key, made.digest());
  return made;
}

}  // namespace aspen::daemon
