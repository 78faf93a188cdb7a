#include "layers/mirror/runner.hpp"

#include "layers/mirror/feed.hpp"
#include "layers/mirror/report.hpp"
#include "layers/mirror/set.hpp"

namespace mirror {
namespace {

constexpr size_t kAnnouncementsMax = 1024;

class Runner {
 public:
  Runner(const Catalog& catalog, aspen::PluginCall& call) : catalog_(catalog), call_(call) {}
  ~Runner() {
    for (auto& [name, worker] : workers_) worker.thread.request_stop();
  }

  void run() {
    Clock::time_point measure_at;
    while (!call_.cancelled()) {
      try {
        if (!changes_) changes_.emplace(catalog_, aspen::WatchOptions{.prefix = catalog_.prefix + "config/"});
        if (stale_) reload();
        stale_ = !changes_->take(250ms).empty();
        if (Clock::now() >= measure_at) {
          measure_at = Clock::now() + 2s;
          measure();
        }
      } catch (const Error& error) {
        // kNotFound: the store was deleted.
        if (error.code == Code::kPermissionDenied || error.code == Code::kShutdown ||
            error.code == Code::kNotFound)
          throw;
        changes_.reset();
        stale_ = true;
        rest(1s, catalog_.stop);
      }
      std::unique_lock lock(mutex_);
      const std::vector<Json> due = std::exchange(announcements_, {});
      lock.unlock();
      for (const Json& each : due) call_.send(layers::json_reply(each));
    }
  }

 private:
  struct Worker {
    uint64_t revision;
    std::jthread thread;
  };

  // A change of trust restarts every mirror, so that each checks its path again.
  void reload() {
    string policy = catalog_.identity().id();
    for (const aspen::Entry& row : catalog_.node.kv_scan({.prefix = catalog_.cluster_key("")}))
      policy += row.key + row.value;
    const std::vector<Definition> definitions = catalog_.definitions();
    const bool keep = std::exchange(policy_, policy) == policy;
    std::map<string, Worker> ended = std::exchange(workers_, {});
    for (const Definition& each : definitions) {
      if (const auto old = ended.find(each.name);
          keep && old != ended.end() && old->second.revision == each.revision)
        workers_.insert(ended.extract(old));
    }
    for (auto& [name, worker] : ended) worker.thread.request_stop();
    ended.clear();
    for (const Definition& each : definitions) {
      if (each.promoting || workers_.contains(each.name)) continue;
      const auto work = [this, each](std::stop_token stop) {
        keep_mirror(catalog_.until(std::move(stop)), each, [this](const Json& event) {
          const std::lock_guard lock(mutex_);
          if (announcements_.size() < kAnnouncementsMax) announcements_.push_back(event);
        });
      };
      workers_.emplace(each.name, Worker{each.revision, std::jthread(work)});
    }
  }

  void measure() const {
    const std::vector<Report> reports = report_all(catalog_);
    int64_t lag_ms = 0, silence_ms = 0;
    uint64_t problems = 0;
    for (const Report& each : reports) {
      lag_ms = std::max(lag_ms, each.lag_ms);
      silence_ms = std::max(silence_ms, each.silence_ms);
      problems += each.problem(kLagMax).empty() ? 0 : 1;
    }
    call_.metric("mirrors") = reports.size();
    call_.metric("problems") = problems;
    call_.metric("lag_max_ns") = static_cast<uint64_t>(lag_ms) * 1'000'000;
    call_.metric("last_contact_max_ns") = static_cast<uint64_t>(silence_ms) * 1'000'000;
  }

  const Catalog& catalog_;
  aspen::PluginCall& call_;
  std::optional<Tail> changes_;
  bool stale_ = true;
  string policy_;
  std::mutex mutex_;
  std::vector<Json> announcements_;
  std::map<string, Worker> workers_;
};

}  // namespace

void run_mirrors(const Catalog& catalog, aspen::PluginCall& call, bool serves, bool pulls) {
  catalog.require({catalog.permission("kv-read", catalog.prefix)});
  if (pulls)
    catalog.require(
        {catalog.permission("kv-write", catalog.prefix), catalog.permission("coordinate", catalog.prefix)});
  const string id = catalog.identity().id();
  std::optional<aspen::Server> server;
  if (serves) server = serve_feeds(catalog, call.metric("feeds"));
  call.send(layers::json_reply({{"ready", true}, {"id", id}}));
  if (pulls) return Runner(catalog, call).run();
  call.wait_cancelled();
}

}  // namespace mirror
