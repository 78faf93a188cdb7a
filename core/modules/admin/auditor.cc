#include "core/modules/admin/auditor.h"

#include "core/base/utf8.h"
#include "core/modules/admin/audit_log.h"

namespace aspen::node {
namespace {

// Names and prefixes are bytes of any length.
std::string audit_target(BytesView name) {
  constexpr size_t kShownBytes = 100;
  const bool plain = name.size() <= module::kNameBytesMax && is_utf8(name) && !name.contains('\0');
  return plain ? std::string(name) : aspen::quoted(name, kShownBytes);
}

std::optional<admin::Entry> entry_of(const kv::Command& command) {
  using enum kv::Command::Kind;
  if (command.kind == compact)
    return admin::Entry{"compact", "", fmt::format("to revision {}", command.revision)};
  if (command.kind == index_drop) return admin::Entry{"index-drop", audit_target(command.name)};
  if (command.kind == index_create)
    return admin::Entry{"index-create", audit_target(command.name), "prefix " + audit_target(command.prefix)};
  if (command.kind != quota_set) return std::nullopt;
  if (command.bytes_max == 0 && command.keys_max == 0)
    return admin::Entry{"quota-remove", audit_target(command.prefix)};
  const auto limit = [](uint64_t most) { return most == 0 ? "unlimited" : std::to_string(most); };
  return admin::Entry{"quota-set", audit_target(command.prefix),
                      fmt::format("{} bytes, {} keys", limit(command.bytes_max), limit(command.keys_max))};
}

class ServiceAuditor final : public Auditor {
 public:
  ServiceAuditor(admin::AuditLog& log, Replica& replica) : log_(log), replica_(replica) {}

  Result<bool> amend(const Caller& caller, kv::Command& command) override {
    if (command.kind == kv::Command::Kind::lease_revoke)
      ASPEN_CHECK(log_.check_revocable(command.leases.at(0)));
    if (!admin::changes_settings(command.transaction)) return false;
    ASPEN_CHECK(log_.amend({caller.node, *caller.ticket}, command.transaction));
    return true;
  }

  void observe(const Caller& caller, const kv::Command& command, Respond& respond) override {
    std::optional<admin::Entry> entry = entry_of(command);
    if (!entry) return;
    respond = [this, caller, entry = *std::move(entry),
               inner = std::move(respond)](Response response) mutable {
      if (!response.body) return inner(std::move(response));
      const Result<kv::DoneReply> done = kv::decode_done_reply(BytesView(*response.body));
      if (!done) return inner(std::move(response));
      note(caller, std::move(entry), done->revision, std::move(inner), std::move(response));
    };
  }

  void observe(const Caller& caller, const Request& request, Respond& respond) override {
    std::optional<admin::Entry> entry = member_change(caller, request);
    if (!entry) return;
    respond = [this, caller, kind = request.kind, entry = *std::move(entry),
               inner = std::move(respond)](Response response) mutable {
      if (!response.body) return inner(std::move(response));
      if (kind == RequestKind::transfer_leadership)
        entry.target = decode_new_leader(*response.body).value_or(NewLeader{}).node.to_string();
      note(caller, std::move(entry), 0, std::move(inner), std::move(response));
    };
  }

 private:
  // Programs' groups are not audited, nor are requests that change nothing.
  std::optional<admin::Entry> member_change(const Caller& caller, const Request& request) const {
    const raft::Config& config = replica_.driver().core().config();
    if (request.kind == RequestKind::join) {
      const Result<JoinRequest> join = decode_join(request.body);
      if (join && join->group == kStoreGroup && config.find(caller.node) == nullptr)
        return admin::Entry{"member-add", caller.node.to_string(), "at " + join->address};
    } else if (request.kind == RequestKind::remove_member) {
      const Result<MemberRequest> removal = decode_member_request(request.body);
      if (removal && removal->group == kStoreGroup && config.find(removal->node) != nullptr)
        return admin::Entry{"member-remove", removal->node.to_string()};
    } else if (request.kind == RequestKind::transfer_leadership) {
      const Result<TransferRequest> transfer = decode_transfer_request(request.body);
      if (transfer && transfer->group == kStoreGroup) return admin::Entry{"member-lead"};
    }
    return std::nullopt;
  }

  void note(const Caller& caller, admin::Entry entry, uint64_t revision, Respond respond, Response response) {
    log_.note({caller.node, *caller.ticket}, std::move(entry), revision,
              [respond = std::move(respond), response = std::move(response)]() mutable {
                respond(std::move(response));
              });
  }

  admin::AuditLog& log_;
  Replica& replica_;
};

}  // namespace

std::unique_ptr<Auditor> make_auditor(admin::AuditLog& log, Replica& replica) {
  return std::make_unique<ServiceAuditor>(log, replica);
}

}  // namespace aspen::node
