#include "core/modules/jobs/large_results.h"

#include "core/base/mutant.h"
#include "core/module/module_set.h"
#include "core/module/tasks.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/stores/visit.h"

namespace aspen::jobs {
namespace {

constexpr uint32_t kResultsPerRound = 1000;
constexpr size_t kPassedKindsMax = 100'000;
constexpr DurationNs kStoreSearchTime = 10 * kSecond;

// Whether a job that has not ended may still read the result.
rt::Task<Result<bool>> is_needed(rt::Cx& cx, module::SystemStore& store, Bytes readers) {
  for (kv::RangeRequest rest{readers, prefix_end(readers), kResultsPerRound}; rest.start < rest.end;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store.range(cx, rest));
    for (const kv::KeyRecord& one : page.entries) {
      ASPEN_CO_TRY(const auto name, codec::decode<board::JobRef>(one.record.value, "job row"));
      ASPEN_CO_TRY(
          const kv::GetReply got,
          co_await store.get(cx, {board::row_key(name.kind, board::Table::job, coord::sortable(name.id))}));
      if (!got.record) continue;
      ASPEN_CO_TRY(const auto reader, codec::decode<board::JobRow>(got.record->value, "job row"));
      if (!reader.ended()) co_return true;
    }
    rest.start = page.more ? page.continuation : rest.end;
  }
  co_return false;
}

}  // namespace

rt::Task<Result<>> LargeResults::add_oldest(rt::Cx& cx, std::string store, Jobs& jobs, Oldest& oldest) {
  const Bytes newest = coord::sortable(static_cast<uint64_t>(cx.env().wall_now() - kKeptMin));
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<KindInfo> kinds, co_await jobs.kinds(cx, after));
    if (kinds.empty()) co_return Result<>();
    after = kinds.back().name;
    for (const KindInfo& kind : kinds) {
      if (kind.succeeded == 0) continue;
      const Bytes table = board::row_key(kind.name, board::Table::blob);
      const std::string pin = result_pin(jobs.context(), kind.name);
      const Bytes start = passed_.contains(pin) ? passed_[pin] + '\0' : table;
      ASPEN_CO_TRY(const kv::RangeReply rows,
                   co_await jobs.context().store->range(cx, {start, table + newest, kResultsPerRound}));
      for (const kv::KeyRecord& one : rows.entries) {
        ASPEN_CO_TRY(const auto row, codec::decode<board::KeptRow>(one.record.value, "job row"));
        const Bytes readers = board::row_key(kind.name, board::Table::needed,
                                             one.key.substr(one.key.size() - sizeof(uint64_t)));
        oldest.emplace(row.since, Candidate{store, pin, one.key, readers, row});
        if (oldest.size() > kResultsPerRound) oldest.erase(std::prev(oldest.end()));
      }
    }
  }
}

rt::Task<Result<LargeResults::Oldest>> LargeResults::find_oldest(rt::Cx& cx) {
  Oldest oldest;
  ASPEN_CO_CHECK(co_await add_oldest(cx, "", jobs_, oldest));
  ASPEN_CO_TRY(const std::vector<stores::StoreInfo> named, co_await stores_.list(cx));
  std::vector<std::string> names;
  std::ranges::transform(named, std::back_inserter(names), &stores::StoreInfo::name);
  const stores::Visit search = [&](rt::Cx& task, const std::string& name, const node::StoreClient& client) {
    return add_oldest(task, name, client.modules->get<Jobs>(), oldest);
  };
  co_await stores::visit_stores(cx, stores_, names, kStoreSearchTime, search);
  co_return oldest;
}

// Equal results share a pin, which each extends. It goes with the last of them.
rt::Task<Result<uint64_t>> LargeResults::unpin(rt::Cx& cx, const Candidate& result) {
  const Result<blob::Info> info = co_await blobs_.stat(cx, result.row.blob);
  if (!info && info.error().code != Code::NOT_FOUND) co_return std::unexpected(info.error());
  if (!info || !std::ranges::count(info->holders, context_.identity.id())) co_return 0;
  const size_t pin = std::ranges::find(info->pins, result.pin) - info->pins.begin();
  // Without any pin, another member has just done this.
  if (pin == info->pins.size()) co_return info->pins.empty() ? info->size : 0;
  const WallNs expires = std::stoll(info->pin_expiries[pin]) * kMillisecond;
  if (expires == 0 || expires > result.row.since + result.row.retention + kBlobMargin + (kKeptMin / 3))
    co_return 0;
  bool needed = true;
  const auto ask = [&](rt::Cx& task, Jobs& jobs) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(needed, co_await is_needed(task, *jobs.context().store, result.readers));
    co_return Result<>();
  };
  const stores::Visit ask_named = [&](rt::Cx& task, const std::string&, const node::StoreClient& client) {
    return ask(task, client.modules->get<Jobs>());
  };
  ASPEN_CO_CHECK(co_await module::within(cx, kStoreSearchTime, [&](rt::Cx& task) {
    return result.store.empty() ? ask(task, jobs_)
                                : stores::visit_store(task, stores_, result.store, ask_named);
  }));
  if (needed) co_return 0;
  ASPEN_CO_CHECK(co_await blobs_.unpin(cx, result.row.blob, result.pin));
  co_return info->size;
}

rt::Task<Result<>> LargeResults::relieve(rt::Cx& cx, blob::Collected excess) {
  std::erase_if(cuts_, [&](const auto& one) { return one.second.until <= cx.env().wall_now(); });
  ASPEN_CO_TRY(const auto oldest, co_await find_oldest(cx));
  if (oldest.empty() || passed_.size() > kPassedKindsMax)
    passed_.clear();  // some were spared, and may be free by now
  blob::Collected freed;
  for (const auto& [since, result] : oldest) {
    if (freed.blobs >= excess.blobs && freed.bytes >= excess.bytes) break;
    ASPEN_CO_TRY(const uint64_t bytes, co_await unpin(cx, result));
    freed = {freed.blobs + (bytes > 0 ? 1 : 0), freed.bytes + bytes};
    passed_[result.pin] = result.key;
    if (bytes > 0) cuts_[result.pin] = {cx.env().wall_now() - since, since + result.row.retention};
  }
  co_return Result<>();
}

rt::Task<Result<>> LargeResults::run(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_TRY(const blob::Shortage excess, co_await blobs_.await_shortage(cx));
    if (!ASPEN_MUTANT("job-results-fill-the-blobs"))
      std::ignore = co_await relieve(cx, {excess.blobs, excess.bytes});
  }
}

rt::Task<Result<>> LargeResults::start(rt::Cx& /*cx*/) {
  running_ = context_.background.spawn("large results", [this](rt::Cx& task) { return run(task); });
  co_return Result<>();
}

rt::Task<Result<>> LargeResults::stop(rt::Cx& cx) {
  if (!running_) co_return Result<>();
  running_->cancel({rt::CancelKind::shutdown, "the node is closing"});
  std::ignore = co_await running_->wait(cx);
  co_return Result<>();
}

module::Counters LargeResults::status() const {
  module::Counters counters;
  for (const auto& [kind, cut] : cuts_) {
    if (cut.until > context_.executor.env().wall_now())
      counters[module::series("kept_ns", "kind", kind)] = cut.kept;
  }
  return counters;
}

}  // namespace aspen::jobs
