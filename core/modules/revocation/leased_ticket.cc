#include "core/modules/revocation/leased_ticket.h"

#include "core/base/codes.h"
#include "core/kv/cluster_versions.h"
#include "core/module/lease.h"
#include "core/module/peer_table.h"
#include "core/modules/revocation/limits.h"

namespace aspen::revocation {
namespace {

// The first half of a revocation id. The second half is the lease's id, lowest byte first.
constexpr std::array<uint8_t, 8> kLeaseMark{'l', 'e', 'a', 's', 'e', 'd', '/', '1'};

crypto::RevocationId revocation_id_for(kv::LeaseId lease) {
  crypto::RevocationId id{};
  std::ranges::copy(kLeaseMark, id.begin());
  for (size_t i = 0; i < sizeof lease; ++i)
    id[kLeaseMark.size() + i] = static_cast<uint8_t>(lease >> (8 * i));
  return id;
}

bool makes_work(const crypto::Allow& entry) {
  using enum crypto::Permission;
  return entry.permission == job || entry.permission == daemon || entry.permission == admin;
}

// Unlike Lease::keep, it takes no new lease after a loss.
rt::Task<Result<>> renew_until_lost(rt::Cx& cx, std::shared_ptr<module::Lease> lease) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(lease->due()));
    if (lease->id() == 0) co_return Result<>();
    if (!co_await lease->renew(cx)) ASPEN_CO_CHECK(co_await cx.sleep(kTickPeriod));
  }
}

class RenewedTicket final : public LeasedTicket {
 public:
  RenewedTicket(const module::Context& context, std::function<std::string()> own_ticket, LeasedTerms terms)
      : context_(context),
        own_ticket_(std::move(own_ticket)),
        terms_(std::move(terms)),
        lease_(std::make_shared<module::Lease>(*context.store,
                                               module::LeaseOptions{.ttl = terms_.ttl, .for_steps = true})) {}
  ~RenewedTicket() override { stop_renewing(); }

  rt::Task<Result<std::string>> issue(rt::Cx& cx) override {
    // Nodes of earlier releases refuse a ticket with a heritage, so only one that needs it has one.
    bool has_heritage = false;
    if (std::ranges::any_of(terms_.allow, makes_work)) {
      ASPEN_CO_TRY(has_heritage, co_await context_.store->has_version(cx, kv::kClusterVersionDescendants));
    }
    if (!ended_ && !renewer_) ASPEN_CO_CHECK(co_await lease_->renew(cx));
    if (ended_ || lease_->id() == 0) co_return fail(code::FENCED, "the lease of the job's ticket has ended");
    if (!renewer_) {
      renewer_ = context_.background.spawn(
          "ticket lease", [lease = lease_](rt::Cx& task) { return renew_until_lost(task, lease); });
    }
    for (auto heritage = has_heritage ? std::optional(terms_.heritage) : std::nullopt;;
         heritage->paths.pop_back()) {
      ASPEN_CO_TRY(std::string text, sign(heritage));
      if (text.size() <= limits::kTicketBytesMax || !heritage || heritage->paths.empty()) co_return text;
    }
  }

  rt::Task<Result<>> end(rt::Cx& cx) override {
    ended_ = true;
    stop_renewing();
    if (lease_->id() == 0) co_return Result<>();
    co_return co_await lease_->revoke(cx, kRequestTime);
  }

 private:
  void stop_renewing() {
    if (renewer_) renewer_->cancel({rt::CancelKind::user, "the ticket has ended"});
  }

  Result<std::string> sign(std::optional<crypto::Heritage> heritage) const {
    const WallNs now = context_.executor.env().wall_now();
    const std::string text = own_ticket_();
    if (text.empty())
      return fail(Code::INVALID_ARGUMENT,
                  "this node was not opened with a ticket, so it makes none for jobs");
    ASPEN_TRY(const crypto::Ticket own, crypto::parse_ticket(text, now));
    const crypto::Grant& most = own.chain.back();
    if (context_.identity.membership.heritage) heritage.reset();  // that of the job which runs this worker
    const WallNs until = now + kLeasedTicketTime;
    ASPEN_TRY(crypto::Ticket ticket,
              crypto::invite(own.network, own.chain, crypto::KeyPair::from_seed(own.invitation_seed),
                             {.roles = crypto::kRoleClient,
                              .not_after = most.not_after == 0 ? until : std::min(until, most.not_after),
                              .revocation_id = revocation_id_for(lease_->id()),
                              .allow = terms_.allow,
                              .tags = most.tags,
                              .heritage = std::move(heritage)}));
    // The members may have been replaced since the node's own ticket was made.
    for (const std::vector<crypto::TicketPeer>& known : {context_.peers.members(), own.peers}) {
      for (const crypto::TicketPeer& peer : known) {
        if (ticket.peers.size() < limits::kTicketPeersMax && !peer.address.empty() &&
            std::ranges::count(ticket.peers, peer) == 0)
          ticket.peers.push_back(peer);
      }
    }
    while (ticket.peers.size() > 1 && crypto::format_ticket(ticket).size() > limits::kTicketBytesMax)
      ticket.peers.pop_back();
    return crypto::format_ticket(ticket);
  }

  const module::Context context_;
  const std::function<std::string()> own_ticket_;
  const LeasedTerms terms_;
  const std::shared_ptr<module::Lease> lease_;
  std::optional<rt::Join<>> renewer_;
  bool ended_ = false;
};

}  // namespace

std::shared_ptr<LeasedTicket> make_leased_ticket(const module::Context& context,
                                                 std::function<std::string()> own_ticket, LeasedTerms terms) {
  return std::make_shared<RenewedTicket>(context, std::move(own_ticket), std::move(terms));
}

kv::LeaseId lease_of(const crypto::Membership::Link& link) {
  if (!std::equal(kLeaseMark.begin(), kLeaseMark.end(), link.revocation_id.begin())) return 0;
  kv::LeaseId lease = 0;
  for (size_t i = 0; i < sizeof lease; ++i)
    lease |= kv::LeaseId{link.revocation_id[kLeaseMark.size() + i]} << (8 * i);
  return lease;
}

}  // namespace aspen::revocation
