// An item is a job. Its handler stores a blob, and its result is that blob's digest.
#include "core/lab/operations/part.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/engine_worker.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kJobKind = "render";
constexpr size_t kRenderedBytes = 64;

rt::Task<Result<>> submit_job(rt::Cx& cx, Visit at, Item item) {
  const jobs::SubmitOptions options{
      .attempts_max = UINT32_MAX, .backoff = 1, .retention = coord::board::kDurationMax};
  ASPEN_CO_CHECK(
      co_await module_at<jobs::Jobs>(at).submit(kJobKind, {std::to_string(item)}, false, options)(cx));
  co_return Result<>();
}

rt::Task<Result<jobs::Value>> render(rt::Cx& cx, Visit at, Bytes payload) {
  const blob::PutOptions options{.replicas = blob_replicas_of(*at.world), .pin = "job/" + payload};
  const Result<blob::Info> put =
      co_await module_at<blob::Blobs>(at).put(cx, blob_content(options.pin, kRenderedBytes), options);
  if (put) co_return jobs::Value{put->digest};
  std::ignore = co_await cx.sleep(kSecond);  // the job's own back-off is by wall clocks, which jump
  co_return std::unexpected(put.error());
}

rt::Task<Result<>> run_jobs(rt::Cx& cx, Visit at) {
  return jobs::run_worker(
      cx, module_at<jobs::Jobs>(at), kJobKind, {.concurrency = 2, .lease = 3 * kSecond},
      [at](rt::Cx& task, jobs::Assignment job) { return render(task, at, job.request.payload); });
}

rt::Task<Result<Items>> audit_jobs(rt::Cx& cx, Visit at) {
  auto& board = module_at<jobs::Jobs>(at);
  Items items;
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<jobs::Info> page, co_await board.list(cx, kJobKind, "", after));
    if (page.empty()) co_return items;
    after = page.back().id;
    for (const jobs::Info& listed : page) {
      ASPEN_CO_TRY(const jobs::Value result, co_await board.result(cx, listed.id));
      ASPEN_CO_TRY(const jobs::Info job, co_await board.info(cx, listed.id));
      ASPEN_CO_TRY(const Bytes rendered, co_await module_at<blob::Blobs>(at).get(cx, result.data, 0, 0));
      if (rendered != blob_content("job/" + job.payload, kRenderedBytes))
        co_return fail(Code::INTERNAL, "job {} has the result of another", job.id);
      items.push_back(std::stoull(job.payload));
    }
  }
}

}  // namespace

const Part kJobsPart{.name = "jobs", .serve = run_jobs, .add = submit_job, .audit = audit_jobs};

}  // namespace aspen::lab::operations
