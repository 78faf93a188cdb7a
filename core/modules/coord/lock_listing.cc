#include "core/modules/coord/lock_listing.h"

#include "core/module/access.h"
#include "core/module/object_name.h"
#include "core/modules/coord/lock_rules.h"

namespace aspen::coord {
namespace {

constexpr uint32_t kLockHeadersPerRead = 1000;
constexpr size_t kLocksPerInspection = 32;  // their replies take at most 2.4 MiB
constexpr size_t kHoldersNamedMax = 3;      // in a message

struct FoundLock {
  Kind kind;
  std::string name;
  LockCensus census;
};

// Adds the object if it is a lock, a semaphore or an election.
Result<> add_lock_header(std::string name, BytesView row, std::vector<FoundLock>& found) {
  ASPEN_TRY(const Header header, codec::decode<Header>(row, "object"));
  if (header.kind != Kind::lock && header.kind != Kind::semaphore && header.kind != Kind::election) return {};
  ASPEN_TRY(const LockState state, decode_state<LockState>(header.state));
  found.push_back(
      {header.kind, std::move(name), {state.taken, header.claims - header.waiters, header.waiters}});
  return {};
}

// In one log entry. Those that cannot be inspected keep their counts.
rt::Task<Result<>> inspect_locks(rt::Cx& cx, const module::Context& context, std::vector<FoundLock>& locks) {
  kv::Transaction transaction;
  std::vector<FoundLock*> asked;
  for (FoundLock& lock : locks) {
    if (!module::ObjectName(lock.name).authorize(context.identity.membership)) continue;
    transaction.then.push_back(to_op({lock.kind, lock.name, codec::encode(LockInspection{})}));
    asked.push_back(&lock);
  }
  if (asked.empty()) co_return Result<>();
  const Result<kv::WriteReply> written = co_await context.store->write(cx, std::move(transaction));
  if (!written && (written.error().code == Code::UNSUPPORTED || written.error().code == code::WRONG_KIND))
    co_return Result<>();
  ASPEN_CO_CHECK(written);
  for (size_t i = 0; i < asked.size() && i < written->results.size(); ++i) {
    const kv::Record record = written->results[i].record.value_or(kv::Record{});
    ASPEN_CO_TRY(const StepReply reply, codec::decode<StepReply>(record.value, "step reply"));
    ASPEN_CO_TRY(asked[i]->census, codec::decode<LockCensus>(reply.data, "lock census"));
  }
  co_return Result<>();
}

void add_lock_claims(const FoundLock& lock, std::vector<LockClaim>& claims) {
  const LockCensus& census = lock.census;
  const auto add = [&](const LockParty& party, bool waiting) {
    LockClaim claim{
        .name = lock.name, .kind = to_string(lock.kind), .waiting = waiting, .token = party.token};
    claim.holders = census.holder_count;
    claim.waiters = census.waiter_count;
    if (lock.kind == Kind::semaphore) claim.permits = party.count;
    const uint32_t count = waiting ? party.count : census.taken;
    claim.shared = lock.kind == Kind::lock && count != 0 && count != kLockPermits;
    if (party.claimant) {
      claim.node = party.claimant->node;
      claim.host = party.claimant->process.host;
      claim.program = party.claimant->process.program;
      claim.pid = party.claimant->process.pid;
      claim.since_ms = static_cast<uint64_t>(party.claimant->since / kMillisecond);
    }
    claims.push_back(std::move(claim));
  };
  if (census.holders.empty() && census.holder_count > 0) add({}, false);
  for (const LockParty& holder : census.holders) add(holder, false);
  if (census.waiters.empty() && census.waiter_count > 0) add({}, true);
  for (const LockParty& waiter : census.waiters) add(waiter, true);
}

std::string describe_census(const LockCensus& census, WallNs now) {
  std::string text;
  uint64_t named = 0;
  for (const LockParty& holder : census.holders) {
    if (!holder.claimant || named == kHoldersNamedMax) continue;
    text += fmt::format("{}{} for {:.1f} s", named++ > 0 ? ", " : "",
                        module::describe(holder.claimant->node, holder.claimant->process),
                        in_seconds(std::max<DurationNs>(now - holder.claimant->since, 0)));
  }
  if (const uint64_t rest = census.holder_count - named; rest > 0)
    text += fmt::format("{}{} unnamed holder{}", named > 0 ? " and " : "", rest, rest > 1 ? "s" : "");
  if (census.waiter_count > 0) text += fmt::format(", with {} waiting", census.waiter_count);
  return text;
}

}  // namespace

rt::Task<Result<std::vector<LockClaim>>> list_lock_claims(rt::Cx& cx, const module::Context& context,
                                                          std::string prefix, std::string after) {
  ASPEN_CO_TRY(const std::vector<Bytes> allowed,
               module::listed_prefixes(context.identity.membership, crypto::Permission::coordinate));
  std::vector<LockClaim> claims;
  for (const Bytes& scope : allowed) {
    kv::RangeRequest rest{header_key(std::max({crypto::lowest_name(scope), prefix, after + '\0'})),
                          std::min(prefix_end(header_key(scope)), prefix_end(header_key(prefix))),
                          kLockHeadersPerRead};
    while (claims.empty() && rest.start < rest.end) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await context.store->range(cx, rest));
      rest.start = page.more ? page.continuation : rest.end;
      std::vector<FoundLock> found;
      for (const kv::KeyRecord& row : page.entries) {
        if (found.size() == kLocksPerInspection) {
          rest.start = row.key;
          break;
        }
        ASPEN_CO_CHECK(add_lock_header(row.key.substr(1), row.record.value, found));
      }
      ASPEN_CO_CHECK(co_await inspect_locks(cx, context, found));
      for (const FoundLock& lock : found) add_lock_claims(lock, claims);
    }
  }
  co_return claims;
}

rt::Task<Result<std::string>> describe_holders(rt::Cx& cx, const module::Context& context, Kind kind,
                                               std::vector<std::string> names) {
  for (const std::string& name : names) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await context.store->get(cx, {.key = header_key(name)}));
    std::vector<FoundLock> found;
    if (got.record) ASPEN_CO_CHECK(add_lock_header(name, got.record->value, found));
    ASPEN_CO_CHECK(co_await inspect_locks(cx, context, found));
    if (found.empty() || found[0].census.holder_count == 0) continue;
    co_return fmt::format("{} is held by {}", names.size() > 1 ? describe(kind, name) : "it",
                          describe_census(found[0].census, context.executor.env().wall_now()));
  }
  co_return std::string("it has been released since");
}

}  // namespace aspen::coord
