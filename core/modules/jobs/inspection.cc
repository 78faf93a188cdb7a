// The operator's part of Jobs: lists, logs and metrics.
#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/module/mirror.h"
#include "core/module/object_name.h"
#include "core/module/series.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/limits.h"

namespace aspen::jobs {
namespace {

using board::Status;

Info describe_job(const std::string& kind, const board::JobRow& job) {
  return {.id = board::JobRef{kind, job.id}.to_string(),
          .kind = kind,
          .state = board::kStatusNames[static_cast<size_t>(job.status)],
          .priority = int64_t{job.policy.rank} - board::kPriorityMax,
          .tags = {job.policy.tags.begin(), job.policy.tags.end()},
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

Result<board::State> state_in(const kv::KeyRecord& row) {
  ASPEN_TRY(const coord::Header header, codec::decode<coord::Header>(row.record.value, "object"));
  return board::State::decode(header.state);
}

// The first page that has jobs in `state`; empty at the end.
rt::Task<Result<std::vector<Info>>> list_kind(rt::Cx& cx, module::SystemStore& store, board::JobRef after,
                                              std::string state) {
  const Bytes prefix = board::row_key(after.kind, board::Table::job);
  kv::RangeRequest rest{prefix + coord::sortable(after.id) + '\0', prefix_end(prefix), kPageRows};
  std::vector<Info> jobs;
  for (bool more = true; more && jobs.empty();) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store.range(cx, rest));
    for (const kv::KeyRecord& row : page.entries) {
      ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(row.record.value, "job"));
      if (state.empty() || state == board::kStatusNames[static_cast<size_t>(job.status)])
        jobs.push_back(describe_job(after.kind, job));
    }
    more = page.more;
    rest.start = page.continuation;
    rest.limit = 10 * kPageRows;  // few match
  }
  co_return jobs;
}

}  // namespace

rt::Task<Result<std::vector<kv::KeyRecord>>> Jobs::page(rt::Cx& cx, Bytes area, Bytes start) {
  const crypto::Membership& own = context_.identity.membership;
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes, module::listed_prefixes(own, crypto::Permission::job));
  for (const Bytes& prefix : prefixes) {
    kv::RangeRequest rest{area + std::max(prefix, start), prefix_end(area + prefix), kPageRows};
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
  if (job.payload_bytes == 0) co_return info;
  ASPEN_CO_TRY(kv::GetReply payload, co_await context_.store->get(cx, {key(board::Table::payload)}));
  if (!payload.record) co_return std::unexpected(board::no_such_job(reference));
  info.payload = std::move(payload.record->value);
  co_return info;
}

rt::Task<Result<std::vector<Info>>> Jobs::list(rt::Cx& cx, std::string kind, std::string state,
                                               std::string after) {
  if (!state.empty() && std::ranges::find(board::kStatusNames, state) == std::end(board::kStatusNames)) {
    co_return aspen::fail(
        Code::INVALID_ARGUMENT,
        "{} is not a job state; use blocked, delayed, ready, running, succeeded, failed or cancelled",
        quoted(state, board::kLabelBytesMax));
  }
  board::JobRef cursor{kind};
  if (!kind.empty()) ASPEN_CO_CHECK(check_kind(kind));
  if (!after.empty()) {
    ASPEN_CO_TRY(cursor, check_id(after));
  }
  if (!kind.empty() && cursor.kind != kind)
    co_return aspen::fail(Code::INVALID_ARGUMENT, "`after` is {}, which is not of kind {}", after, kind);
  for (;;) {
    if (!cursor.kind.empty()) {
      ASPEN_CO_TRY(std::vector<Info> jobs, co_await list_kind(cx, *context_.store, cursor, state));
      if (!jobs.empty() || !kind.empty()) co_return jobs;
    }
    ASPEN_CO_TRY(const std::vector<KindInfo> next, co_await kinds(cx, cursor.kind));
    if (next.empty()) co_return std::vector<Info>();
    cursor = {next.front().name};
  }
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
    ASPEN_CO_TRY(const board::State state, state_in(row));
    all.push_back({row.key.substr(boards_prefix().size()), state.count(Status::blocked),
                   state.count(Status::delayed), state.count(Status::ready), state.count(Status::running),
                   state.count(Status::succeeded), state.count(Status::failed),
                   state.count(Status::cancelled), state.workers, state.schedules});
  }
  co_return all;
}

rt::Task<Result<>> Jobs::sample(rt::Cx& cx) {
  const kv::RangeRequest first{boards_prefix(), prefix_end(boards_prefix()), module::kSeriesMax};
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kSecond)));
    const Result<kv::RangeReply> rows = co_await context_.store->range_local(cx, first);
    if (!rows) continue;
    sampled_.clear();
    for (const kv::KeyRecord& row : rows->entries) {
      const Result<board::State> state = state_in(row);
      const std::string kind = row.key.substr(first.start.size());
      for (size_t status = 0; state && status < board::kStatusCount; ++status) {
        const bool ended = status >= static_cast<size_t>(Status::succeeded);
        sampled_[module::series(fmt::format("{}{}", board::kStatusNames[status], ended ? "_total" : ""),
                                "kind", kind)] = (ended ? state->totals : state->counts)[status];
      }
      if (state) sampled_[module::series("kind_workers", "kind", kind)] = state->workers;
    }
    std::ignore =
        co_await module::await_change(cx, *context_.store, {first.start, first.end}, rows->revision);
  }
}

}  // namespace aspen::jobs
