#include "core/modules/admin/auditor.h"

#include "core/module/object_name.h"
#include "core/module/steps/step.h"
#include "core/modules/admin/amendments.h"
#include "core/modules/admin/protections.h"

namespace aspen::node {
namespace {

using admin::audit_target;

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
                      fmt::format("{} bytes, {} keys{}", limit(command.bytes_max), limit(command.keys_max),
                                  command.covers_all ? ", covers all" : "")};
}

// Requires: admin_may_remove.
admin::Entry removal_of(const kv::Command& command) {
  if (command.kind == kv::Command::Kind::lease_revoke)
    return {"lease-revoke", command.leases.empty() ? "" : std::to_string(command.leases.front())};
  const kv::Op& op = command.transaction.then.front();
  if (op.kind == kv::Op::Kind::erase) return {"key-delete", audit_target(op.key)};
  if (op.kind == kv::Op::Kind::erase_range)
    return {"key-delete", audit_target(op.range.start), "up to " + audit_target(op.range.end)};
  const coord::Step step = coord::step_head(op).value_or(coord::Step{});
  const std::string name = audit_target(module::ObjectName(op.key).name);
  if (step.action == coord::Step::Action::drop) return {"claim-remove", name};
  return {step.action == coord::Step::Action::erase ? "object-remove" : "object-remove-from", name,
          coord::to_string(step.kind)};
}

class ServiceAuditor final : public Auditor {
 public:
  ServiceAuditor(admin::AuditLog& log, Replica& replica, const module::Identity& self,
                 const module::Attributor& attributor)
      : log_(log), replica_(replica), self_(self), attributor_(attributor) {}

  Result<bool> amend(const Caller& caller, kv::Command& command) override {
    if (command.kind == kv::Command::Kind::lease_revoke)
      ASPEN_CHECK(log_.check_revocable(command.leases.at(0)));
    if (command.keyspace == kv::Keyspace::user) ASPEN_CHECK(guard_.check(command.transaction));
    ASPEN_TRY(const bool amended, admin::amend_write(log_, replica_, caller, command));
    if (command.keyspace != kv::Keyspace::system) return amended;
    const auto rows = [this](const Bytes& key) -> Result<kv::GetReply> {
      if (replica_.driver().replacing() || replica_.driver().failure())
        return fail(Code::UNAVAILABLE, "this member has stopped or is installing a snapshot");
      return replica_.machine().get({key}, kv::Keyspace::system);
    };
    const crypto::Membership& writer = caller.node == self_.id() ? self_.membership : *caller.ticket;
    ASPEN_TRY(const bool attributed, attributor_.attribute(writer, rows, command.transaction));
    if (attributed) ASPEN_CHECK(kv::validate(command));
    return amended || attributed;
  }

  void observe_removal(const Caller& caller, const kv::Command& command, Respond& respond) override {
    respond = [this, caller, entry = removal_of(command), writes = command.kind == kv::Command::Kind::write,
               inner = std::move(respond)](Response response) mutable {
      const auto revision_in = [](const auto& reply) { return reply ? reply->revision : 0; };
      const BytesView body = response.body ? BytesView(*response.body) : BytesView();
      const uint64_t revision =
          writes ? revision_in(kv::decode_write_reply(body)) : revision_in(kv::decode_done_reply(body));
      if (revision == 0) return inner(std::move(response));
      note(caller, std::move(entry), revision, std::move(inner), std::move(response));
    };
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
  const module::Identity& self_;
  const module::Attributor& attributor_;
  admin::WriteGuard guard_{replica_};
};

}  // namespace

std::unique_ptr<Auditor> make_auditor(admin::AuditLog& log, Replica& replica, const module::Identity& self,
                                      const module::Attributor& attributor) {
  return std::make_unique<ServiceAuditor>(log, replica, self, attributor);
}

}  // namespace aspen::node
