#include "core/kv_service/shared_draft.h"

#include "core/base/mutant.h"
#include "core/kv/limits.h"
#include "core/kv/transaction_limits.h"
#include "core/rt/region.h"

namespace aspen::node {
namespace {

// Reads the records that a branch replaces, several ranges at a time.
class ReplacedRecords {
 public:
  ReplacedRecords(Router& router, kv::KeyRanges ranges, uint64_t revision)
      : router_(router), ranges_(std::move(ranges)), next_(ranges_.by_start().begin()), revision_(revision) {}

  rt::Task<Result<kv::Draft::Records>> read(rt::Cx& cx) {
    constexpr size_t kReadsInFlight = 128;
    rt::Region readers(cx);
    for (size_t i = 0; i < std::min(kReadsInFlight, ranges_.size()); ++i) {
      readers.spawn("branch diff", [this](rt::Cx& task) -> rt::Task<Result<>> {
        while (outcome_ && next_ != ranges_.by_start().end()) {
          const auto& [start, rest] = *next_++;
          if (Result<> done = co_await read_range(task, start, rest.end); !done) outcome_ = std::move(done);
        }
        co_return Result<>();
      });
    }
    co_await readers.close();
    ASPEN_CO_CHECK(outcome_);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (next_ != ranges_.by_start().end()) co_return fail(Code::OVERLOADED, "this node has too many tasks");
    co_return std::move(records_);
  }

 private:
  rt::Task<Result<>> read_range(rt::Cx& cx, Bytes start, Bytes end) {
    if (!start.empty() && start.size() <= limits::kKeyBytesMax && end == kv::key_end(start)) {
      ASPEN_CO_TRY(kv::GetReply reply, co_await router_.get(cx, {start, revision_}));
      co_return reply.record ? add({std::move(start), *std::move(reply.record)}) : Result<>();
    }
    for (;;) {
      ASPEN_CO_TRY(kv::RangeReply page,
                   co_await router_.range(cx, {.start = start, .end = end, .revision = revision_}));
      for (kv::KeyRecord& entry : page.entries) ASPEN_CO_CHECK(add(std::move(entry)));
      if (!page.more) co_return Result<>();
      start = std::move(page.continuation);
    }
  }

  Result<> add(kv::KeyRecord entry) {
    value_bytes_ += entry.record.value.size();
    records_.emplace(std::move(entry.key), std::move(entry.record));
    if (records_.size() <= limits::kRevisionKeysMax && value_bytes_ <= limits::kTransactionReplacedBytesMax)
      return {};
    return fail(Code::LIMIT_EXCEEDED,
                "the branch replaces or deletes more than {} keys or {} bytes of values; use several",
                limits::kRevisionKeysMax, limits::kTransactionReplacedBytesMax);
  }

  Router& router_;
  const kv::KeyRanges ranges_;
  std::map<Bytes, kv::KeyRanges::Rest, std::less<>>::const_iterator next_;
  const uint64_t revision_;
  kv::Draft::Records records_;
  size_t value_bytes_ = 0;
  Result<> outcome_;
};

// Adds to the reply what a large branch's commit had no room to ask. The commit's outcome stands if it fails.
rt::Task<void> find_conflicts(rt::Cx& cx, Router& router, std::vector<kv::Compare> compares,
                              kv::WriteReply& reply) {
  constexpr size_t kAtOnce = limits::kTransactionBytesMax / (2 * kv::kBoundBytesMax);
  for (size_t next = reply.failed_compare; next < compares.size();) {
    kv::Command command;
    for (; next < compares.size() && command.transaction.then.size() < kAtOnce; ++next)
      command.transaction.then.push_back(kv::Draft::changes_of(compares[next]));
    Result<kv::WriteReply> found = co_await router.write(cx, std::move(command));
    if (!found) co_return;
    std::ranges::move(found->results, std::back_inserter(reply.results));
  }
}

}  // namespace

Result<std::shared_ptr<SharedDraft>> SharedDraft::branch(const std::shared_ptr<SharedDraft>& parent,
                                                         Bytes prefix) {
  if (!parent) {
    auto draft = std::make_shared<kv::Draft>(std::move(prefix));
    return std::shared_ptr<SharedDraft>(
        new SharedDraft(std::make_shared<std::mutex>(), std::move(draft), nullptr));
  }
  std::lock_guard lock(*parent->lock_);
  ASPEN_CHECK(parent->open());
  if (!parent->branch_)
    return fail(Code::INVALID_ARGUMENT, "only a branch can have branches, a transaction cannot");
  ASPEN_TRY(kv::Draft draft, kv::Draft::branch(parent->draft_, std::move(prefix)));
  return std::shared_ptr<SharedDraft>(
      new SharedDraft(parent->lock_, std::make_shared<kv::Draft>(std::move(draft)), parent));
}

Result<> SharedDraft::open() const {
  if (over_) return fail(Code::INVALID_ARGUMENT, "the branch has been committed; make another");
  for (const SharedDraft* above = parent_.get(); above != nullptr; above = above->parent_.get()) {
    if (!(above->over_ || above->discarded_) || ASPEN_MUTANT("node-branch-of-one-that-is-over")) continue;
    return fail(Code::INVALID_ARGUMENT, "what it is a branch of has been {}; make another",
                above->over_ ? "committed" : "discarded");
  }
  return {};
}

void SharedDraft::discard() {
  std::lock_guard lock(*lock_);
  discarded_ = true;
  hold_.reset();
}

// It has succeeded.
void SharedDraft::end() {
  if (branch_) {
    over_ = true;
    hold_.reset();
  } else {
    *draft_ = kv::Draft();
  }
}

Result<> SharedDraft::put(BytesView key, BytesView value, kv::LeaseId lease) {
  std::lock_guard lock(*lock_);
  ASPEN_CHECK(open());
  return draft_->put(key, value, lease);
}

Result<> SharedDraft::add_step(kv::Op step) {
  const std::lock_guard lock(*lock_);
  ASPEN_CHECK(open());
  return draft_->add_step(std::move(step));
}

Result<> SharedDraft::erase(BytesView key) {
  std::lock_guard lock(*lock_);
  ASPEN_CHECK(open());
  return draft_->erase(key);
}

Result<> SharedDraft::erase_range(BytesView start, BytesView end) {
  std::lock_guard lock(*lock_);
  ASPEN_CHECK(open());
  return draft_->erase_range(start, end);
}

Result<> SharedDraft::reset() {
  std::lock_guard lock(*lock_);
  if (branch_) return fail(Code::INVALID_ARGUMENT, "a branch cannot be reset; make another");
  *draft_ = kv::Draft();
  return {};
}

rt::Task<Result<uint64_t>> SharedDraft::begin(rt::Cx& cx, Router& router) {
  {
    std::lock_guard lock(*lock_);
    if (draft_->revision() != 0) co_return draft_->revision();
  }
  // Any key will do that the caller may read: what is wanted is how far the store has come.
  const Bytes key = draft_->prefix().empty() ? Bytes(1, '\0') : draft_->prefix();
  ASPEN_CO_TRY(auto hold, co_await router.history.hold(cx, router, key));
  std::lock_guard lock(*lock_);
  draft_->began(hold->revision);
  hold_ = std::move(hold);
  co_return draft_->revision();
}

rt::Task<Result<kv::GetReply>> SharedDraft::get(rt::Cx& cx, Router& router, Bytes key) {
  kv::GetRequest request{.key = std::move(key)};
  {
    std::lock_guard lock(*lock_);
    ASPEN_CO_CHECK(open());
    ASPEN_CO_TRY(kv::Draft::Found found, draft_->get(request.key));
    request.revision = draft_->revision();
    if (found.here) co_return kv::GetReply{std::move(found.record), request.revision};
  }
  for (;;) {
    ASPEN_CO_TRY(kv::GetReply reply, co_await router.get(cx, request));
    std::lock_guard lock(*lock_);
    if (request.revision == 0) draft_->began(reply.revision);
    if (request.revision == 0 && draft_->revision() != reply.revision &&
        !ASPEN_MUTANT("node-draft-of-two-revisions")) {
      request.revision = draft_->revision();
      continue;
    }
    reply.revision = draft_->revision();
    co_return reply;
  }
}

rt::Task<Result<kv::RangeReply>> SharedDraft::range(rt::Cx& cx, Router& router, kv::RangeRequest request) {
  for (;;) {
    kv::RangeRequest asked;
    {
      std::lock_guard lock(*lock_);
      ASPEN_CO_CHECK(open());
      ASPEN_CO_TRY(asked, draft_->ask(request));
    }
    ASPEN_CO_TRY(kv::RangeReply reply, co_await router.range(cx, asked));
    std::lock_guard lock(*lock_);
    if (asked.revision == 0) draft_->began(reply.revision);
    if (asked.revision == 0 && draft_->revision() != reply.revision) continue;
    ASPEN_CO_TRY(reply, draft_->merge(asked, std::move(reply)));
    reply.revision = draft_->revision();
    co_return reply;
  }
}

rt::Task<Result<kv::ChangeSet>> SharedDraft::diff(rt::Cx& cx, Router& router) {
  if (!branch_)
    co_return fail(Code::INVALID_ARGUMENT, "only a branch has a difference, a transaction has none");
  kv::Draft asked;  // the branch may change while the store is read
  uint64_t revision = 0;
  {
    const std::lock_guard lock(*lock_);
    ASPEN_CO_CHECK(open());
    asked = *draft_;
    revision = draft_->revision();
  }
  ReplacedRecords replaced(router, asked.written(), revision);
  ASPEN_CO_TRY(kv::Draft::Records stored, co_await replaced.read(cx));
  const std::lock_guard lock(*lock_);
  co_return kv::ChangeSet{revision, asked.diff(std::move(stored))};
}

rt::Task<Result<SharedDraft::Committed>> SharedDraft::commit(rt::Cx& cx, Router& router) {
  kv::Command command;
  {
    std::lock_guard lock(*lock_);
    ASPEN_CO_CHECK(open());
    if (parent_) co_return commit_into_parent();
    // What has only read has read one state, and that is all it promises.
    if (draft_->changes_nothing()) {
      const Committed committed{true, draft_->revision()};
      if (!ASPEN_MUTANT("node-draft-kept-after-reading")) end();
      co_return committed;
    }
    command.transaction = draft_->transaction();
  }
  std::vector<kv::Compare> unexplained;
  if (branch_ && command.transaction.otherwise.empty()) unexplained = command.transaction.compares;
  ASPEN_CO_TRY(kv::WriteReply reply, co_await router.write(cx, std::move(command)));
  if (!reply.succeeded) co_await find_conflicts(cx, router, std::move(unexplained), reply);
  std::lock_guard lock(*lock_);
  Committed committed{reply.succeeded, reply.revision};
  if (branch_) committed.conflicts = draft_->conflicts(reply);
  if (reply.succeeded) end();
  co_return committed;
}

Result<SharedDraft::Committed> SharedDraft::commit_into_parent() {
  ASPEN_TRY(std::vector<kv::Draft::Conflict> conflicts, draft_->commit_into_parent());
  if (conflicts.empty()) end();
  return Committed{over_, draft_->revision(), std::move(conflicts)};
}

}  // namespace aspen::node
