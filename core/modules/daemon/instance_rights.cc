// Keeps an Instance within its authors' permissions and shares; see authority.h.
//
// Each message and output is judged when it passes, so later policies and revocations hold.
#include "core/base/loss.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

bool Instance::has_authority(const std::string& pattern, const Authority& authority) const {
  const auto found = from_.authorities.find(pattern);
  return found != from_.authorities.end() && found->second == authority;
}

// The rows may have been read before a subscription was added, so none is removed.
void Instance::update_authorities(const Stored& stored) {
  if (stored.read_revision < authorities_revision_) return;
  authorities_revision_ = stored.read_revision;
  for (const auto& [pattern, authority] : stored.authorities) from_.authorities[pattern] = authority;
  if (!serving()) return;
  deliveries_.start();
  advance();
}

bool Instance::is_revoked(const std::string& pattern) const {
  const auto found = from_.authorities.find(pattern);
  return found != from_.authorities.end() && found->second.is_revoked(services_.authors) &&
         !ASPEN_MUTANT("daemon-outlives-revocation");
}

Result<> Instance::authorize_output(const Destination& to) const {
  const auto found = from_.authorities.find("");
  if (found == from_.authorities.end()) return {};
  const KindOptions& kind = queue_->options();
  for (const Principal& principal : found->second.principals) {
    crypto::Membership ticket = principal.ticket();
    if (!kind.grant.empty() && ticket.allows(crypto::Permission::job, kind.pool)) {
      ticket.allow = ticket.permissions();
      ticket.allow.insert(ticket.allow.end(), kind.grant.begin(), kind.grant.end());
    }
    const Result<> allowed =
        to.is_channel ? services_.channels.authorize_for(ticket, principal.tags ? &*principal.tags : nullptr,
                                                         module::Action::publish, to.name, nullptr)
                      : check_daemon(ticket, to.name);
    if (!allowed) return fail(allowed.error().code, "its author was refused: {}", allowed.error().message);
  }
  return {};
}

bool Instance::refuses(const std::string& pattern, const channel::Message& message) {
  const auto found = from_.authorities.find(pattern);
  if (found == from_.authorities.end()) return false;
  Result<> allowed;
  if (is_revoked(pattern)) allowed = fail(Code::PERMISSION_DENIED, "the ticket was revoked");
  for (const Principal& principal : found->second.principals) {
    if (!allowed || ASPEN_MUTANT("daemon-subscribes-as-its-host")) break;
    allowed =
        services_.channels.authorize_for(principal.ticket(), principal.tags ? &*principal.tags : nullptr,
                                         module::Action::subscribe, message.channel, &message.publisher);
  }
  if (allowed) return false;
  ++core_.counted.refused;
  ++services_.totals.events_refused;
  if (std::has_single_bit(++refused_messages_)) {
    report_loss("{} dropped a message that the author of its subscription {:?} may not get ({} so far): {:?}",
                label(name_), pattern, refused_messages_, allowed.error().message);
  }
  return true;
}

void Instance::count_buffers() {
  const size_t bytes = ended_ ? 0 : core_.inbox.backlog_bytes() + core_.outputs.bytes();
  if (bytes > buffered_bytes_) services_.buffered.add(share_, bytes - buffered_bytes_);
  if (bytes < buffered_bytes_) services_.buffered.remove(share_, buffered_bytes_ - bytes);
  buffered_bytes_ = bytes;
}

Result<> Instance::check_buffers(size_t bytes) const {
  if (bytes <= kDaemonBufferBytes) return {};
  return check_share(share_, services_.buffered.use(share_, kHostBufferBytes), "the host's bytes of events");
}

}  // namespace aspen::daemon
