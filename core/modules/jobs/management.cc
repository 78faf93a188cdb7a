// The operator's changes to jobs: retry, terminate, pause, resume and purge.
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/entry.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::jobs {

rt::Task<Result<>> Jobs::retry(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::job, job.kind));
  ASPEN_CO_CHECK(co_await run(cx, job.kind, board::Retry{job.id}));
  co_return Result<>();
}

rt::Task<Result<Cancelled>> Jobs::terminate(rt::Cx& cx, std::string id, std::string reason) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  board::Terminate request{job.id, std::string(board::cut_text(reason, board::kLabelBytesMax))};
  ASPEN_CO_TRY(const board::Outcome outcome, co_await run(cx, job.kind, std::move(request)));
  co_return Cancelled{outcome.changed};
}

rt::Task<Result<Stopping>> Jobs::stop_job(rt::Cx& cx, std::string id, std::string cause) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  board::Stop request{job.id, std::string(board::cut_text(cause, board::kCauseBytesMax))};
  ASPEN_CO_TRY(const board::Outcome outcome, co_await run(cx, job.kind, std::move(request)));
  co_return Stopping{outcome.first_id == job.id, outcome.changed};
}

rt::Task<Result<Changed>> Jobs::pause(rt::Cx& cx, std::string kind) {
  ASPEN_CO_TRY(const board::Outcome outcome, co_await run(cx, std::move(kind), board::Pause{true}));
  co_return Changed{outcome.changed};
}

rt::Task<Result<Changed>> Jobs::resume(rt::Cx& cx, std::string kind) {
  ASPEN_CO_TRY(const board::Outcome outcome, co_await run(cx, std::move(kind), board::Pause{false}));
  co_return Changed{outcome.changed};
}

// Jobs with equal results share a pin, and one may succeed meanwhile. The scan restores the pin of a job that
// succeeded before it, and the worker that of a later one (Worker::pin_again).
rt::Task<Result<>> Jobs::unpin_results(rt::Cx& cx, std::string kind, std::set<std::string> digests,
                                       std::span<const uint64_t> purged) {
  for (const std::string& digest : digests) {
    for (const std::string& pin : result_pins(context_, kind)) {
      const Result<blob::Info> unpinned = co_await blobs_.unpin(cx, digest, pin);
      if (!unpinned && unpinned.error().code != Code::NOT_FOUND) co_return std::unexpected(unpinned.error());
    }
  }
  std::map<std::string, DurationNs> needed;
  ASPEN_CO_CHECK(co_await scan_jobs(cx, *context_.store, {kind}, [&](const board::JobRow& job) {
    if (digests.contains(job.blob) && !std::ranges::binary_search(purged, job.id))
      needed[job.blob] = std::max(needed[job.blob], job.policy.retention + kBlobMargin);
    return true;
  }));
  for (const auto& [digest, ttl] : needed)
    ASPEN_CO_CHECK(co_await blobs_.pin(cx, digest, result_pin(context_, kind), ttl));
  co_return Result<>();
}

// The blobs go first, so that repeating an interrupted purge still finds them.
rt::Task<Result<Count>> Jobs::purge(rt::Cx& cx, std::string kind, PurgeOptions options) {
  std::optional<board::Status> wanted;
  if (!options.state.empty()) {
    ASPEN_CO_TRY(wanted, parse_status(options.state));
  }
  if (wanted && *wanted < board::Status::succeeded) {
    co_return aspen::fail(
        Code::INVALID_ARGUMENT,
        "{} jobs cannot be purged, only succeeded, failed and cancelled ones; cancel them first",
        options.state);
  }
  // An older cluster refuses this before any pin is removed.
  ASPEN_CO_CHECK(co_await run(cx, kind, board::Purge{}));

  std::vector<uint64_t> ids;
  WallNs finished_by = 0;
  std::set<std::string> freed, kept;
  ASPEN_CO_CHECK(co_await scan_jobs(cx, *context_.store, {kind}, [&](const board::JobRow& job) {
    const bool chosen = job.ended() && job.timer == 0 && wanted.value_or(job.status) == job.status &&
                        (options.before_ms == 0 || job.finished / kMillisecond < options.before_ms);
    if (!job.blob.empty()) (chosen ? freed : kept).insert(job.blob);
    if (chosen) ids.push_back(job.id);
    if (chosen) finished_by = std::max(finished_by, job.finished);
    return true;
  }));
  std::erase_if(freed, [&kept](const std::string& digest) { return kept.contains(digest); });
  // Without the permission, the pins end with the jobs' retention.
  if (!freed.empty() && blob::authorize_unpin(context_.identity.membership, kind))
    ASPEN_CO_CHECK(co_await unpin_results(cx, kind, std::move(freed), ids));

  Count deleted;
  for (std::span<const uint64_t> rest = ids; !rest.empty();) {
    const auto part = rest.first(std::min(rest.size(), board::kBatchJobsMax));
    board::Purge request{{part.begin(), part.end()}, finished_by};
    ASPEN_CO_TRY(const board::Outcome outcome, co_await run(cx, kind, std::move(request)));
    deleted.jobs += outcome.first_id;
    if (!outcome.changed) rest = rest.subspan(part.size());
  }
  // The state of a job that was deleted early is unknown, so a purge by state spares its deduplication id.
  const WallNs before = options.before_ms == 0
                            ? INT64_MAX
                            : std::min<WallNs>(options.before_ms, INT64_MAX / kMillisecond) * kMillisecond;
  for (board::Outcome outcome{.changed = !wanted}; outcome.changed;) {
    ASPEN_CO_TRY(outcome, co_await run(cx, kind, board::Purge{{}, std::max<WallNs>(before, 1) - 1}));
  }
  co_return deleted;
}

}  // namespace aspen::jobs
