// The engine's part in changing the ticket of a running node. core/modules/revocation decides when.
#include <algorithm>

#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/crypto/root_key.h"
#include "core/node/engine.h"

namespace aspen::node {
namespace {

// Modules derive offers, tags and rights from the permissions once, when they start.
bool allows_the_same(const crypto::Grant& one, const crypto::Grant& other) {
  return one.roles == other.roles && one.scope == other.scope && one.tags == other.tags &&
         std::ranges::is_permutation(one.allow, other.allow);
}

// A secret beside a ticket was given as the root key.
bool uses_secret_as_root(const NodeOptions& options) {
  return !options.secret.empty() &&
         (!options.ticket.empty() ||
          options.defaults.value(defaults::kSecretTickets) == std::string_view("root"));
}

}  // namespace

std::optional<crypto::KeyPair> Engine::root_key() const {
  if (identity_->root_seed) return crypto::KeyPair::from_seed(*identity_->root_seed);
  if (!uses_secret_as_root(options_)) return std::nullopt;
  return crypto::root_key_of_secret(options_.secret).value();  // identify() has read it
}

Result<> Engine::take_new_ticket(const TicketCheck& is_wanted) {
  if (options_.reread_ticket) {
    ASPEN_TRY(options_.ticket, options_.reread_ticket());
  } else if (!uses_secret_as_root(options_) && (options_.ticket.empty() || !is_member())) {
    return fail(Code::NOT_FOUND, "its ticket was not given as @FILE");
  }
  ASPEN_TRY(std::optional<crypto::Ticket> given, given_ticket());
  NodeFile renewed = *identity_;
  const crypto::Ticket& ticket = renewed.invitation.emplace(std::move(given).value());
  if (ticket.network != renewed.network) {
    return fail(Code::WRONG_NODE, "the ticket in its file is of another network, {}",
                ticket.network.short_string());
  }
  if (std::ranges::equal(ticket.chain, std::span(renewed.membership).first(renewed.membership.size() - 1))) {
    return fail(
        Code::NOT_FOUND, "{}",
        options_.reread_ticket ? "its file holds the same ticket" : "its ticket was not given as @FILE");
  }
  if (!allows_the_same(ticket.chain.back(), renewed.membership.back()) &&
      !ASPEN_MUTANT("node-takes-other-permissions")) {
    return fail(Code::PERMISSION_DENIED,
                "the ticket in its file has other permissions, which needs a restart");
  }
  ASPEN_TRY(renewed.membership, crypto::admit(ticket, id(), ticket.chain.back().roles));
  ASPEN_TRY(const crypto::Membership membership,
            crypto::verify_chain(renewed.network, renewed.membership, id(), env_.wall_now()));
  ASPEN_CHECK(is_wanted(membership));
  if (home_ && !ASPEN_MUTANT("node-forgets-new-ticket")) ASPEN_CHECK(home_->save(renewed));
  *identity_ = std::move(renewed);
  module_identity_->chain = identity_->membership;
  module_identity_->membership = membership;
  endpoint_->set_membership(identity_->membership);
  for (const auto& one : modules_->all()) one->on_new_ticket();
  return {};
}

}  // namespace aspen::node
