#include "core/modules/jobs/revoked_work.h"

#include "core/base/mutant.h"
#include "core/modules/jobs/board/rights.h"
#include "core/modules/jobs/hooks.h"
#include "core/modules/jobs/job_scan.h"

namespace aspen::jobs {
namespace {

rt::Task<Result<>> cancel_revoked_of(rt::Cx& cx, Jobs& jobs, const module::Authors& authors,
                                     std::string kind) {
  module::SystemStore& store = *jobs.context().store;
  std::vector<Bytes> revoked;
  const auto collect = [&](Bytes id, BytesView value) -> Result<> {
    ASPEN_TRY(const auto row, codec::decode<board::RightsRow>(value, "job row"));
    if (authors.is_revoked(row.submitter)) revoked.push_back(std::move(id));
    return {};
  };
  ASPEN_CO_CHECK(co_await scan_rows(cx, store, board::row_key(kind, board::Table::rights), collect));
  for (const Bytes& id : revoked) {
    ASPEN_CO_TRY(const kv::GetReply got,
                 co_await store.get(cx, {board::row_key(kind, board::Table::job, id)}));
    if (!got.record) continue;
    ASPEN_CO_TRY(const auto job, codec::decode<board::JobRow>(got.record->value, "job row"));
    if (job.ended() || board::asks_for_rights(job.policy)) continue;
    ASPEN_CO_CHECK(co_await jobs.stop_job(cx, board::JobRef{kind, job.id}.to_string(),
                                          std::string(board::kRevokedCause)));
  }
  co_return Result<>();
}

rt::Task<Result<>> cancel_all_revoked(rt::Cx& cx, Jobs& jobs, const module::Authors& authors) {
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<KindInfo> kinds, co_await jobs.kinds(cx, after));
    if (kinds.empty()) co_return Result<>();
    after = kinds.back().name;
    for (const KindInfo& kind : kinds) {
      if (kind.blocked + kind.delayed + kind.ready + kind.running > 0)
        ASPEN_CO_CHECK(co_await cancel_revoked_of(cx, jobs, authors, kind.name));
    }
  }
}

}  // namespace

rt::Task<Result<>> cancel_revoked_work(rt::Cx& cx, Jobs& jobs, const module::Authors& authors) {
  for (size_t handled = 0; !ASPEN_MUTANT("job-heir-outlives-revocation");) {
    const size_t count = authors.revocation_count();
    if (count != handled) {
      if (co_await cancel_all_revoked(cx, jobs, authors)) handled = count;
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kHookPeriod)));
  }
  co_return Result<>();
}

}  // namespace aspen::jobs
