#include "core/modules/admin/protections.h"

#include "core/module/steps/step.h"
#include "core/modules/admin/amendments.h"

namespace aspen::admin {
namespace {

Bytes protections_key() {
  return module::system_key(module::Area::admin, "protections");
}

Result<Protections> protections_in(const kv::GetReply& row) {
  if (!row.record) return Protections{};
  return codec::decode<Protections>(row.record->value, "protections");
}

bool changes_prefix(const std::vector<kv::Op>& ops, BytesView prefix) {
  using enum kv::Op::Kind;
  return std::ranges::any_of(ops, [&](const kv::Op& op) {
    if (!op.nested.empty())
      return changes_prefix(op.nested.front().then, prefix) ||
             changes_prefix(op.nested.front().otherwise, prefix);
    if (op.kind == erase_range) {
      const BytesView start = op.range.start, end = op.range.end;
      return start.starts_with(prefix) || (start < prefix && (end.empty() || end > prefix));
    }
    return (op.kind == put || op.kind == erase || op.kind == attach) && op.key.starts_with(prefix);
  });
}

// Not in a nested transaction, whose branch might be skipped.
bool is_fenced_by(const std::vector<kv::Op>& ops, std::string_view lock) {
  return std::ranges::any_of(ops, [&](const kv::Op& op) {
    const std::optional<coord::Step> head = coord::step_head(op);
    if (!head || head->action != coord::Step::Action::fence) return false;
    const Result<coord::Step> step = coord::to_step(op);
    return step && step->name == lock;
  });
}

}  // namespace

rt::Task<Result<>> set_protection(rt::Cx& cx, Host& host, AuditLog& log, module::Caller caller,
                                  Protect change) {
  const auto same_prefix = [&](const Protect& each) { return each.prefix == change.prefix; };
  for (;;) {
    ASPEN_CO_CHECK(co_await host.catch_up(cx));
    ASPEN_CO_TRY(const kv::GetReply row, host.get({protections_key()}));
    ASPEN_CO_TRY(Protections stored, protections_in(row));
    const auto old = std::ranges::find_if(stored.all, same_prefix);
    if ((old == stored.all.end() ? "" : old->lock) == change.lock) co_return Result<>();
    std::erase_if(stored.all, same_prefix);
    if (!change.lock.empty()) stored.all.push_back(change);
    if (stored.all.size() > kProtectionsMax)
      co_return fail(Code::LIMIT_EXCEEDED, "at most {} prefixes can be protected", kProtectionsMax);

    kv::Transaction transaction;
    transaction.compares.push_back(row.record
                                       ? kv::mod_revision_is(protections_key(), row.record->mod_revision)
                                       : kv::key_absent(protections_key()));
    transaction.then.push_back({.key = protections_key(), .value = codec::encode(stored), .nested = {}});
    Entry entry{change.lock.empty() ? "protection-remove" : "protection-set", audit_target(change.prefix),
                change.lock};
    ASPEN_CO_CHECK(log.attach(caller, std::move(entry), transaction));
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await host.propose(cx, std::move(transaction)));
    if (reply.succeeded) co_return Result<>();
  }
}

Result<> WriteGuard::check(const kv::Transaction& write) {
  // Another member's row may be out of date, and it proposes nothing anyway.
  if (replica_.driver().replacing() || replica_.driver().failure() ||
      replica_.driver().core().role() != raft::Role::leader)
    return {};
  if (const raft::Index applied = replica_.machine().applied(); applied != read_at_) {
    ASPEN_TRY(const kv::GetReply row, replica_.machine().get({protections_key()}, kv::Keyspace::system));
    if (const uint64_t revision = row.record ? row.record->mod_revision : 0; revision != revision_) {
      ASPEN_TRY(protections_, protections_in(row));
      revision_ = revision;
    }
    read_at_ = applied;
  }
  for (const Protect& each : protections_.all) {
    for (const auto* branch : {&write.then, &write.otherwise}) {
      if (!changes_prefix(*branch, each.prefix) || is_fenced_by(*branch, each.lock)) continue;
      return fail(Code::PERMISSION_DENIED, "{} is read-only: only the holder of the lock {} may write it",
                  aspen::quoted(each.prefix, module::kNameBytesMax),
                  aspen::quoted(each.lock, module::kNameBytesMax));
    }
  }
  return {};
}

}  // namespace aspen::admin
