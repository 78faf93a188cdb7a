#include "core/modules/monitor/monitor_host.h"

#include "core/group/groups.h"
#include "core/kv_service/data_member.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/router.h"
#include "core/kv_service/store_use.h"
#include "core/module/series.h"
#include "core/module/usage.h"
#include "core/module/wiring.h"
#include "core/modules/copies/copies.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/fitness/fitness.h"
#include "core/modules/reports/reports.h"
#include "core/modules/stores/stores.h"
#include "core/net/limits.h"

namespace aspen::node {

class MonitorHost final : public monitor::Host {
 public:
  explicit MonitorHost(module::Host& node) : node_(node) {}

  std::map<std::string, module::Counters> counters() const override;
  void learn_member(const NodeId& node, const std::string& address) override {
    node_.router().learn(node, address);
  }
  std::optional<monitor::Vitals> vitals() const override;
  copies::Copies& copies() override { return node_.modules().get<copies::Copies>(); }
  module::Module& reports() override { return node_.modules().get<reports::Reports>(); }
  rt::Task<Result<std::vector<kv::Quota>>> quotas(rt::Cx& cx) override {
    ASPEN_CO_TRY(QuotaList list, co_await node_.router().quotas(cx));
    co_return std::move(list.quotas);
  }
  const module::ModuleSet& modules() const override { return node_.modules(); }
  bool lacks_leader() const override {
    return !failure() && (node_.replica() != nullptr ? driver().leader() == raft::kNobody
                                                     : node_.data_member()->roster().leader == NodeId());
  }
  std::optional<uint64_t> degraded_logs() const override {
    const module::Counters logs = node_.modules().get<eventlog::EventLogs>().status();
    return logs.contains("degraded") ? std::optional(logs.at("degraded")) : std::nullopt;
  }
  rt::Task<Result<>> read(rt::Cx& cx) override {
    if (node_.replica() == nullptr) co_return co_await node_.data_member()->refresh(cx);
    const auto done = std::make_shared<rt::Oneshot<Result<>>>();
    node_.replica()->read({.here = true}, [done](Result<> ready) { done->set(std::move(ready)); });
    ASPEN_CO_TRY(Result<> ready, co_await done->recv(cx));
    co_return ready;
  }
  module::Counters fitness() const override { return node_.modules().get<fitness::Fitness>().status(); }

 private:
  const raft::Driver& driver() const { return node_.replica()->driver(); }
  const std::optional<Error>& failure() const {
    return node_.replica() != nullptr ? driver().failure() : node_.data_member()->failure();
  }
  std::string disk_trouble() const { return node_.replica() != nullptr ? driver().trouble() : ""; }
  uint32_t cluster_version() const {
    if (node_.replica() == nullptr) return node_.data_member()->roster().version;
    return driver().replacing() ? 0 : node_.replica()->machine().cluster_version();
  }
  const char* role() const;
  module::Counters raft_counters() const;
  module::Counters disk_counters() const;
  static uint64_t lag(const raft::Status& status, const raft::Member& member) {
    const auto progress = status.progress.find(member.peer);
    if (member.peer == status.self || progress == status.progress.end()) return 0;
    return status.commit - std::min(progress->second.match, status.commit);
  }

  module::Host& node_;
};

const char* MonitorHost::role() const {
  if (!node_.is_member()) return "client";
  if (failure()) return "stopped";
  if (node_.replica() == nullptr) return "data";
  if (node_.replica()->group().leads()) return "leader";
  if (!node_.replica()->group().is_voter()) return "learner";
  return lacks_leader() ? "candidate" : "follower";
}

std::map<std::string, module::Counters> MonitorHost::counters() const {
  std::map<std::string, module::Counters> all = node_.modules().status();
  node_.modules().get<stores::Stores>().count_usage(all);
  all["node"][module::series("role", "role", role())] = 1;
  if (node_.is_member()) all["disk"] = disk_counters();
  if (node_.replica() == nullptr) return all;
  all["raft"] = raft_counters();
  all["store"] = node_.store_counters();
  module::note_use(all["store"], "watches", all["store"]["watches"], limits::kWatchersMax);
  note_store_use(*node_.replica(), "", all["store"]);
  if (!driver().replacing()) {
    all["store"]["compacted_revision"] = node_.replica()->machine().compacted();
    all["store"]["cluster_version"] = node_.replica()->machine().cluster_version();
  }
  return all;
}

module::Counters MonitorHost::raft_counters() const {
  const raft::Status status = driver().status();
  const bool leads = status.role == raft::Role::leader;
  module::Counters counters{{"has_leader", status.leader != raft::kNobody},
                            {"is_leader", leads},
                            {"term", status.term},
                            {"commit_index", status.commit},
                            {"applied_index", status.applied},
                            {"groups", node_.groups()->all().size()},
                            {"voters", 0},
                            {"learners", 0},
                            {"data_members", 0}};
  for (const raft::Member& member : status.config.members) {
    const char* others = takes_part(member) ? "learners" : "data_members";
    ++counters[member.role == raft::MemberRole::voter ? "voters" : others];
    const auto progress = status.progress.find(member.peer);
    if (!leads || member.peer == status.self || progress == status.progress.end()) continue;
    counters[module::series("member_active", "member", member.node.short_string())] = progress->second.active;
    counters[module::series("member_lag_entries", "member", member.node.short_string())] =
        lag(status, member);
  }
  return counters;
}

module::Counters MonitorHost::disk_counters() const {
  const raft::SyncTimes& syncs = node_.logs()->writer().sync_times();
  module::Counters counters{{"size_bytes", node_.home()->disk_bytes()},
                            {"free_bytes", node_.home()->free_bytes()},
                            {"trouble", !disk_trouble().empty()},
                            {"sync_ns_sum", syncs.total},
                            {"sync_ns_count", syncs.count}};
  if (node_.replica() != nullptr && !driver().replacing()) {
    counters["objects_bytes"] = objects_bytes(*node_.replica());
    counters["object_capacity_bytes"] = node_.replica()->object_capacity_bytes();
  }
  const uint64_t size = counters["size_bytes"];
  module::note_use(counters, "disk", size - std::min(size, counters["free_bytes"]), size);
  module::note_use(counters, "groups", node_.groups()->all().size(), limits::kGroupsMax);
  module::note_use(counters, "members", node_.roster().members.size(), limits::kMembersMax);
  uint64_t so_far = 0;
  for (size_t i = 0; i < syncs.buckets.size(); ++i) {
    const std::string bound =
        i + 1 < syncs.buckets.size() ? fmt::format("{}", raft::SyncTimes::bound(i) / 1e9) : "+Inf";
    counters[module::series("sync_ns_bucket", "le", bound)] = so_far += syncs.buckets[i];
  }
  return counters;
}

std::optional<monitor::Vitals> MonitorHost::vitals() const {
  if (!node_.is_member()) return std::nullopt;
  const raft::Status status = node_.replica() != nullptr ? driver().status() : raft::Status();
  const std::optional<Error>& failure = this->failure();
  monitor::Vitals vitals{
      .leads = status.role == raft::Role::leader,
      .stopped = failure.has_value(),
      .trouble = (failure ? failure->to_string() : disk_trouble()).substr(0, monitor::kTroubleBytesMax),
      .commit = status.commit,
      .cluster_version = cluster_version(),
      .cluster_version_max = kv::kClusterVersionMax,
      .election = node_.options().election > 0 ? node_.options().election : raft::Options().election,
      .disk_bytes = node_.home()->disk_bytes(),
      .free_bytes = node_.home()->free_bytes()};
  if (vitals.trouble.empty())
    vitals.trouble = node_.unfinished_restore().substr(0, monitor::kTroubleBytesMax);
  if (vitals.trouble.empty()) vitals.trouble = node_.second_cluster().substr(0, monitor::kTroubleBytesMax);
  raft::SyncTimes syncs = node_.logs()->writer().sync_times();
  const std::span recent(syncs.recent.data(), std::min<size_t>(syncs.count, syncs.recent.size()));
  if (!recent.empty()) {
    std::ranges::sort(recent);
    vitals.sync_median = recent[recent.size() / 2];
    vitals.sync_max = recent.back();
  }
  for (const raft::Member& member : node_.roster().members) {
    vitals.members.push_back({.node = member.node,
                              .address = member.address,
                              .voter = member.role == raft::MemberRole::voter,
                              .lag = lag(status, member)});
  }
  return vitals;
}

std::unique_ptr<monitor::Host> make_monitor_host(module::Host& node) {
  return std::make_unique<MonitorHost>(node);
}

}  // namespace aspen::node
