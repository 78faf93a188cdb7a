// Turns the records of event logs into an Instance's inputs.
//
// An input carries its record's offset, and the table of senders remembers the last one. So the position is
// logged, replayed and saved together with the state. Only an instance that serves reads on from there.
//
// A log can lose its end and use those offsets again. The last record's time shows that, and finds the new
// ones.
#include "core/base/loss.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/row_access.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::daemon {
namespace {

static_assert(eventlog::kRecordBytesMax <= kEventBytesMax);

using LogRecords = std::vector<eventlog::Record>;

// A log takes longer than this to lose its majority and to serve again.
constexpr DurationNs kLogUnbrokenTime = kSecond;
constexpr DurationNs kIdleLogCheckPeriod = 10 * kSecond;

// Errors: COMPACTED, NOT_FOUND.
rt::Task<Result<bool>> log_has(rt::Cx& cx, eventlog::EventLogs& logs, std::string name, Mark record) {
  const eventlog::ReadOptions read{
      .offset = record.sequence - 1, .count_max = 1, .log_id = record.origin.session};
  ASPEN_CO_TRY(const LogRecords found, co_await logs.read(cx, std::move(name), read));
  co_return !found.empty() && std::cmp_equal(found[0].time, record.epoch);
}

// None if the log has lost `last`, which it still had at `taken_at`.
rt::Task<Result<std::optional<LogRecords>>> read_after(rt::Cx& cx, eventlog::EventLogs& logs,
                                                       std::string name, eventlog::ReadOptions read,
                                                       std::optional<Mark> last, TimeNs taken_at) {
  std::optional<LogRecords> records;
  const auto fetch = [&](rt::Cx& task) -> rt::Task<Result<>> {
    Result<LogRecords> found = co_await logs.read(task, name, read);
    if (!found && found.error().code == Code::COMPACTED) {
      read.from = eventlog::From::first;
      found = co_await logs.read(task, name, read);
    }
    ASPEN_CO_TRY(records, std::move(found));
    co_return Result<>();
  };
  const auto await_loss = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (DurationNs pause = kLogUnbrokenTime;; pause = kIdleLogCheckPeriod) {
      ASPEN_CO_CHECK(co_await task.sleep(pause));
      const Result<bool> has = co_await log_has(task, logs, name, *last);
      if (has && !*has) co_return Result<>();
    }
  };
  auto reading = last ? first_of(cx, fetch, await_loss) : fetch(cx);
  ASPEN_CO_CHECK(co_await std::move(reading));
  if (records && last && (taken_at == kNever || cx.now() - taken_at >= kLogUnbrokenTime)) {
    const Result<bool> has = co_await log_has(cx, logs, name, *last);
    if (!has && has.error().code != Code::COMPACTED) co_return std::unexpected(has.error());
    if (has && !*has) records.reset();
  }
  co_return records;
}

}  // namespace

bool Instance::is_unread(const Input& input) const {
  if (!input.origin.is_log()) return false;
  const Mark* last = core_.inbox.senders().find_log(input.origin.subscription);
  return last == nullptr || std::tie(last->epoch, last->sequence) < std::tie(input.floor, input.sequence);
}

rt::Task<Result<bool>> Instance::will_read(rt::Cx& cx, const Input& input) {
  if (!is_unread(input)) co_return false;
  const Mark record{.origin = input.origin, .sequence = input.sequence, .epoch = input.floor};
  const Result<bool> has = co_await log_has(cx, services_.logs, input.channel, record);
  if (!has && (has.error().code == Code::COMPACTED || has.error().code == Code::NOT_FOUND)) co_return false;
  co_return has;
}

std::optional<size_t> Instance::find_followed(const std::string& pattern) const {
  const std::vector<std::string>& all = from_.record.subscriptions;
  for (size_t index = all.size(); index-- > 0;) {
    if (FollowedLog::parse(all[index]) && subscription_name(all[index]) == subscription_name(pattern))
      return index;
  }
  return {};
}

// False if the log was deleted and made again.
bool Instance::follows(const std::string& pattern) const {
  const std::optional<FollowedLog> wanted = FollowedLog::parse(pattern);
  const std::optional<size_t> index = find_followed(pattern);
  if (!wanted || !index) return false;
  const Mark* last = core_.inbox.senders().find_log(*index + 1);
  const uint64_t id =
      last != nullptr ? last->origin.session : FollowedLog::parse(from_.record.subscriptions[*index])->id;
  return id == 0 || wanted->id == 0 || id == wanted->id;
}

rt::Task<Result<>> Instance::check_can_follow(rt::Cx& cx, std::string pattern) {
  if (const Result<> able = authorize_subscriptions(services_.node.identity.membership, {pattern}); !able)
    co_return fail(able.error().code, "the host of {} was refused: {}", label(name_), able.error().message);
  std::vector<std::string> tags = from_.record.policy.placement.tags;
  std::erase_if(tags, [](const std::string& tag) { return tag == kCheckedTag || tag == kFollowsTag; });
  if (tags.size() >= kRequiredTagsMax)
    co_return fail(Code::LIMIT_EXCEEDED, "a daemon that follows a log can require at most {} tags",
                   kRequiredTagsMax - 1);
  co_return co_await services_.check_keeps_work(cx, name_);
}

rt::Task<Result<>> Instance::follow_log(rt::Cx& cx, size_t index) {
  const std::string pattern = from_.record.subscriptions.at(index);
  for (TimeNs taken_at = kNever; find_followed(pattern) == index;) {
    ASPEN_CO_CHECK(co_await until(cx, [&] {
      return serving() && !closing_ && core_.gate() == Processor::kOpen && !is_revoked(pattern);
    }));
    ASPEN_CO_TRY(const uint32_t allowance, co_await await_allowance(cx));
    const Result<> taken = co_await take_records(cx, index, allowance, taken_at);
    ASPEN_CO_CHECK(cx.checkpoint());
    log_problems_.erase(index);
    if (!taken) {
      log_problems_[index] = fmt::format("{} gets no records of the {}: {}{}", label(name_),
                                         subscription_name(pattern), taken.error().message,
                                         taken.error().code == Code::NOT_FOUND
                                             ? "; call `follow` again to take a new log of that name"
                                             : "");
    }
    report();
    if (!taken) ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
  }
  log_problems_.erase(index);
  report();
  co_return Result<>();
}

rt::Task<Result<>> Instance::take_records(rt::Cx& cx, size_t index, uint32_t count_max, TimeNs& taken_at) {
  ASPEN_CO_CHECK(co_await quarantine_.load_kept(cx));
  const std::string pattern = from_.record.subscriptions.at(index);
  const FollowedLog followed = *FollowedLog::parse(pattern);
  // After a failure it does not wait, so that the problem ends without a new record.
  eventlog::ReadOptions read{.offset = followed.start,
                             .follow = !log_problems_.contains(index),
                             .count_max = count_max,
                             .log_id = followed.id};
  std::optional<Mark> last;
  const Mark* mark = core_.inbox.senders().find_log(index + 1);
  if (mark != nullptr && (taken_at != kNever || !ASPEN_MUTANT("daemon-forgets-log-position"))) {
    last = *mark;
    read.offset = last->sequence;
    read.log_id = last->origin.session;
  }
  uint64_t next = read.offset;
  ASPEN_CO_TRY(auto records, co_await read_after(cx, services_.logs, followed.name, read, last, taken_at));
  if (!records) {
    report_loss(
        "the log {:?} has lost record {}, and perhaps earlier ones, which {} had taken; the daemon goes "
        "on with the records appended since, whose offsets it has seen before",
        followed.name, next - 1, label(name_));
    read.from = eventlog::From::time;
    read.time = static_cast<WallNs>(last->epoch + 1);
    ASPEN_CO_TRY(records, co_await services_.logs.read(cx, followed.name, read));
    if (!records->empty()) next = std::min(next, records->front().offset);
  }
  if (!serving() || closing_ || is_revoked(pattern)) co_return Result<>();
  if (const auto author = from_.authorities.find(pattern); author != from_.authorities.end()) {
    for (const Principal& principal : author->second.principals)
      ASPEN_CO_CHECK(authorize_subscriptions(principal.ticket(), {pattern}));
  }
  for (eventlog::Record& record : *records) {
    if (record.offset < next) continue;
    const uint64_t missed = record.offset - std::exchange(next, record.offset + 1);
    if (missed > 0)
      report_loss("{} missed {} records that the log {:?} no longer has; keep them for longer", label(name_),
                  missed, followed.name);
    Input input{.origin = Origin::of_log(record.log_id, index + 1),
                .sequence = next,
                .floor = static_cast<uint64_t>(record.time),
                .channel = followed.name,
                .missed = missed,
                .data = std::move(record.data),
                .headers = {{kOffsetHeader, std::to_string(record.offset)}}};
    quarantine_.skip_if_kept(input);
    core_.inbox.offer_own(std::move(input));
  }
  if (!records->empty()) taken_at = cx.now();
  commit_inputs();
  co_return Result<>();
}

}  // namespace aspen::daemon
