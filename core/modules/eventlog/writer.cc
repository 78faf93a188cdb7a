#include "core/modules/eventlog/writer.h"

#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::eventlog {
namespace {

constexpr size_t kPendingOverheadBytes = 256;
constexpr DurationNs kLingerMax = 2 * kMillisecond;
constexpr unsigned kLingersSkipped = 4;  // after one that nobody came to

size_t cost_of(const Item& item) {
  const auto* append = std::get_if<Append>(&item);
  return kPendingOverheadBytes + (append != nullptr ? append->records.size() : 0);
}

// An append without options, which can share an item with others.
template <typename I>
auto* plain(I& item) {
  auto* append = std::get_if<Append>(&item);
  return append != nullptr && !append->expected_offset && append->producer.empty() ? append : nullptr;
}

// The leader can compare a duplicate before it stores anything only if the original is in an earlier write.
bool must_follow(const Item& item, const Write& write) {
  const auto* append = std::get_if<Append>(&item);
  if (append == nullptr || !append->on_change || *append->on_change == ChangedResend::skip) return false;
  return std::ranges::any_of(write.items, [&](const Item& other) {
    const auto* earlier = std::get_if<Append>(&other);
    return earlier != nullptr && append->sequence < earlier->sequence + earlier->count &&
           append->producer == earlier->producer;
  });
}

}  // namespace

// Gives its place in line up when the caller has gone.
class Writer::Place {
 public:
  explicit Place(PendingPtr pending) : pending(std::move(pending)) {}
  Place(Place&&) noexcept = default;
  ~Place() {
    if (pending != nullptr) pending->abandoned = true;
  }
  PendingPtr pending;
};

module::Ordered<Appended> Writer::submit(Item item, uint64_t log_id) {
  if (bytes_ + cost_of(item) > kPendingBytesMax) {
    return module::ready<Appended>(fail(Code::OVERLOADED,
                                        "{} MiB of appends to {} are unacknowledged; wait for them",
                                        bytes_ >> 20, title(name_)));
  }
  bytes_ += cost_of(item);
  queue_.push_back(std::make_shared<Pending>(std::move(item), log_id));
  if (queue_.size() == awaited_) filled_.notify_all();
  if (!std::exchange(running_, true)) {
    region_.spawn("log writer", [self = shared_from_this()](rt::Cx& cx) { return self->run(cx); });
  }
  return [self = shared_from_this(), place = Place(queue_.back())](rt::Cx& cx) {
    return self->wait(cx, place.pending);
  };
}

rt::Task<Result<Appended>> Writer::wait(rt::Cx& cx, PendingPtr pending) {
  Result<Result<Appended>> done = co_await pending->done.recv(cx);
  if (done) co_return *std::move(done);
  pending->abandoned = true;
  Error error = explain(done.error(), search_);
  error.applied = pending->maybe_applied ? Applied::MAYBE : Applied::NO;
  co_return std::unexpected(std::move(error));
}

Request Writer::take_batch() {
  Write write{session_, ++sequence_, seen_id_, seen_index_};
  guard_ = 0;
  const size_t items_max = lab_limit("eventlog-write-items", kWriteItemsMax, 1);
  for (size_t bytes = 0; !queue_.empty(); queue_.pop_front()) {
    Pending& pending = *queue_.front();
    if (pending.abandoned) {
      bytes_ -= cost_of(pending.item);
      continue;
    }
    ASPEN_ASSERT(!pending.maybe_applied);  // a new sequence number would apply it again
    const Append* append = plain(pending.item);
    bytes += append != nullptr ? append->records.size() : cost_of(pending.item);
    if (!batch_.empty() && (bytes > kWriteBytes || write.items.size() == items_max)) break;
    if (must_follow(pending.item, write)) break;
    // A full disk refuses every batch that has an append, but a trim has to get through.
    if (search_.overloaded_since && !batch_.empty() &&
        std::holds_alternative<Append>(pending.item) !=
            std::holds_alternative<Append>(batch_.front()->item)) {
      break;
    }
    if (pending.log_id != 0) {
      if (guard_ != 0 && guard_ != pending.log_id) break;
      guard_ = pending.log_id;
    }
    Append* shared = append != nullptr && !write.items.empty() ? plain(write.items.back()) : nullptr;
    if (shared != nullptr && shared->count + append->count <= kBatchRecordsMax) {
      pending.before = shared->count;
      shared->count += append->count;
      shared->records.append(append->records);
    } else {
      pending.before = 0;
      write.items.push_back(pending.item);
    }
    pending.place = write.items.size() - 1;
    batch_.push_back(queue_.front());
  }
  if (guard_ != 0) return GuardedWrite{guard_, std::move(write)};
  return write;
}

rt::Task<Result<>> Writer::linger(rt::Cx& cx, size_t count, DurationNs longest) {
  if (lingers_to_skip_ > 0) {
    --lingers_to_skip_;
    co_return Result<>();
  }
  const size_t before = queue_.size();
  rt::Timer timer(cx.executor(), [this] { filled_.notify_all(); });
  timer.arm(cx.now() + std::min(longest, kLingerMax));
  awaited_ = count;
  const Result<> woken = co_await filled_.wait(cx);
  awaited_ = 0;
  if (2 * (queue_.size() - before) <= count - before) lingers_to_skip_ = kLingersSkipped;
  co_return woken;
}

void Writer::see(uint64_t id, uint64_t index) {
  seen_id_ = id;
  seen_index_ = index;
  greet_at_ = region_.executor().now() + (crowded_ ? kGreetCrowdedAfter : kGreetAfter);
}

rt::Task<bool> Writer::greet(rt::Cx& cx) {
  const Request request = Greet();
  const Result<std::optional<Reply>> reply = co_await router_.attempt(cx, name_, request, search_);
  search_.maybe_applied = false;
  if (!reply) co_return true;  // the write creates a missing log, or meets the same error
  const Greeting* greeting = *reply ? std::get_if<Greeting>(&**reply) : nullptr;
  if (greeting == nullptr) co_return false;
  crowded_ = greeting->crowded;
  if (greeting->id != 0) see(greeting->id, greeting->index);
  co_return true;
}

rt::Task<Result<>> Writer::run(rt::Cx& cx) {
  Request request;
  Result<> running;
  while ((!queue_.empty() || !batch_.empty()) && (running = co_await router_.choose(cx, name_, search_))) {
    if (batch_.empty() && cx.now() >= greet_at_ && !ASPEN_MUTANT("eventlog-writer-never-greets")) {
      for (; !queue_.empty() && queue_.front()->abandoned; queue_.pop_front())
        bytes_ -= cost_of(queue_.front()->item);
      if (queue_.empty()) break;
      if (!co_await greet(cx)) continue;
    }
    if (batch_.empty()) request = take_batch();
    if (batch_.empty()) break;
    for (const PendingPtr& pending : batch_) pending->maybe_applied = true;
    const TimeNs sent = cx.now();
    Result<std::optional<Reply>> reply = co_await router_.attempt(cx, name_, request, search_);
    bool concluded = false;
    if (!reply || *reply)
      concluded = conclude(reply ? expect<Written>(**std::move(reply)) : std::unexpected(reply.error()));
    if (!concluded && search_.maybe_applied && !std::ranges::all_of(batch_, &Pending::abandoned)) continue;
    if (!concluded) {
      // Either it was not applied, or nobody waits. What has been abandoned drops out of the next batch.
      for (const PendingPtr& pending : batch_) pending->maybe_applied = search_.maybe_applied;
      queue_.insert(queue_.begin(), batch_.begin(), batch_.end());
      search_.maybe_applied = false;
    }
    const size_t answered = concluded ? batch_.size() : 0;
    batch_.clear();
    if (concluded) search_ = {};
    if (answered > 1 && !(running = co_await linger(cx, queue_.size() + answered, cx.now() - sent))) break;
  }
  queue_.insert(queue_.begin(), batch_.begin(), batch_.end());
  batch_.clear();
  for (const PendingPtr& pending : std::exchange(queue_, {})) {
    const Applied applied = pending->maybe_applied ? Applied::MAYBE : Applied::NO;
    finish(*pending, std::unexpected(Error(Code::SHUTDOWN, applied, "the node is closing")));
  }
  search_ = {};
  ASPEN_TEST_ASSERT(bytes_ == 0);
  running_ = false;
  co_return running;
}

bool Writer::conclude(const Result<Written>& written) {
  if (written) {
    crowded_ |= written->outcomes.empty();
    see(written->id, written->index);
    if (written->outcomes.empty() && !search_.maybe_applied) return false;
  }
  if (!written && written.error().code == Code::NOT_FOUND && guard_ != 0 && !search_.maybe_applied) {
    drop_guarded();
    return true;
  }
  for (const PendingPtr& pending : batch_) {
    if (!written) {
      finish(*pending, std::unexpected(written.error()));
    } else if (pending->log_id != 0 && pending->log_id != written->id) {
      auto failure = deleted_log(name_, pending->log_id);
      failure.error().applied = Applied::MAYBE;
      failure.error().revision = written->id;
      finish(*pending, std::move(failure));
    } else if (pending->place < written->outcomes.size()) {
      const Result<> accepted = heed(*pending, *written);
      finish(*pending, accepted ? judge(*pending, written->outcomes[pending->place])
                                : std::unexpected(accepted.error()));
    } else {
      finish(
          *pending,
          std::unexpected(Error(
              Code::SESSION_EXPIRED, Applied::MAYBE,
              fmt::format("more than {} nodes wrote to {} while this write had no reply, so its outcome is "
                          "unknown; a producer id makes an append safe to repeat",
                          kSessionsMax, title(name_)))));
    }
  }
  return true;
}

void Writer::drop_guarded() {
  auto place = queue_.begin();
  for (const PendingPtr& pending : std::exchange(batch_, {})) {
    pending->maybe_applied = false;
    if (pending->log_id == 0) {
      place = queue_.insert(place, pending) + 1;
    } else {
      finish(*pending, deleted_log(name_, guard_));
    }
  }
}

void Writer::finish(Pending& pending, Result<Appended> result) {
  ASPEN_ASSERT(bytes_ >= cost_of(pending.item));
  bytes_ -= cost_of(pending.item);
  if (result) appended_ += result->records;
  pending.done.set(std::move(result));
}

// A correct replay raises the same doubt with each append, so once for each producer is enough.
bool Writer::is_new_doubt(Remark remark, const Append& append) {
  if (doubts_reported_.size() >= kProducersMax) doubts_reported_.clear();
  const bool may_be_new = remark == Remark::forgotten && append.sequence == 1;  // these share one report
  return doubts_reported_.emplace(remark, may_be_new ? std::string() : append.producer).second;
}

Result<> Writer::heed(const Pending& pending, const Written& written) {
  const auto* append = std::get_if<Append>(&pending.item);
  if (append == nullptr || !append->on_change || !written.remarks || pending.place >= written.remarks->size())
    return {};
  const Remark remark = (*written.remarks)[pending.place];
  const bool skips = *append->on_change == ChangedResend::skip;
  const bool is_doubt = remark == Remark::forgotten || (remark == Remark::uncompared && skips);
  if (remark == Remark::none || (is_doubt && !is_new_doubt(remark, *append))) return {};
  const Outcome& outcome = written.outcomes[pending.place];
  const std::string records =
      fmt::format("the records of producer {:?} from sequence {}", append->producer, append->sequence);
  const Applied applied = outcome.records > 0 ? Applied::MAYBE : Applied::NO;
  constexpr const char* kRemedy = "number new records from last_sequence + 1, or use a new producer name";
  if (remark == Remark::forgotten) {
    report_loss(
        "{} remembers only {} producers, so it cannot tell whether {} are duplicates; use fewer names",
        title(name_), producers_max(), records);
  } else if (is_doubt) {
    report_loss("{} skipped {} as duplicates, and could not compare them with the originals; {}",
                title(name_), records, kRemedy);
  } else if (skips) {
    report_loss("{} dropped {} of {} as duplicates, although they differ from the originals; {}",
                title(name_), outcome.duplicates, records, kRemedy);
  } else if (remark == Remark::uncompared) {
    // A bus has to tell this from a difference.
    const Code failure = *append->on_change == ChangedResend::refuse ? Code::ALREADY_EXISTS : Code::COMPACTED;
    return std::unexpected(Error(
        failure, applied,
        fmt::format("{} cannot find the originals of {}; {}, or set changed_resend to skip for a resend",
                    title(name_), records, kRemedy)));
  } else {
    return std::unexpected(
        Error(Code::ALREADY_EXISTS, applied,
              fmt::format("{} has other data for {}; {}", title(name_), records, kRemedy)));
  }
  return {};
}

Result<Appended> Writer::judge(const Pending& pending, const Outcome& outcome) const {
  const auto* append = std::get_if<Append>(&pending.item);
  switch (outcome.verdict) {
    case Outcome::Verdict::done:
      if (plain(pending.item) == nullptr) return Appended(outcome);
      return Appended{outcome.offset + pending.before, append->count, 0,
                      outcome.offset + pending.before + append->count};
    case Outcome::Verdict::wrong_offset: {
      auto failure = fail(
          code::FENCED, "{} ends at offset {}, not at the expected {}; read the newer records and try again",
          title(name_), outcome.end, append != nullptr ? append->expected_offset.value_or(0) : 0);
      failure.error().revision = outcome.end;
      return failure;
    }
    case Outcome::Verdict::beyond_end:
      return fail(Code::INVALID_ARGUMENT, "a cursor cannot be beyond the end of {}, which is offset {}",
                  title(name_), outcome.end);
    case Outcome::Verdict::too_many_cursors:
      return fail(Code::LIMIT_EXCEEDED, "{} has {} cursors, its limit; delete those that are not used",
                  title(name_), kCursorsMax);
    case Outcome::Verdict::other_durability:
      return fail(Code::INVALID_ARGUMENT,
                  "{} has another durability, which cannot be changed; delete the log or use another name",
                  title(name_));
    case Outcome::Verdict::malformed:
      break;
  }
  return fail(Code::PROTOCOL, "{} refused a malformed append", title(name_));
}

}  // namespace aspen::eventlog
