#include "core/modules/inspect/idle_jobs.h"

#include "core/modules/jobs/jobs.h"
#include "core/modules/stores/visit.h"

namespace aspen::inspect {
namespace {

rt::Task<Result<>> count_workers(rt::Cx& cx, jobs::Jobs& jobs, Resource kind, IdleJobs& into) {
  for (std::string after; !into.workers.contains(kind);) {
    ASPEN_CO_TRY(const std::vector<jobs::KindInfo> page, co_await jobs.kinds(cx, after));
    if (page.empty()) co_return fail(Code::NOT_FOUND, "the job kind is gone");
    for (const jobs::KindInfo& one : page) into.workers[{kind.kind, one.name, kind.store}] = one.workers;
    after = page.back().name;
  }
  co_return Result<>();
}

rt::Task<Result<>> read_job(rt::Cx& cx, jobs::Jobs& jobs, Resource job, IdleJobs& into) {
  ASPEN_CO_TRY(const jobs::Info info, co_await jobs.info(cx, job.name));
  if (info.state == "ready") {
    ASPEN_CO_CHECK(co_await count_workers(cx, jobs, workers_for(job), into));
    into.waits[job] = {workers_for(job)};
  } else if (info.state != "running" && !info.has_timer) {
    ASPEN_CO_TRY(const std::vector<jobs::WaitInfo> waits, co_await jobs.waits(cx, job.name));
    // Nobody occupies a signal or a timer, so those count as able to go on.
    for (const jobs::WaitInfo& wait : waits) {
      const std::string kind = wait.kind == "child" ? "job" : wait.kind == "call" ? "actor" : wait.kind;
      into.waits[job].push_back({kind, wait.name.substr(0, wait.name.find(' ')), job.store});
    }
  }
  co_return Result<>();
}

}  // namespace

rt::Task<Result<>> read_idle_jobs(rt::Cx& cx, module::ModuleSet& modules, const Listings& listings,
                                  IdleJobs& into) {
  std::set<Resource> known;
  std::vector<Resource> unread;
  for (const auto& [node, listing] : listings) {
    std::set<uint64_t> occupying;  // only their waits can be in a cycle
    for (const Entry& entry : listing.entries) {
      if (std::optional<Resource> occupied = occupied_by(entry)) {
        known.insert(*std::move(occupied));
        occupying.insert(entry.origin.handler);
      } else if (occupying.contains(entry.origin.handler)) {
        std::ranges::move(wanted_by(entry, node), std::back_inserter(unread));
      }
    }
  }
  for (size_t reads = 0; !unread.empty() && reads < kJobsReadMax && !cx.cancelled();) {
    const Resource job = std::move(unread.back());
    unread.pop_back();
    if (job.kind != "job" || !known.insert(job).second) continue;
    ++reads;
    const auto read_named = [&](rt::Cx& task, const std::string& /*store*/, const node::StoreClient& client) {
      return read_job(task, client.modules->get<jobs::Jobs>(), job, into);
    };
    if (job.store.empty()) {
      std::ignore = co_await read_job(cx, modules.get<jobs::Jobs>(), job, into);
    } else {
      std::ignore = co_await stores::visit_store(cx, modules.get<stores::Stores>(), job.store, read_named);
    }
    if (into.waits.contains(job)) std::ranges::copy(into.waits.at(job), std::back_inserter(unread));
  }
  co_return cx.checkpoint();
}

}  // namespace aspen::inspect
