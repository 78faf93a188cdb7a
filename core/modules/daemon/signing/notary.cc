#include "core/modules/daemon/signing/notary.h"

#include "core/base/mutant.h"
#include "core/module/peer_table.h"

namespace aspen::daemon {
namespace {

bool holds_assignment(const NodeId& caller, const Assignment& assignment, const Stored& stored) {
  if (ASPEN_MUTANT("daemon-attests-any-host")) return true;
  return assignment.host == caller && stored.owner && stored.record.epoch == assignment.epoch &&
         stored.owner->host == caller && stored.owner->epoch == assignment.epoch;
}

// Whoever may use the parent could also host it, so comparing the two states would prove no more.
rt::Task<Result<>> check_parentage(rt::Cx& cx, Services& services, crypto::Membership who,
                                   Parentage parentage) {
  const std::string& name = parentage.parent.name;
  ASPEN_CO_CHECK(check_daemon(who, name));
  ASPEN_CO_TRY(const Stored parent, co_await services.storage(name, parentage.parent.life).find(cx));
  if (subject_of(services, name, parent) != parentage.parent ||
      parent.record.checkpoint.position < parentage.position)
    co_return fail(Code::NOT_FOUND, "{} has no such snapshot", label(name));
  co_return Result<>();
}

// Those that are connected, if any.
std::vector<NodeId> notaries(Services& services) {
  if (services.node.identity.membership.is_member()) return {services.id()};
  std::vector<NodeId> all;
  std::vector<NodeId> connected;
  for (const crypto::TicketPeer& member : services.node.peers.members()) {
    all.push_back(member.node);
    if (services.node.peers.find(member.node) != nullptr) connected.push_back(member.node);
  }
  return connected.empty() ? all : connected;
}

}  // namespace

Subject subject_of(const Services& services, const std::string& name, const Stored& stored) {
  const module::StoreName* store = services.node.named;
  return {store != nullptr ? store->name : "", name, stored.life, stored.record.nonce};
}

std::string identity_of(const Services& services, const std::string& name, const Stored& stored) {
  return stored.record.policy.is_signed() ? subject_of(services, name, stored).identity() : "";
}

rt::Task<Result<Answer>> attest(rt::Cx& cx, Services& services, module::Caller caller, std::string name,
                                Attest request) {
  const module::Identity& self = services.node.identity;
  if (!self.membership.is_member()) co_return Retry{"the node is not a member"};
  ASPEN_CO_TRY(const Stored stored, co_await services.storage(name).read(cx));
  const auto* assignment = std::get_if<Assignment>(&request.claim);
  // A fork is attested before its first host starts.
  const bool current =
      assignment != nullptr ? holds_assignment(caller.node, *assignment, stored) : stored.record.epoch == 0;
  if (stored.life != request.life || !current)
    co_return fail(Code::NOT_FOUND, "{} has moved, restarted or stopped", label(name));
  if (const auto* parentage = std::get_if<Parentage>(&request.claim))
    ASPEN_CO_CHECK(co_await check_parentage(cx, services, caller.ticket, *parentage));

  Attestation made{self.network, subject_of(services, name, stored), request.claim, cx.env().wall_now(),
                   self.chain};
  made.signature = sign_digest(self.key, made.digest());
  co_return Reply{codec::encode(made)};
}

rt::Task<Result<Attestation>> get_attested(rt::Cx& cx, Services& services, std::string name, Attest request) {
  TimeNs warn_at = cx.after(kStuckTime);
  DurationNs patience = kAttestTimeMin;
  rt::Backoff backoff = kRetries;
  for (uint64_t turn = request.life;; ++turn) {
    Answer answer = Retry{"no member is known"};
    const Result<> asked = co_await within(cx, patience, [&](rt::Cx& task) -> rt::Task<Result<>> {
      if (const std::vector<NodeId> members = notaries(services); !members.empty()) {
        ASPEN_CO_TRY(answer,
                     co_await services.links.ask(task, members[turn % members.size()], name, request));
      }
      co_return Result<>();
    });
    if (const auto* reply = std::get_if<Reply>(&answer))
      co_return codec::decode<Attestation>(reply->data, "attestation");
    if (!asked) {
      const Error& error = asked.error();
      if (error.code == Code::NOT_FOUND || error.code == Code::PERMISSION_DENIED)
        co_return std::unexpected(error);
      answer = Retry{error.message};
      patience = std::min(2 * patience, kAttestTimeMax);
    }
    if (const auto* retry = std::get_if<Retry>(&answer); retry != nullptr && cx.now() >= warn_at) {
      log(LogLevel::warn, "{} waits for a member's signature: {:?}", label(name), retry->reason);
      warn_at = kNever;
    }
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
}

}  // namespace aspen::daemon
