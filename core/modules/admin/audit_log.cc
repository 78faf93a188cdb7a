#include "core/modules/admin/audit_log.h"

#include "core/base/log.h"
#include "core/modules/daemon/placement/placement.h"
#include "core/modules/revocation/ids.h"

namespace aspen::admin {

using module::Area;

Bytes ordered_number(uint64_t number) {
  Bytes bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

Result<Bytes> trim_rows(const Host& host, const Bytes& prefix, uint32_t rows_max,
                        kv::Transaction& transaction) {
  kv::RangeRequest rest{prefix, prefix_end(prefix), rows_max, /*reverse=*/true, /*keys_only=*/true};
  ASPEN_TRY(kv::RangeReply rows, host.range(rest));
  while (rows.entries.size() < rest.limit) {
    if (!rows.more) return Bytes();
    rest.limit -= static_cast<uint32_t>(rows.entries.size());
    rest.end = rows.continuation;
    ASPEN_TRY(rows, host.range(rest));
  }
  const Bytes& last = rows.entries.back().key;
  transaction.then.push_back(
      {.kind = kv::Op::Kind::erase_range, .range = {prefix, last + '\0'}, .nested = {}});
  return last;
}

// Ids follow the log's order rather than a clock's, so the entries that are deleted are the oldest.
Note AuditLog::stamp(const module::Caller& caller, Entry entry, uint64_t revision) const {
  rt::Env& env = context_.executor.env();
  entry.time_unix_ms = static_cast<uint64_t>(std::max<WallNs>(env.wall_now(), 0) / kMillisecond);
  entry.by = caller.node;
  if (const module::Author author = author_of(caller.node, caller.ticket); !author.tickets.empty())
    entry.ticket = author.tickets.back();
  if (revision != 0) return {std::move(entry), ordered_number(revision)};
  return {std::move(entry), ordered_number(host_.applied()) + ordered_number(env.random_u64())};
}

Result<> AuditLog::add(const Note& note, kv::Transaction& transaction) const {
  const Bytes prefix = module::system_key(Area::audit, note.entry.action) + '\0';
  ASPEN_CHECK(
      trim_rows(host_, prefix, lab_limit("admin-audit-entries", kEntriesPerActionMax, 2), transaction));
  transaction.then.push_back({.key = prefix + note.id, .value = codec::encode(note.entry), .nested = {}});
  return {};
}

Result<> AuditLog::attach(const module::Caller& caller, Entry entry, kv::Transaction& transaction) {
  return add(stamp(caller, std::move(entry), 0), transaction);
}

// The service knows a member's own program only as some member.
module::Author AuditLog::author_of(const NodeId& node, const crypto::Membership& ticket) const {
  return revocation::author_of(node == context_.identity.id() ? context_.identity.membership : ticket);
}

Result<> AuditLog::check_revocable(kv::LeaseId lease) const {
  ASPEN_TRY(const kv::GetReply freeze, host_.get({module::system_key(Area::placement, daemon::kFreezeKey)}));
  if (!freeze.record || freeze.record->lease != lease) return {};
  return fail(Code::PERMISSION_DENIED, "lease {} keeps placement frozen; use `aspen force thaw`", lease);
}

void AuditLog::note(const module::Caller& caller, Entry entry, uint64_t revision,
                    std::move_only_function<void()> done) {
  if (pending_.size() >= kPendingEntriesMax) {
    pending_.erase(pending_.begin());
    ++dropped_;
  }
  pending_.emplace(++notes_, stamp(caller, std::move(entry), revision));
  work_.notify_one();
  if (!host_.has_system_keyspace() || context_.background.state() != rt::RegionState::open) return done();
  const auto wait = [this, number = notes_](rt::Cx& cx) { return wait_for(cx, number); };
  context_.background.spawn("audit entry", wait, context_.executor.now() + kEntryWait)
      .then([done = std::move(done)](const rt::Outcome<>&) mutable { done(); });
}

rt::Task<Result<>> AuditLog::wait_for(rt::Cx& cx, uint64_t number) {
  while (!pending_.empty() && pending_.begin()->first <= number) {
    work_.notify_one();
    ASPEN_CO_CHECK(co_await written_.wait(cx));
  }
  co_return Result<>();
}

// An entry does not raise the cluster version, because that would shut out nodes of the previous release.
rt::Task<Result<>> AuditLog::run(rt::Cx& cx) {
  rt::Timer poll(cx.executor(), [this] { work_.notify_one(); });
  for (;;) {
    if (pending_.empty() || !host_.has_system_keyspace()) {
      if (!pending_.empty()) poll.arm(cx.after(kSecond));
      ASPEN_CO_CHECK(co_await work_.wait(cx));
      poll.disarm();
      continue;
    }
    const auto [number, note] = *pending_.begin();
    const Result<Outcome> outcome = co_await ask_leader(cx, context_.peers, host_, note);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!outcome) {
      ++dropped_;
      log(LogLevel::warn, "the audit entry of {} by node {} is lost: {}", note.entry.action,
          note.entry.by.short_string(), outcome.error().to_string());
    }
    pending_.erase(number);
    written_.notify_all();
  }
}

rt::Task<Result<>> AuditLog::write(rt::Cx& cx, Note note) {
  kv::Transaction transaction;
  ASPEN_CO_CHECK(add(note, transaction));
  transaction.compares = {kv::key_absent(transaction.then.back().key)};
  ASPEN_CO_CHECK(co_await host_.propose(cx, std::move(transaction)));
  co_return Result<>();
}

}  // namespace aspen::admin
