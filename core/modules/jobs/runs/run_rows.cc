#include "core/modules/jobs/runs/run_rows.h"

#include "core/modules/jobs/job_scan.h"

namespace aspen::jobs {
namespace {

constexpr size_t kNumberBytes = sizeof(uint64_t);

Bytes flow_key(const board::JobRef& job, BytesView rest) {
  return board::row_key(job.kind, board::Table::flow, rest);
}

// `key` begins after the job's id.
Result<> add_row(StoredRun& stored, BytesView key, BytesView row) {
  if (key.empty()) {
    ASPEN_TRY(stored.flow, codec::decode<board::FlowRow>(row, "workflow"));
    return {};
  }
  const BytesView rest = key.substr(1);
  const auto is = [&key](const Bytes& prefix) { return key[0] == prefix.back(); };
  if (is(board::run_key(0))) {
    ASPEN_TRY(stored.run, codec::decode<board::RunRow>(row, "run"));
  } else if (is(board::log_prefix(0))) {
    ASPEN_TRY(stored.log.emplace_back(), codec::decode<board::EntriesRow>(row, "run's log"));
  } else if (is(board::child_prefix(0))) {
    stored.children.emplace(rest);
  } else if (is(board::value_prefix(0))) {
    ASPEN_TRY(board::StepRow value, codec::decode<board::StepRow>(row, "published value"));
    stored.values[std::string(rest)] = std::move(value.value);
  } else if (is(board::queue_prefix(0)) && rest.size() == kNumberBytes) {
    stored.requests.insert(coord::from_sortable(rest));
  } else if ((is(board::queue_prefix(0)) || is(board::mail_prefix(0))) && rest.size() > kNumberBytes) {
    const bool is_queued = is(board::queue_prefix(0));
    const size_t name_size = rest.size() - kNumberBytes - 1;
    Letter letter{std::string(is_queued ? rest.substr(kNumberBytes) : rest.substr(0, name_size)),
                  coord::from_sortable(is_queued ? rest : rest.substr(name_size + 1))};
    ASPEN_TRY(letter.mail, codec::decode<board::Mail>(row, "mail"));
    stored.letters.push_back(std::move(letter));
  }
  return {};
}

rt::Task<Result<>> add_rows(rt::Cx& cx, module::SystemStore& store, board::JobRef job, Bytes prefix,
                            Bytes from, StoredRun& stored) {
  const Bytes part = prefix.substr(kNumberBytes);
  const auto add = [&](Bytes key, BytesView row) { return add_row(stored, part + key, row); };
  ASPEN_CO_CHECK(co_await scan_rows(cx, store, flow_key(job, prefix), add, std::move(from)));
  for (Letter& letter : stored.letters) letter.is_request = stored.requests.contains(letter.number);
  co_return Result<>();
}

}  // namespace

rt::Task<Result<StoredRun>> read_run(rt::Cx& cx, module::SystemStore& store, board::JobRef job) {
  StoredRun stored;
  ASPEN_CO_CHECK(co_await add_rows(cx, store, job, coord::sortable(job.id), {}, stored));
  co_return stored;
}

rt::Task<Result<std::vector<Letter>>> read_mail(rt::Cx& cx, module::SystemStore& store, board::JobRef job,
                                                uint64_t seen, uint64_t last) {
  StoredRun stored;
  ASPEN_CO_CHECK(
      co_await add_rows(cx, store, job, board::queue_prefix(job.id), coord::sortable(seen + 1), stored));
  // Mail from before the run's first write is sorted by mailbox.
  if (stored.letters.empty() ? last > seen : stored.letters.front().number != seen + 1)
    ASPEN_CO_CHECK(co_await add_rows(cx, store, job, board::mail_prefix(job.id), {}, stored));
  std::erase_if(stored.letters, [seen](const Letter& letter) { return letter.number <= seen; });
  std::ranges::sort(stored.letters, {}, &Letter::number);
  co_return std::move(stored.letters);
}

}  // namespace aspen::jobs
