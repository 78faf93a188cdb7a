// Jobs, workflows and schedules.
#include <cinttypes>

#include "layers/console/request.hpp"

namespace console {
namespace {

constexpr size_t kEventsMax = 1000;  // of a history: the newest
constexpr size_t kKindsAtOnce = 16;

Json job_json(const aspen::JobsInfo& job) {
  return CONSOLE_FIELDS(job, id, kind, state, priority, tags, attempt, attempts_max, steps, percent, note,
                        error, worker, submitted_ms, started_ms, finished_ms, result_blob);
}

Json kind_json(const aspen::JobsKindInfo& kind) {
  return CONSOLE_FIELDS(kind, name, blocked, delayed, ready, running, succeeded, failed, cancelled, workers,
                        schedules, paused);
}

Json job_kinds(const Request& r) {
  return page_by_name(r, "name", [&r](const std::string& after) {
    return json_list(r.wait(r.node.jobs_kinds(after, {r.timeout})), kind_json);
  });
}

// How many jobs of each kind are in the state. Kinds without any are left out.
std::vector<std::pair<std::string, uint64_t>> kinds_in_state(const Request& r, const std::string& state) {
  std::vector<std::pair<std::string, uint64_t>> found;
  const auto page = [&](const std::string& after) { return r.wait(r.node.jobs_kinds(after, {r.timeout})); };
  for (const aspen::JobsKindInfo& kind :
       aspen::Listing<aspen::JobsKindInfo>(&aspen::JobsKindInfo::name, page)) {
    const uint64_t count = kind_json(kind)[state];
    if (count > 0 && (r.text("kind").empty() || r.text("kind") == kind.name))
      found.emplace_back(kind.name, count);
  }
  return found;
}

// The newest of a kind's `count` jobs in a state. The engine has no index by state, and scans until it has
// enough. Behind a backlog, the jobs that have started are the oldest ones, so those are read meanwhile.
// Their number is limited, or a search for scattered jobs would read the kind twice.
class StateScan {
 public:
  StateScan(const Request& r, const std::string& kind, const std::string& state, uint64_t count,
            aspen::JobsFindOptions options)
      : state_(state),
        count_(count),
        limit_(static_cast<uint32_t>(std::min<uint64_t>(options.limit, count))) {
    options.limit = limit_;
    newest_ = r.node.jobs_find(kind, state, "", options);
    if (count > kOldestJobs) return;
    options.limit = kOldestJobs, options.order = "oldest";
    oldest_ = r.node.jobs_find(kind, "", "", options);
  }

  std::vector<aspen::JobsInfo> finish(const Request& r) const {
    while (oldest_ && !r.stop.stop_requested() && !newest_->wait_for(1ms)) {
      if (!oldest_->done()) continue;
      std::vector<aspen::JobsInfo> jobs = oldest_->get();
      const bool whole_kind = jobs.size() < kOldestJobs;
      std::erase_if(jobs, [this](const aspen::JobsInfo& job) { return job.state != state_; });
      if (!whole_kind && jobs.size() < count_) break;
      newest_->cancel();
      std::ranges::reverse(jobs);
      jobs.resize(std::min<size_t>(jobs.size(), limit_));
      return jobs;
    }
    if (oldest_) oldest_->cancel();
    return r.wait(*newest_);
  }

 private:
  static constexpr uint32_t kOldestJobs = 5000;

  std::string state_;
  uint64_t count_;
  uint32_t limit_;
  std::optional<aspen::Op<std::vector<aspen::JobsInfo>>> newest_, oldest_;
};

std::vector<aspen::JobsInfo> newest_jobs(const Request& r, aspen::JobsFindOptions options) {
  const std::string state = r.text("state");
  if (state.empty()) return r.wait(r.node.jobs_find(r.text("kind"), "", "", options));
  const aspen::Strings states{"blocked", "delayed", "ready", "running", "succeeded", "failed", "cancelled"};
  if (std::ranges::count(states, state) == 0)
    bad_request("`state` must be blocked, delayed, ready, running, succeeded, failed or cancelled");
  const uint64_t limit = options.limit;
  const auto kinds = kinds_in_state(r, state);
  if (kinds.empty() && !r.text("kind").empty())  // the counts leave out a kind that the engine would refuse
    r.wait(r.node.jobs_find(r.text("kind"), "", "", {.timeout = r.timeout, .limit = 1}));
  std::vector<aspen::JobsInfo> jobs;
  for (size_t first = 0; first < kinds.size(); first += kKindsAtOnce) {
    std::vector<StateScan> scans;
    for (size_t i = first; i < std::min(first + kKindsAtOnce, kinds.size()); ++i)
      scans.emplace_back(r, kinds[i].first, state, kinds[i].second, options);
    for (const auto& scan : scans) {
      std::vector<aspen::JobsInfo> merged;
      std::ranges::merge(jobs, scan.finish(r), std::back_inserter(merged), std::greater(),
                         &aspen::JobsInfo::submitted_ms, &aspen::JobsInfo::submitted_ms);
      if (merged.size() > limit) merged.resize(limit);
      jobs = std::move(merged);
    }
  }
  return jobs;
}

// The last job of a page. Many jobs may share a millisecond, and they may join or leave the list before the
// next page is read, so the cursor names the job. Jobs of one time are ordered by kind, then by falling
// number.
struct JobCursor {
  int64_t time_ms = 0;
  uint32_t passed = 0;  // jobs of that time up to this one, which the engine returns again
  uint64_t number = 0;
  std::string kind;

  static JobCursor parse(const std::string& text) {
    JobCursor made;
    int end = 0;
    if (std::sscanf(text.c_str(), "%18" SCNd64 "-%5" SCNu32 "-%19" SCNu64 "-%n", &made.time_ms, &made.passed,
                    &made.number, &end) != 3 ||
        end == 0 || made.passed > 99'999) {
      bad_request("`after` must be the `next` of the page before");
    }
    made.kind = text.substr(static_cast<size_t>(end));
    return made;
  }

  std::string text() const {
    return std::to_string(time_ms) + "-" + std::to_string(passed) + "-" + std::to_string(number) + "-" + kind;
  }
};

Json jobs(const Request& r) {
  JobCursor last = r.has("after") ? JobCursor::parse(r.text("after")) : JobCursor();
  const size_t limit = r.limit(), wanted = std::exchange(last.passed, 0) + limit + 1;
  const std::vector<aspen::JobsInfo> found =
      newest_jobs(r, {.timeout = r.timeout,
                      .limit = static_cast<uint32_t>(wanted),
                      .before_ms = r.has("after") ? last.time_ms + 1 : 0,
                      .order = "newest"});
  Json items = Json::array();
  for (const aspen::JobsInfo& job : found) {
    const uint64_t number = std::stoull(job.id.substr(job.id.rfind('/') + 1));
    const bool same_time = job.submitted_ms == last.time_ms;
    if (same_time && (job.kind == last.kind ? number >= last.number : job.kind < last.kind)) {
      ++last.passed;
      continue;
    }
    if (items.size() == limit) return page_json(std::move(items), last.text());
    items.push_back(job_json(job));
    last = {job.submitted_ms, same_time ? last.passed + 1 : 1, number, job.kind};
  }
  return page_json(std::move(items), found.size() == wanted ? Json(last.text()) : Json());
}

Json job(const Request& r) {
  const aspen::JobsInfo info = r.wait(r.node.jobs_get(r.text("id"), {r.timeout}));
  Json made = job_json(info);
  made["headers"] = info.headers;
  made["payload"] = value_json(info.payload, info.json, kDetailBytes);
  if (info.state == "succeeded" && info.result_blob.empty()) {
    const aspen::JobsValue result = r.wait(r.node.jobs_result(info.id, {r.timeout}));
    made["result"] = value_json(result.data, result.json, kDetailBytes);
  }
  return made;
}

Json job_result(const Request& r) {
  const aspen::JobsValue result = r.wait(r.node.jobs_result(r.text("id"), {r.timeout}));
  return value_json(result.data, result.json, kValueBytesMax);
}

Json job_failures(const Request& r) {
  return page_json(json_list(
      r.wait(r.node.jobs_failures(r.text("id"), {r.timeout})),
      [](const auto& failure) { return CONSOLE_FIELDS(failure, attempt, time_ms, worker, error, trace); }));
}

Json job_history(const Request& r) {
  std::vector<aspen::JobsEvent> events = r.wait(r.node.jobs_history(r.text("id"), {r.timeout}));
  const size_t omitted = events.size() - std::min(events.size(), kEventsMax);
  events.erase(events.begin(), events.begin() + static_cast<ptrdiff_t>(omitted));
  Json page = page_json(json_list(events, [](const aspen::JobsEvent& event) {
    Json made = CONSOLE_FIELDS(event, time_ms, attempt, kind, name);
    made["value"] = value_json(event.data, event.json, kPreviewBytes);
    return made;
  }));
  page["omitted"] = omitted;
  return page;
}

Json job_waits(const Request& r) {
  return page_json(json_list(r.wait(r.node.jobs_waits(r.text("id"), {r.timeout})),
                             [](const auto& wait) { return CONSOLE_FIELDS(wait, kind, name, until_ms); }));
}

Json job_values(const Request& r) {
  const std::string name = r.text("name");
  const size_t bytes_max = name.empty() ? kPreviewBytes : kDetailBytes;
  const auto describe = [bytes_max](const aspen::JobsPublished& one) {
    return Json{{"name", one.name}, {"value", value_json(one.data, one.json, bytes_max)}};
  };
  return page_json(json_list(r.wait(r.node.jobs_values(r.text("id"), name, {r.timeout})), describe));
}

Json job_log(const Request& r) {
  const auto lines = r.wait(r.node.jobs_logs(r.text("id"), r.number("after"), {r.timeout}));
  const bool more =
      !lines.empty() && !r.wait(r.node.jobs_logs(r.text("id"), lines.back().number, {r.timeout})).empty();
  return page_json(
      json_list(lines, [](const auto& line) { return CONSOLE_FIELDS(line, number, time_ms, attempt, text); }),
      more ? Json(lines.back().number) : Json());
}

// The cursor is the kind and the name, with a line end between them.
Json schedules(const Request& r) {
  const std::string after = r.text("after"), kind = after.substr(0, after.find('\n'));
  const auto page =
      r.wait(r.node.jobs_schedules(kind, after.substr(std::min(after.size(), kind.size() + 1)), {r.timeout}));
  const bool more = !page.empty() &&
                    !r.wait(r.node.jobs_schedules(page.back().kind, page.back().name, {r.timeout})).empty();
  const auto describe = [](const aspen::JobsScheduleInfo& schedule) {
    Json made = CONSOLE_FIELDS(schedule, kind, name, cron, time_zone, next_ms, last_job, refused);
    made["every_ms"] = milliseconds(schedule.every);
    return made;
  };
  return page_json(json_list(page, describe),
                   more ? Json(page.back().kind + "\n" + page.back().name) : Json());
}

Json submit(const Request& r) {
  const aspen::Body payload = r.value();
  const uint64_t attempts = r.number("attempts_max"), delay_ms = r.number("delay_ms");
  if (attempts > UINT32_MAX || delay_ms > static_cast<uint64_t>(aspen::kForever / 1ms))
    bad_request("`attempts_max` or `delay_ms` is too large");
  const auto made =
      r.wait(r.node.jobs_submit(r.text("kind"), {payload.data}, payload.encoding == aspen::Encoding::kJson,
                                {.timeout = r.timeout,
                                 .attempts_max = static_cast<uint32_t>(attempts),
                                 .delay = static_cast<int64_t>(delay_ms) * 1ms,
                                 .dedup_id = r.text("dedup_id")}));
  return {{"id", made.at(0).id}};
}

Json retry(const Request& r) {
  r.wait(r.node.jobs_retry(r.text("id"), {r.timeout}));
  return Json::object();
}

Json cancel(const Request& r) {
  return {{"changed", r.wait(r.node.jobs_cancel(r.text("id"), {r.timeout})).changed}};
}

Json signal_job(const Request& r) {
  const aspen::Body value = r.value();
  r.wait(r.node.jobs_signal(r.text("id"), r.text("name"), value.data,
                            value.encoding == aspen::Encoding::kJson, {r.timeout}));
  return Json::object();
}

Json pause_kind(const Request& r) {
  return {{"changed", r.wait(r.node.jobs_pause(r.text("kind"), {r.timeout})).changed}};
}

Json resume_kind(const Request& r) {
  return {{"changed", r.wait(r.node.jobs_resume(r.text("kind"), {r.timeout})).changed}};
}

}  // namespace

void add_job_routes(Routes& routes) {
  routes.insert(routes.end(), {
                                  {"jobs/kinds", kReads, "prefix? after? limit:number?", job_kinds},
                                  {"jobs/list", kReads, "kind? state? after? limit:number?", jobs},
                                  {"jobs/get", kReads, "id", job},
                                  {"jobs/result", kReads, "id", job_result},
                                  {"jobs/failures", kReads, "id", job_failures},
                                  {"jobs/history", kReads, "id", job_history},
                                  {"jobs/waits", kReads, "id", job_waits},
                                  {"jobs/values", kReads, "id name?", job_values},
                                  {"jobs/log", kReads, "id after:number?", job_log},
                                  {"jobs/schedules", kReads, "after?", schedules},
                                  {"jobs/submit", kWrites,
                                   "kind VALUE attempts_max:number? delay_ms:number? dedup_id?", submit},
                                  {"jobs/retry", kWrites, "id", retry},
                                  {"jobs/cancel", kWrites, "id", cancel},
                                  {"jobs/signal", kWrites, "id name VALUE", signal_job},
                                  {"jobs/pause", kWrites, "kind", pause_kind},
                                  {"jobs/resume", kWrites, "kind", resume_kind},
                              });
}

}  // namespace console
