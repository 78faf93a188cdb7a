#include "core/kv/draft.h"

#include <algorithm>
#include <set>

#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/kv/limits.h"

namespace aspen::kv {
namespace {

bool within(BytesView start, BytesView end, BytesView prefix) {
  Bytes prefix_ends = prefix_end(prefix);
  return start >= prefix && (prefix_ends.empty() || (!end.empty() && end <= prefix_ends));
}

// Of the range that is compared.
Bytes end_of(const Compare& compare) {
  return compare.end.value_or(key_end(compare.key));
}

}  // namespace

Result<Draft> Draft::branch(std::shared_ptr<Draft> parent, Bytes prefix) {
  ASPEN_ASSERT(parent->branch_);
  if (!prefix.starts_with(parent->prefix_)) {
    return fail(Code::INVALID_ARGUMENT, "a branch of a branch has a prefix that begins with that one's");
  }
  if (parent->depth_ + 1 >= limits::kBranchDepthMax) {
    return fail(Code::LIMIT_EXCEEDED, "branches are {} deep; at most {}", parent->depth_ + 2,
                limits::kBranchDepthMax);
  }
  Draft draft(std::move(prefix));
  draft.depth_ = parent->depth_ + 1;
  draft.parent_stamp_ = parent->stamp_;
  draft.parent_ = std::move(parent);
  return draft;
}

void Draft::began(uint64_t revision) {
  if (parent_) return parent_->began(revision);
  if (revision_ == 0) revision_ = revision;
}

Result<> Draft::check_key(BytesView key) const {
  ASPEN_CHECK(validate_key(key));
  if (key.starts_with(prefix_)) return {};
  return fail(Code::INVALID_ARGUMENT, "the key is not in the branch: it does not begin with its prefix");
}

// What the transaction would be with so much more.
Result<> Draft::check_size(size_t more_ops, size_t more_bytes, size_t more_key_bytes) const {
  const size_t writes = writes_.size() + erased_.size();
  size_t count = more_ops + writes + steps_.size() + reads_.size();
  size_t bytes = more_bytes + write_bytes_ + reads_.bytes() + erased_.bytes();
  if (branch_) {  // which compares what it writes too
    count += more_ops + writes;
    bytes += more_key_bytes + write_key_bytes_ + erased_.bytes() + writes;
  }
  if (const size_t most = branch_ ? limits::kBranchOpsMax : limits::kTransactionOpsMax; count > most) {
    return fail(Code::LIMIT_EXCEEDED,
                "the transaction has read and changed too much: {} compares and operations; at most {}",
                count, most);
  }
  if (bytes > limits::kTransactionBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the transaction has {} bytes; at most {}", bytes,
                limits::kTransactionBytesMax);
  }
  return {};
}

Result<> Draft::read(Bytes start, Bytes end) {
  ASPEN_CHECK(check_size(1, start.size() + end.size()));
  reads_.add(std::move(start), std::move(end));
  return {};
}

// What a key is by the changes of this draft and of those it is a branch of.
std::optional<Draft::Found> Draft::own(BytesView key) const {
  if (auto write = writes_.find(key); write != writes_.end()) {
    Found found{.here = true};
    if (write->second.value)
      found.record = Record{.value = *write->second.value, .lease = write->second.lease};
    return found;
  }
  if (erased_.contains(key)) return Found{.here = true};
  return parent_ ? parent_->own(key) : std::nullopt;
}

Result<Draft::Found> Draft::get(BytesView key) {
  ASPEN_CHECK(check_key(key));
  bool mine = writes_.contains(key) || erased_.contains(key);
  if (!mine) ASPEN_CHECK(read(Bytes(key), key_end(key)));
  return own(key).value_or(Found{});
}

Result<RangeRequest> Draft::ask(RangeRequest request) const {
  ASPEN_CHECK(validate_bound(request.start));
  ASPEN_CHECK(validate_bound(request.end));
  request.start = std::max(request.start, prefix_);
  Bytes ends = prefix_end(prefix_);
  if (request.end.empty() || (!ends.empty() && ends < request.end)) request.end = std::move(ends);
  request.revision = revision();
  return request;
}

Result<RangeReply> Draft::merge(const RangeRequest& request, RangeReply reply) {
  merge_own(request, reply);
  Bytes start = request.start;
  Bytes end = request.end;
  if (reply.more) (request.reverse ? start : end) = reply.continuation;
  if (!ASPEN_MUTANT("kv-draft-range-not-read")) ASPEN_CHECK(read(std::move(start), std::move(end)));
  return reply;
}

void Draft::merge_own(const RangeRequest& request, RangeReply& reply) const {
  if (parent_) parent_->merge_own(request, reply);
  // What the reply covers.
  Bytes start = request.start;
  Bytes end = request.end;
  if (reply.more) (request.reverse ? start : end) = reply.continuation;
  std::map<Bytes, Record> entries;
  for (KeyRecord& entry : reply.entries) {
    if (!erased_.contains(entry.key)) entries.emplace(std::move(entry.key), std::move(entry.record));
  }
  for (auto write = writes_.lower_bound(start); write != writes_.end() && before_end(write->first, end);
       ++write) {
    if (!write->second.value) {
      entries.erase(write->first);
      continue;
    }
    Bytes value = request.keys_only ? Bytes() : *write->second.value;
    entries.insert_or_assign(write->first, Record{.value = std::move(value), .lease = write->second.lease});
  }
  reply.entries.clear();
  for (auto& [key, record] : entries) reply.entries.push_back({key, std::move(record)});
  if (request.reverse) std::ranges::reverse(reply.entries);
  size_t limit = request.limit == 0 ? limits::kRangeEntriesMax
                                    : std::min<size_t>(request.limit, limits::kRangeEntriesMax);
  if (reply.entries.size() <= limit) return;
  reply.entries.resize(limit);
  reply.more = true;
  reply.continuation = request.reverse ? reply.entries.back().key : key_end(reply.entries.back().key);
}

Result<> Draft::put(BytesView key, BytesView value, LeaseId lease) {
  if (value.size() > limits::kValueBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "value is {} bytes; at most {}", value.size(), limits::kValueBytesMax);
  }
  return write(key, Bytes(value), lease);
}

Result<> Draft::erase(BytesView key) {
  return write(key, std::nullopt, 0);
}

Result<> Draft::write(BytesView key, std::optional<Bytes> value, LeaseId lease) {
  ASPEN_CHECK(check_key(key));
  auto known = writes_.find(key);
  if (known == writes_.end() && writes_.size() == limits::kRevisionKeysMax) {
    return fail(Code::LIMIT_EXCEEDED, "a branch changes at most {} keys; commit it and make another",
                limits::kRevisionKeysMax);
  }
  size_t before = known == writes_.end() ? 0 : known->second.value.value_or(Bytes()).size();
  size_t bytes = value.value_or(Bytes()).size();
  size_t key_bytes = known == writes_.end() ? key.size() : 0;
  if (key_bytes + bytes > before) {
    ASPEN_CHECK(check_size(known == writes_.end(), key_bytes + bytes - before, key_bytes));
  }
  write_bytes_ += key_bytes + bytes - before;
  write_key_bytes_ += key_bytes;
  writes_.insert_or_assign(Bytes(key), Write{std::move(value), lease, ++stamp_});
  return {};
}

Result<> Draft::erase_range(BytesView start, BytesView end) {
  ASPEN_CHECK(validate_bound(start));
  ASPEN_CHECK(validate_bound(end));
  if (!end.empty() && start >= end) {
    return fail(Code::INVALID_ARGUMENT, "the range ends before it starts");
  }
  if (!within(start, end, prefix_)) {
    return fail(Code::INVALID_ARGUMENT,
                "the range is not in the branch: its keys do not all begin with its prefix");
  }
  ASPEN_CHECK(check_size(1, start.size() + end.size(), start.size() + end.size()));
  for (auto write = writes_.lower_bound(start); write != writes_.end() && before_end(write->first, end);) {
    write_bytes_ -= write->first.size() + write->second.value.value_or(Bytes()).size();
    write_key_bytes_ -= write->first.size();
    write = writes_.erase(write);
  }
  erased_.add(Bytes(start), Bytes(end), ++stamp_);
  return {};
}

Result<> Draft::add_step(Op step) {
  if (steps_.size() == limits::kTransactionOpsMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "the transaction has too many fences, queue operations and pins; at most {}",
                limits::kTransactionOpsMax);
  }
  const size_t bytes = step.key.size() + step.value.size();
  ASPEN_CHECK(check_size(1, bytes));
  write_bytes_ += bytes;
  steps_.push_back(std::move(step));
  return {};
}

std::vector<Compare> Draft::compares() const {
  KeyRanges checked = reads_;
  if (branch_ && !ASPEN_MUTANT("kv-branch-writes-unchecked")) {
    for (const auto& [key, write] : writes_) checked.add(key, key_end(key));
    for (const auto& [start, rest] : erased_.by_start()) checked.add(start, rest.end);
  }
  std::vector<Compare> compares;
  compares.reserve(checked.size());
  for (const auto& [start, rest] : checked.by_start()) {
    Compare& compare = compares.emplace_back(Compare{.target = Compare::Target::unchanged_since,
                                                     .relation = Compare::Relation::equal,
                                                     .key = start,
                                                     .number = revision()});
    if (rest.end != key_end(start)) compare.end = rest.end;
  }
  return compares;
}

Transaction Draft::transaction() const {
  ASPEN_ASSERT(!parent_);
  ASPEN_ASSERT(revision_ != 0 || (reads_.size() == 0 && !branch_));
  Transaction transaction;
  transaction.compares = compares();
  transaction.then.reserve(erased_.size() + writes_.size());
  for (const auto& [start, rest] : erased_.by_start()) {
    transaction.then.push_back({.kind = Op::Kind::erase_range, .range = {.start = start, .end = rest.end}});
  }
  for (const auto& [key, write] : writes_) {
    if (write.value) {
      transaction.then.push_back({.kind = Op::Kind::put,
                                  .key = key,
                                  .value = *write.value,
                                  .lease = ASPEN_MUTANT("kv-draft-forgets-leases") ? 0 : write.lease});
    } else {
      transaction.then.push_back({.kind = Op::Kind::erase, .key = key});
    }
  }
  transaction.then.insert(transaction.then.end(), steps_.begin(), steps_.end());
  if (!branch_ || is_large_commit(transaction)) return transaction;
  // Else: what has changed of what was compared?
  std::ranges::transform(transaction.compares, std::back_inserter(transaction.otherwise), changes_of);
  if (!validate(transaction)) transaction.otherwise.clear();
  return transaction;
}

Op Draft::changes_of(const Compare& compare) {
  return {.kind = Op::Kind::changes,
          .range = {.start = compare.key, .end = end_of(compare), .revision = compare.number}};
}

KeyRanges Draft::written() const {
  KeyRanges ranges = erased_;
  for (const auto& [key, write] : writes_) ranges.add(key, key_end(key));
  return ranges;
}

std::vector<Event> Draft::diff(Records stored) const {
  std::set<BytesView> keys;
  for (const auto& [key, record] : stored) keys.insert(key);
  for (const Draft* draft = this; draft != nullptr; draft = draft->parent_.get()) {
    for (const auto& [key, write] : draft->writes_) keys.insert(key);
  }
  std::vector<Event> events;
  for (const BytesView key : keys) {
    if (!writes_.contains(key) && !erased_.contains(key)) continue;
    std::optional<Record> before;
    if (const auto found = stored.find(key); found != stored.end()) before = std::move(found->second);
    if (parent_ && !ASPEN_MUTANT("kv-branch-diff-skips-its-parent")) {
      if (std::optional<Found> above = parent_->own(key)) before = std::move(above->record);
    }
    std::optional<Record> after = own(key).value_or(Found()).record;
    if (before && after ? before->value == after->value && before->lease == after->lease : !before && !after)
      continue;
    const Event::Kind kind = after ? Event::Kind::put : Event::Kind::erase;
    events.push_back({kind, Bytes(key), std::move(after), std::move(before)});
  }
  return events;
}

std::vector<Draft::Conflict> Draft::conflicts(const WriteReply& reply) const {
  std::vector<Conflict> conflicts;
  if (reply.succeeded || !branch_) return conflicts;
  for (const OpResult& result : reply.results) {
    for (const KeyRecord& entry : result.range.entries) conflicts.push_back({entry.key, key_end(entry.key)});
  }
  const std::vector<Compare> checked = compares();
  if (conflicts.empty() && reply.failed_compare < checked.size()) {
    const Compare& compare = checked[reply.failed_compare];
    conflicts.push_back({compare.key, end_of(compare)});
  }
  return conflicts;
}

// What this draft itself has changed in the range after that stamp.
std::vector<Draft::Conflict> Draft::changed_since(uint64_t stamp, BytesView start, BytesView end) const {
  std::vector<Conflict> changed;
  if (ASPEN_MUTANT("kv-branch-overwrites-its-parent")) return changed;
  KeyRanges erased;
  for (const auto& [from, rest] : erased_.by_start()) {
    if (rest.stamp <= stamp) continue;
    const bool ends_first = !rest.end.empty() && before_end(rest.end, end);
    erased.add(Bytes(std::max(BytesView(from), start)), ends_first ? rest.end : Bytes(end));
  }
  for (const auto& [from, rest] : erased.by_start()) changed.push_back({from, rest.end});
  for (auto write = writes_.lower_bound(start); write != writes_.end() && before_end(write->first, end);
       ++write) {
    if (write->second.stamp > stamp && !erased.contains(write->first)) {
      changed.push_back({write->first, key_end(write->first)});
    }
  }
  std::ranges::sort(changed, {}, &Conflict::start);
  return changed;
}

Result<std::vector<Draft::Conflict>> Draft::commit_into_parent() {
  ASPEN_ASSERT(parent_);
  std::vector<Conflict> conflicts;
  for (const Compare& compare : compares()) {
    std::ranges::move(parent_->changed_since(parent_stamp_, compare.key, end_of(compare)),
                      std::back_inserter(conflicts));
  }
  if (!conflicts.empty()) return conflicts;
  // What the two come to together is known at the end. Refused on the way, it leaves nothing behind.
  Draft merged = *parent_;
  for (const auto& [start, rest] : reads_.by_start()) merged.reads_.add(start, rest.end);
  for (const auto& [start, rest] : erased_.by_start()) ASPEN_CHECK(merged.erase_range(start, rest.end));
  for (const auto& [key, write] : writes_) ASPEN_CHECK(merged.write(key, write.value, write.lease));
  for (const Op& step : steps_) ASPEN_CHECK(merged.add_step(step));
  ASPEN_CHECK(merged.check_size(0, 0));
  *parent_ = std::move(merged);
  return conflicts;
}

}  // namespace aspen::kv
