// The operator's part of Jobs: lists and logs.
#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/module/object_name.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/limits.h"

namespace aspen::jobs {
namespace {

using board::Status;

Info describe_job(const std::string& kind, const board::JobRow& job) {
  std::vector<std::string> tags(job.policy.tags.begin(), job.policy.tags.end());
  std::erase(tags, board::kRightsTag);
  return {.id = board::JobRef{kind, job.id}.to_string(),
          .kind = kind,
          .state = board::kStatusNames[static_cast<size_t>(job.status)],
          .priority = int64_t{job.policy.rank} - board::kPriorityMax,
          .tags = std::move(tags),
          .attempt = job.attempt,
          .attempts_max = job.policy.attempts_max,
          .steps = job.steps,
          .percent = job.status == Status::succeeded ? 100 : job.progress.percent,
          .note = job.progress.note,
          .error = job.error,
          .worker = job.node,
          .submitted_ms = job.submitted / kMillisecond,
          .started_ms = job.started / kMillisecond,
          .finished_ms = job.finished / kMillisecond,
          .tick_ms = job.tick / kMillisecond,
          .result_blob = job.blob};
}

Bytes boards_prefix() {
  return coord::header_key(module::kJobKindMark);
}

// Collects the first jobs that match, from one kind after the other.
class Selection {
 public:
  static Result<Selection> make(const std::string& state, ListOptions options) {
    if (!options.order.empty() && options.order != "newest" && options.order != "oldest") {
      return fail(Code::INVALID_ARGUMENT, "{} is not an order; use newest or oldest",
                  quoted(options.order, board::kLabelBytesMax));
    }
    if (options.order.empty()) {
      options.limit = options.limit == 0 ? kPageRows : std::min(options.limit, kPageRows);
    } else if (options.limit == 0) {
      options.limit = kOrderedRowsDefault;
    } else if (options.limit > kOrderedRowsMax) {
      return fail(Code::LIMIT_EXCEEDED, "the limit is {}; at most {} with an order", options.limit,
                  kOrderedRowsMax);
    }
    Selection made;
    made.options_ = std::move(options);
    if (state.empty()) return made;
    ASPEN_TRY(made.status_, parse_status(state));
    return made;
  }

  bool ordered() const { return !options_.order.empty(); }
  // Without an order, a page has the jobs of one kind, so that it costs few reads.
  bool is_page() const { return !ordered() && !jobs_.empty(); }
  std::vector<Info> take() { return std::move(jobs_); }

  // Within a kind, the order of numbers is that of submission.
  rt::Task<Result<>> add_kind(rt::Cx& cx, module::SystemStore& store, board::JobRef after) {
    const size_t earlier = jobs_.size();
    const bool newest = options_.order == "newest";
    const auto comes_first = [newest](int64_t one, int64_t other) {
      return newest ? one > other : one < other;
    };
    ASPEN_CO_CHECK(
        co_await scan_jobs(cx, store, {after.kind, after.id, newest}, [&](const board::JobRow& job) {
          const int64_t time_ms = job.submitted / kMillisecond;
          const bool early = time_ms < options_.since_ms,
                     late = options_.before_ms != 0 && time_ms >= options_.before_ms;
          if (newest ? early : late) return false;
          if (earlier == options_.limit && !comes_first(time_ms, jobs_[earlier - 1].submitted_ms))
            return false;
          if (!early && !late && status_.value_or(job.status) == job.status)
            jobs_.push_back(describe_job(after.kind, job));
          return jobs_.size() - earlier < options_.limit;
        }));
    if (ordered()) {
      const auto first = std::make_move_iterator(jobs_.begin()), last = std::make_move_iterator(jobs_.end());
      const auto middle = first + static_cast<ptrdiff_t>(earlier);
      std::vector<Info> merged;
      std::merge(first, middle, middle, last, std::back_inserter(merged),
                 [&](const Info& one, const Info& other) {
                   return comes_first(one.submitted_ms, other.submitted_ms);
                 });
      jobs_ = std::move(merged);
    }
    if (jobs_.size() > options_.limit) jobs_.resize(options_.limit);
    co_return Result<>();
  }

 private:
  ListOptions options_;
  std::optional<Status> status_;
  std::vector<Info> jobs_;
};

}  // namespace

rt::Task<Result<std::vector<kv::KeyRecord>>> Jobs::page(rt::Cx& cx, Bytes area, Bytes start) {
  const crypto::Membership& own = context_.identity.membership;
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes, module::listed_prefixes(own, crypto::Permission::job));
  for (const Bytes& prefix : prefixes) {
    kv::RangeRequest rest{area + std::max(crypto::lowest_name(prefix), start), prefix_end(area + prefix),
                          kPageRows};
    while (rest.start < rest.end) {
      ASPEN_CO_TRY(kv::RangeReply rows, co_await context_.store->range(cx, rest));
      if (!rows.entries.empty()) co_return std::move(rows.entries);
      rest.start = rows.more ? rows.continuation : rest.end;
    }
  }
  co_return std::vector<kv::KeyRecord>();
}

rt::Task<Result<Info>> Jobs::info(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef reference, check_id(id));
  const auto key = [&](board::Table table) {
    return board::row_key(reference.kind, table, coord::sortable(reference.id));
  };
  ASPEN_CO_TRY(const kv::GetReply got, co_await context_.store->get(cx, {key(board::Table::job)}));
  if (!got.record) co_return std::unexpected(board::no_such_job(reference));
  ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(got.record->value, "job"));
  Info info = describe_job(reference.kind, job);
  info.json = job.json;
  info.has_timer = job.status == Status::delayed && job.not_before - job.started < board::kDurationMax / 2;
  if (job.extra_bytes > 0 && context_.identity.membership.allows(crypto::Permission::job, reference.kind)) {
    ASPEN_CO_TRY(const kv::GetReply row, co_await context_.store->get(cx, {key(board::Table::input)}));
    if (row.record) {
      ASPEN_CO_TRY(board::InputRow input, codec::decode<board::InputRow>(row.record->value, "job input"));
      info.headers = std::move(input.headers);
    }
    ASPEN_CO_TRY(const kv::GetReply given, co_await context_.store->get(cx, {key(board::Table::rights)}));
    if (given.record) {
      ASPEN_CO_TRY(board::RightsRow own, codec::decode<board::RightsRow>(given.record->value, "job rights"));
      info.rights = board::asks_for_rights(job.policy) ? "stated" : "inherited";
      info.allow = std::move(own.rights.allow);
      info.secrets = std::move(own.rights.secrets);
      info.paths = std::move(own.rights.paths);
    }
  }
  if (job.payload_bytes == 0) co_return info;
  ASPEN_CO_TRY(kv::GetReply payload, co_await context_.store->get(cx, {key(board::Table::payload)}));
  if (!payload.record) co_return std::unexpected(board::no_such_job(reference));
  info.payload = std::move(payload.record->value);
  co_return info;
}

rt::Task<Result<std::vector<Info>>> Jobs::find(rt::Cx& cx, std::string kind, std::string state,
                                               std::string after, ListOptions options) {
  ASPEN_CO_TRY(Selection selection, Selection::make(state, std::move(options)));
  board::JobRef cursor{kind};
  if (!kind.empty()) ASPEN_CO_CHECK(check_kind(kind));
  if (!after.empty()) {
    ASPEN_CO_TRY(cursor, check_id(after));
  }
  if (!kind.empty() && cursor.kind != kind)
    co_return aspen::fail(Code::INVALID_ARGUMENT, "`after` is {}, which is not of kind {}", after, kind);
  if (selection.ordered() && !after.empty()) co_return std::vector<Info>();
  if (!cursor.kind.empty()) ASPEN_CO_CHECK(co_await selection.add_kind(cx, *context_.store, cursor));
  while (kind.empty() && !selection.is_page()) {
    ASPEN_CO_TRY(const std::vector<KindInfo> next, co_await kinds(cx, cursor.kind));
    if (next.empty()) break;
    for (auto one = next.begin(); one != next.end() && !selection.is_page(); ++one) {
      cursor = {one->name};
      ASPEN_CO_CHECK(co_await selection.add_kind(cx, *context_.store, cursor));
    }
  }
  co_return selection.take();
}

rt::Task<Result<std::vector<Failure>>> Jobs::failures(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::job, job.kind));
  const Bytes prefix = board::row_key(job.kind, board::Table::failure, coord::sortable(job.id));
  std::vector<Failure> all;
  kv::RangeRequest rest{prefix, prefix_end(prefix)};
  for (bool more = true; more;) {
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await context_.store->range(cx, rest));
    for (const kv::KeyRecord& row : rows.entries) {
      ASPEN_CO_TRY(board::FailureRow one, codec::decode<board::FailureRow>(row.record.value, "failure"));
      all.push_back(
          {one.attempt, one.time / kMillisecond, one.node, std::move(one.error), std::move(one.trace)});
    }
    more = rows.more;
    rest.start = rows.continuation;
  }
  if (all.empty()) ASPEN_CO_CHECK(co_await info(cx, id));
  std::ranges::sort(all, {}, &Failure::attempt);
  co_return all;
}

rt::Task<Result<std::vector<LogLine>>> Jobs::logs(rt::Cx& cx, std::string id, uint64_t after) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  // To `admin`, the range would look empty.
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::job, job.kind));
  const Bytes prefix = board::row_key(job.kind, board::Table::log, coord::sortable(job.id));
  kv::RangeRequest rest{prefix + coord::sortable(after) + '\0', prefix_end(prefix)};
  std::vector<LogLine> lines;
  for (bool more = true; more && lines.empty();) {
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await context_.store->range(cx, rest));
    for (const kv::KeyRecord& row : rows.entries) {
      ASPEN_CO_TRY(board::LogRow line, codec::decode<board::LogRow>(row.record.value, "log line"));
      lines.push_back({coord::from_sortable(row.key.substr(prefix.size())), line.time / kMillisecond,
                       line.attempt, std::move(line.text)});
    }
    more = rows.more;
    rest.start = rows.continuation;
  }
  if (lines.empty() && after == 0) ASPEN_CO_CHECK(co_await info(cx, id));
  co_return lines;
}

rt::Task<Result<std::vector<KindInfo>>> Jobs::kinds(rt::Cx& cx, std::string after) {
  ASPEN_CO_TRY(const auto rows, co_await page(cx, boards_prefix(), after + '\0'));
  std::vector<KindInfo> all;
  for (const kv::KeyRecord& row : rows) {
    ASPEN_CO_TRY(const coord::Header header, codec::decode<coord::Header>(row.record.value, "object"));
    ASPEN_CO_TRY(const board::State state, board::State::decode(header.state));
    all.push_back({row.key.substr(boards_prefix().size()), state.count(Status::blocked),
                   state.count(Status::delayed), state.count(Status::ready), state.count(Status::running),
                   state.count(Status::succeeded), state.count(Status::failed),
                   state.count(Status::cancelled), state.workers, state.schedules, state.paused(),
                   header.waiters > 0 ? state.ready_runs() : 0});
  }
  co_return all;
}

}  // namespace aspen::jobs
