#include "core/modules/admin/audit_log.h"

#include "core/base/log.h"
#include "core/modules/daemon/placement/placement.h"
#include "core/modules/revocation/ids.h"

namespace aspen::admin {
namespace {

using module::Area;

bool in_area(const kv::Op& op, Area area) {
  const Bytes& key = op.kind == kv::Op::Kind::erase_range ? op.range.start : op.key;
  return !key.empty() && key.front() == static_cast<char>(area);
}

bool writes_settings(const kv::Op& op) {
  using enum kv::Op::Kind;
  if (op.kind == transaction) return std::ranges::any_of(op.nested, changes_settings);
  const bool writes = op.kind == put || op.kind == erase || op.kind == erase_range || op.kind == attach;
  return writes && (in_area(op, Area::placement) || in_area(op, Area::channel_policy));
}

std::optional<Entry> describe_setting(const kv::Op& op) {
  const bool puts = op.kind == kv::Op::Kind::put;
  if ((!puts && op.kind != kv::Op::Kind::erase) || op.lease != 0) return std::nullopt;
  const Bytes name = op.key.substr(1);
  if (in_area(op, Area::channel_policy) && name == " subnets") return Entry{"subnet-rules-set", {}};
  if (in_area(op, Area::channel_policy))
    return Entry{puts ? "channel-policy-set" : "channel-policy-remove", name};
  const Result<NodeId> node = NodeId::from_bytes(name);
  if (!node) return std::nullopt;
  if (!puts) return Entry{"uncordon", node->to_string()};
  const Result<daemon::NodeRule> rule = codec::decode<daemon::NodeRule>(op.value, "node rule");
  if (!rule) return std::nullopt;
  return Entry{rule->state == daemon::NodeState::draining ? "drain" : "cordon", node->to_string()};
}

}  // namespace

bool changes_settings(const kv::Transaction& transaction) {
  return std::ranges::any_of(transaction.then, writes_settings) ||
         std::ranges::any_of(transaction.otherwise, writes_settings);
}

Bytes ordered_number(uint64_t number) {
  Bytes bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

Result<Bytes> trim_rows(const Host& host, const Bytes& prefix, uint32_t rows_max,
                        kv::Transaction& transaction) {
  ASPEN_TRY(const kv::RangeReply rows,
            host.range({prefix, prefix_end(prefix), rows_max, /*reverse=*/true, /*keys_only=*/true}));
  if (rows.entries.size() < rows_max) return Bytes();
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
  const bool own = caller.node == context_.identity.id();
  const revocation::Ids ids =
      revocation::ids_of(caller.node, own ? context_.identity.membership : caller.ticket);
  if (ids.size() > 1) entry.ticket = ids[ids.size() - 2];
  if (revision != 0) return {std::move(entry), ordered_number(revision)};
  return {std::move(entry), ordered_number(host_.applied()) + ordered_number(env.random_u64())};
}

Result<> AuditLog::add(const Note& note, kv::Transaction& transaction) const {
  const Bytes prefix = module::system_key(Area::audit, note.entry.action) + '\0';
  ASPEN_CHECK(trim_rows(host_, prefix, kEntriesPerActionMax, transaction));
  transaction.then.push_back({.key = prefix + note.id, .value = codec::encode(note.entry), .nested = {}});
  return {};
}

Result<> AuditLog::attach(const module::Caller& caller, Entry entry, kv::Transaction& transaction) {
  return add(stamp(caller, std::move(entry), 0), transaction);
}

Result<> AuditLog::amend(const module::Caller& caller, kv::Transaction& transaction) {
  std::optional<Entry> entry;
  if (transaction.then.size() == 1 && transaction.otherwise.empty())
    entry = describe_setting(transaction.then[0]);
  if (!entry) {
    return fail(Code::PERMISSION_DENIED,
                "a write may change only one node's placement or one channel policy; use a forced action");
  }
  return attach(caller, *std::move(entry), transaction);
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
