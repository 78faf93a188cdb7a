#include "core/modules/jobs/large_results.h"

#include "core/base/mutant.h"
#include "core/module/module_set.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/stores/visit.h"

namespace aspen::jobs {
namespace {

constexpr uint32_t kResultsPerRound = 1000;
constexpr DurationNs kStoreSearchTime = 10 * kSecond;

}  // namespace

rt::Task<Result<>> LargeResults::add_oldest(rt::Cx& cx, Jobs& jobs, Oldest& oldest) {
  const Bytes newest = coord::sortable(static_cast<uint64_t>(cx.env().wall_now() - kKeptMin));
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<KindInfo> kinds, co_await jobs.kinds(cx, after));
    if (kinds.empty()) co_return Result<>();
    after = kinds.back().name;
    for (const KindInfo& kind : kinds) {
      if (kind.succeeded == 0) continue;
      const Bytes table = board::row_key(kind.name, board::Table::blob);
      const std::string pin = result_pin(jobs.context(), kind.name);
      const Bytes start = cuts_.contains(pin) ? cuts_[pin].key + '\0' : table;
      ASPEN_CO_TRY(const kv::RangeReply rows,
                   co_await jobs.context().store->range(cx, {start, table + newest, kResultsPerRound}));
      for (const kv::KeyRecord& one : rows.entries) {
        ASPEN_CO_TRY(const auto row, codec::decode<board::KeptRow>(one.record.value, "job row"));
        oldest.emplace(row.since, Candidate{pin, one.key, row});
        if (oldest.size() > kResultsPerRound) oldest.erase(std::prev(oldest.end()));
      }
    }
  }
}

rt::Task<Result<LargeResults::Oldest>> LargeResults::find_oldest(rt::Cx& cx) {
  Oldest oldest;
  ASPEN_CO_CHECK(co_await add_oldest(cx, jobs_, oldest));
  ASPEN_CO_TRY(const std::vector<stores::StoreInfo> named, co_await stores_.list(cx));
  std::vector<std::string> names;
  std::ranges::transform(named, std::back_inserter(names), &stores::StoreInfo::name);
  const stores::Visit search = [&](rt::Cx& task, const std::string&, const node::StoreClient& client) {
    return add_oldest(task, client.modules->get<Jobs>(), oldest);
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
  ASPEN_CO_CHECK(co_await blobs_.unpin(cx, result.row.blob, result.pin));
  co_return info->size;
}

rt::Task<Result<>> LargeResults::relieve(rt::Cx& cx, blob::Collected excess) {
  std::erase_if(cuts_, [&](const auto& one) { return one.second.until <= cx.env().wall_now(); });
  ASPEN_CO_TRY(const auto oldest, co_await find_oldest(cx));
  blob::Collected freed;
  for (const auto& [since, result] : oldest) {
    if (freed.blobs >= excess.blobs && freed.bytes >= excess.bytes) break;
    ASPEN_CO_TRY(const uint64_t bytes, co_await unpin(cx, result));
    freed = {freed.blobs + (bytes > 0 ? 1 : 0), freed.bytes + bytes};
    cuts_[result.pin] = {{cx.env().wall_now() - since, since + result.row.retention}, result.key};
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
