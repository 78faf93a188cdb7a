#include "core/kv_service/lease_service.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/key_ranges.h"
#include "core/kv/limits.h"
#include "core/module/history.h"

namespace aspen::node {
namespace {

constexpr size_t kListPage = 4096;

std::unexpected<Error> no_such(kv::LeaseId id) {
  return fail(Code::NOT_FOUND, "lease {} does not exist", id);
}

template <typename T>
size_t at_most(T wanted, size_t max) {
  return wanted == 0 ? max : std::min<size_t>(wanted, max);
}

bool scope_covers(const LeaseService::Scope& scope, BytesView prefix) {
  return std::ranges::any_of(scope, [prefix](const Bytes& own) { return prefix.starts_with(own); });
}

bool scope_covers(const LeaseService::Scope& scope, const kv::Lease& lease) {
  if (lease.prefixes.empty()) return scope_covers(scope, lease.prefix);
  return std::ranges::all_of(lease.prefixes,
                             [&](const Bytes& prefix) { return scope_covers(scope, prefix); });
}

}  // namespace

// Ids are log indexes, so one that is to come can be guessed: nobody has it yet, and whoever will get it may
// be of another scope. One that is gone is left to the state machine, which may have the reply to a retry.
bool LeaseService::hidden(const Scope& scope, kv::LeaseId id) const {
  if (scope_covers(scope, "") || ASPEN_MUTANT("node-lease-of-another-scope")) return false;
  auto lease = replica_.machine().lease(id, keyspace_);
  if (lease) return !scope_covers(scope, *lease);
  return id > replica_.machine().applied() && !ASPEN_MUTANT("node-lease-to-come");
}

// Its holder may have released a restored claim, or believe in one that was lost. So that lease runs out.
bool LeaseService::is_claim_before_restore(kv::LeaseId id) const {
  if (keyspace_ != kv::Keyspace::system || ASPEN_MUTANT("restore-keeps-claims")) return false;
  const auto restore = replica_.machine().get({module::restore_key()}, keyspace_);
  if (!restore || !restore->record || id > restore->record->mod_revision) return false;
  const auto lease = replica_.machine().lease(id, keyspace_);
  return lease && kv::is_step_lease(lease->prefix, keyspace_);
}

void LeaseService::keep_alive(const Scope& scope, BytesView body, Answer answer) {
  auto request = decode_lease_keep_alive(body);
  if (!request) return answer(std::unexpected(std::move(request).error()));
  if (replica_.driver().replacing()) {
    return answer(fail(Code::UNAVAILABLE, "the state is being replaced by a snapshot"));
  }
  std::vector<bool> asked;
  std::vector<kv::LeaseId> ids;
  for (kv::LeaseId id : request->ids) {
    asked.push_back(!hidden(scope, id) && !is_claim_before_restore(id));
    if (asked.back()) ids.push_back(id);
  }
  replica_.leases(keyspace_).keep_alive(
      std::move(ids), [asked, answer = std::move(answer)](Result<std::vector<DurationNs>> ttls) mutable {
        if (!ttls) return answer(std::unexpected(std::move(ttls).error()));
        LeasesKept kept;
        auto next = ttls->begin();
        for (bool one : asked) kept.ttls.push_back(one ? *next++ : 0);
        answer(encode(kept));
      });
}

void LeaseService::info(const Scope& scope, BytesView body, Answer answer) {
  auto request = decode_lease_request(body);
  if (!request) return answer(std::unexpected(std::move(request).error()));
  confirmed([this, scope, request = *std::move(request)] { return info_now(scope, request); },
            std::move(answer));
}

void LeaseService::list(const Scope& scope, BytesView body, Answer answer) {
  auto request = decode_lease_list_request(body);
  if (!request) return answer(std::unexpected(std::move(request).error()));
  list_on(scope, *request, {}, std::move(answer));
}

void LeaseService::list_on(Scope scope, LeaseListRequest request, LeaseList list, Answer answer) {
  auto go_on = [this, scope = std::move(scope), request, list = std::move(list),
                answer = std::move(answer)](Result<Bytes> ready) mutable {
    if (!ready) return answer(std::move(ready));
    const Result<bool> complete = list_some(scope, request, list);
    if (!complete) return answer(std::unexpected(complete.error()));
    if (*complete) return answer(encode(list));
    list_on(std::move(scope), request, std::move(list), std::move(answer));
  };
  confirmed([] { return Bytes(); }, std::move(go_on));
}

void LeaseService::confirmed(std::function<Result<Bytes>()> read, Answer answer) {
  replica_.leases(keyspace_).confirm([alive = std::weak_ptr<bool>(alive_), read = std::move(read),
                                      answer = std::move(answer)](Result<> ready) mutable {
    if (alive.expired()) return answer(fail(Code::SHUTDOWN, "the node is closing"));
    if (!ready) return answer(std::unexpected(std::move(ready).error()));
    answer(read());
  });
}

Result<LeaseState> LeaseService::state(const kv::Lease& lease) const {
  ASPEN_TRY(DurationNs remaining, replica_.leases(keyspace_).remaining(lease.id));
  return LeaseState{lease.id, lease.ttl, remaining, lease.keys};
}

Result<Bytes> LeaseService::info_now(const Scope& scope, const LeaseRequest& request) const {
  if (hidden(scope, request.id)) return no_such(request.id);
  ASPEN_TRY(kv::Lease lease, replica_.machine().lease(request.id, keyspace_));
  LeaseInfo info;
  ASPEN_TRY(info.lease, state(lease));
  const size_t limit = at_most(request.limit, limits::kRangeEntriesMax);
  // One more shows whether there are more, and is left out.
  const kv::KeyPage page{request.start, limit + 1, limits::kRangeBytesMax};
  ASPEN_TRY(info.keys, replica_.machine().lease_keys(request.id, page, keyspace_));
  if (info.keys.size() > limit) info.keys.pop_back();
  if (!info.keys.empty()) {
    ASPEN_TRY(std::vector<Bytes> next,
              replica_.machine().lease_keys(
                  request.id, {.start = kv::key_end(info.keys.back()), .keys_max = 1}, keyspace_));
    info.more = !next.empty();
  }
  return encode(info);
}

Result<bool> LeaseService::list_some(const Scope& scope, LeaseListRequest& request, LeaseList& list) const {
  const size_t limit = at_most(request.limit, kLeasesListedMax);
  ASPEN_TRY(std::vector<kv::Lease> page, replica_.machine().leases(request.after, kListPage, keyspace_));
  for (const kv::Lease& lease : page) {
    request.after = lease.id;
    bool seen = scope_covers(scope, lease) || ASPEN_MUTANT("node-lease-of-another-scope");
    if (!seen) continue;
    list.more = list.leases.size() == limit;
    if (list.more) return true;
    ASPEN_TRY(list.leases.emplace_back(), state(lease));
  }
  return page.size() < kListPage;
}

Result<> LeaseService::check_attached(const Scope& scope, const kv::Transaction& transaction) const {
  for (const std::vector<kv::Op>* ops : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Op& op : *ops) {
      for (const kv::Transaction& nested : op.nested) ASPEN_CHECK(check_attached(scope, nested));
      if (op.lease != 0 && hidden(scope, op.lease)) return no_such(op.lease);
    }
  }
  return {};
}

Result<> LeaseService::check_visible(const Scope& scope, kv::LeaseId id) const {
  if (hidden(scope, id)) return no_such(id);
  return {};
}

kv::LeaseId LeaseService::newest_attached(const kv::Transaction& transaction) {
  kv::LeaseId newest = 0;
  for (const std::vector<kv::Op>* ops : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Op& op : *ops) {
      for (const kv::Transaction& nested : op.nested) newest = std::max(newest, newest_attached(nested));
      newest = std::max(newest, op.lease);
    }
  }
  return newest;
}

Result<> LeaseService::restrict(const Scope& scope, kv::Command& command) {
  command.prefixes.clear();
  if (scope_covers(scope, command.prefix)) return {};
  if (!command.prefix.empty() || scope.empty()) {
    return fail(Code::PERMISSION_DENIED, "the lease's prefix is outside the caller's scope");
  }
  // The scope is sorted, so what its first and last prefix have in common, all have.
  command.prefix.assign(scope.front().begin(), std::ranges::mismatch(scope.front(), scope.back()).in1);
  if (scope.size() > 1) command.prefixes = scope;
  return {};
}

}  // namespace aspen::node
