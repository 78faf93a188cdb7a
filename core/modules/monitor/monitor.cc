#include "core/modules/monitor/monitor.h"

#include "core/base/log.h"
#include "core/base/printable.h"
#include "core/crypto/store_name.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/monitor/ageing_checks.h"
#include "core/modules/monitor/checks.h"
#include "core/modules/monitor/network_checks.h"
#include "core/modules/monitor/samples.h"
#include "core/modules/monitor/store_check.h"
#include "core/modules/monitor/surveyor.h"
#include "core/rt/timeout.h"

namespace aspen::monitor {
namespace {

bool has_quorum(const Survey& survey) {
  return std::ranges::any_of(
      survey.answers, [](const auto& one) { return one.second.vitals() && one.second.vitals()->confirmed; });
}

class MonitorDriver final : public Monitor {
 public:
  MonitorDriver(const module::Context& context, mesh::Mesh& mesh, stores::Stores& stores,
                std::unique_ptr<Host> host)
      : context_(context),
        mesh_(mesh),
        stores_(stores),
        host_(std::move(host)),
        reporter_(context, *host_),
        surveyor_(context, *host_, reporter_),
        responder_(context, {kRequestsPerPeerMax, 2 * kAnswerTime},
                   std::bind_front(&MonitorDriver::answer, this)) {}

  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kMonitor,
             .version_max = kVersionWithStore,
             .on_stream = [this](net::Stream& stream) { responder_.accept(stream); }}};
  }
  Result<> attach(net::Endpoint* endpoint, const std::string& /*address*/,
                  const std::vector<crypto::TicketPeer>& /*ticket_peers*/) override {
    if (endpoint != nullptr) reporter_.paths = endpoint->paths();
    return {};
  }
  rt::Task<Result<>> start(rt::Cx& /*cx*/) override {
    if (host_->vitals() && !context_.peers.own_address().empty()) {
      context_.background.spawn("quorum log", [this](rt::Cx& cx) { return log_quorum(cx); });
    }
    co_return Result<>();
  }
  // Health must not pass with a member that is about to be gone.
  rt::Task<Result<>> prepare_stop(rt::Cx& /*cx*/) override {
    stopped_ = true;
    co_return Result<>();
  }
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    stopped_ = true;
    responder_.stop();
    co_return Result<>();
  }
  module::Counters status() const override { return {{"quorum_losses_total", quorum_losses_}}; }

  rt::Task<Result<Health>> health(rt::Cx& cx) override {
    ASPEN_CO_TRY(const Survey survey, co_await survey_with_copies(cx, Topic::quorum));
    Health health = judge_health(survey);
    if (!has_quorum(survey)) co_return health;
    // These leave the state as it is: restarts of members wait for it, and must not wait for other programs.
    const std::vector<module::Diagnosis> reported =
        co_await host_->reports().find_problems(cx, round_time(cx) / 2);
    for (const module::Diagnosis& one : reported) {
      for (const auto& problem : one.problems) health.problems.push_back(printable_message(problem.detail));
    }
    const std::vector<std::string> named =
        co_await reports_in_stores(cx, stores_, survey, round_time(cx) / 2);
    for (const std::string& problem : named) health.problems.push_back(printable_message(problem));
    co_return health;
  }
  rt::Task<Result<>> ready(rt::Cx& cx) override;
  rt::Task<Result<std::vector<Finding>>> diagnose(rt::Cx& cx) override;
  rt::Task<Result<std::vector<Sample>>> samples(rt::Cx& cx, std::string of) override;
  rt::Task<Result<Bytes>> metrics(rt::Cx& cx, std::string of) override {
    ASPEN_CO_TRY(const std::vector<Sample> all, co_await samples(cx, std::move(of)));
    co_return to_prometheus(host_->modules().schema(), all);
  }

 private:
  rt::Task<Result<Bytes>> answer(rt::Cx& cx, module::Caller caller, Bytes request);
  rt::Task<Result<Survey>> survey_with_copies(rt::Cx& cx, Topic topic);
  rt::Task<Result<Survey>> survey_metrics(rt::Cx& cx, std::string of);
  rt::Task<std::vector<Sample>> samples_for_checks(rt::Cx& cx);
  rt::Task<Result<>> log_quorum(rt::Cx& cx);

  module::Context context_;
  mesh::Mesh& mesh_;
  stores::Stores& stores_;
  std::unique_ptr<Host> host_;
  Reporter reporter_;
  Surveyor surveyor_;
  module::Responder responder_;
  uint64_t quorum_losses_ = 0;
  bool stopped_ = false;
};

rt::Task<Result<Bytes>> MonitorDriver::answer(rt::Cx& cx, module::Caller caller, Bytes request) {
  if (stopped_) co_return fail(Code::SHUTDOWN, "the node is closing");
  ASPEN_CO_TRY(const Ask ask, codec::decode<Ask>(request, "monitor request"));
  const bool with_names = caller.ticket.allows(crypto::Permission::admin, "");
  ASPEN_CO_TRY(Report report, co_await reporter_.report(cx, ask, with_names));
  for (const module::Descriptor* one : host_->modules().schema().modules()) {
    if (with_names || !one->metrics_need) continue;
    const auto covered = [&](const Bytes& prefix) {
      return caller.ticket.allows(*one->metrics_need, prefix);
    };
    if (std::ranges::all_of(context_.identity.membership.prefixes(*one->metrics_need), covered)) continue;
    const std::string prefix = std::string(one->name) + '_';
    std::erase_if(report.samples, [&](const Sample& sample) {
      return sample.name.starts_with(prefix) || sample.name.starts_with("stores_" + prefix);
    });
  }
  co_return codec::encode(report);
}

rt::Task<Result<Survey>> MonitorDriver::survey_with_copies(rt::Cx& cx, Topic topic) {
  ASPEN_CO_TRY(Survey survey, co_await surveyor_.survey(cx, {topic}, round_time(cx)));
  if (!has_quorum(survey)) co_return survey;
  // A member that has been silent is not waited for as long again.
  const bool silent = std::ranges::any_of(survey.answers, [](const auto& one) { return !one.second.report; });
  const DurationNs time = round_time(cx);
  survey.copies = co_await rt::timeout(
      cx, 2 * time, [&](rt::Cx& task) { return host_->copies().check(task, silent ? time / 4 : time); });
  co_return survey;
}

// Those of the members, and what the other nodes quickly say about their own limits and sockets.
rt::Task<std::vector<Sample>> MonitorDriver::samples_for_checks(rt::Cx& cx) {
  std::vector<Sample> all = (co_await samples(cx, "members")).value_or(std::vector<Sample>());
  const auto peers =
      co_await rt::timeout(cx, round_time(cx), [this](rt::Cx& task) { return samples(task, "peers"); });
  if (peers)
    std::ranges::copy_if(*peers, std::back_inserter(all), [](const Sample& one) {
      return one.name == "limit_used_percent" || one.name.starts_with("net_socket_");
    });
  co_return all;
}

rt::Task<Result<std::vector<Finding>>> MonitorDriver::diagnose(rt::Cx& cx) {
  ASPEN_CO_TRY(Survey survey, co_await survey_with_copies(cx, Topic::paths));
  for (const auto& one : host_->modules().all()) {
    std::ranges::move(co_await one->find_problems(cx, has_quorum(survey) ? 2 * round_time(cx) : 0),
                      std::back_inserter(survey.diagnoses));
  }
  if (!has_quorum(survey)) co_return run_checks(survey);
  StoreFindings stores = co_await check_stores(cx, stores_, survey, 2 * round_time(cx));
  if (stores.diagnosis) survey.diagnoses.push_back(*std::move(stores.diagnosis));
  const auto quotas =
      co_await rt::timeout(cx, round_time(cx), [this](rt::Cx& task) { return host_->quotas(task); });
  if (quotas) stores.quotas[""] = *quotas;
  if (auto found = diagnose_quotas(stores.quotas)) survey.diagnoses.push_back(*std::move(found));
  survey.domains = co_await rt::timeout(cx, 2 * round_time(cx), [this, time = round_time(cx)](rt::Cx& task) {
    return host_->copies().check_domains(task, time / 2);
  });
  const std::vector<Sample> metrics = co_await samples_for_checks(cx);
  std::ranges::move(diagnose_ageing(host_->modules().schema(), metrics, survey.now, survey.ticket_expiry),
                    std::back_inserter(survey.diagnoses));
  std::ranges::move(diagnose_network(metrics), std::back_inserter(survey.diagnoses));
  module::Diagnosis capacity = diagnose_object_capacity(metrics);
  if (!capacity.problems.empty()) survey.diagnoses.push_back(std::move(capacity));
  co_return run_checks(survey);
}

rt::Task<Result<>> MonitorDriver::ready(rt::Cx& cx) {
  if (!host_->vitals()) {
    ASPEN_CO_TRY(const Survey survey, co_await surveyor_.survey(cx, {Topic::quorum}, round_time(cx)));
    const Health cluster = judge_health(survey);
    if (cluster.state == HealthState::unhealthy)
      co_return fail(Code::UNAVAILABLE, "{}", cluster.problems.front());
    co_return Result<>();
  }
  ASPEN_CO_TRY(const Vitals own, co_await reporter_.examine(cx, {Topic::quorum, round_time(cx)}));
  // A damaged member that still leads is the only way to the intact keys.
  const bool is_last = own.leads && mention_of(Reason::damaged_state, own.trouble);
  if (!own.trouble.empty() && !is_last) co_return fail(Code::UNAVAILABLE, "{}", own.trouble);
  if (!own.confirmed) {
    co_return fail(Code::UNAVAILABLE, "{}",
                   host_->lacks_leader() ? "no quorum: this member has no leader"
                                         : "this member is behind, or could not confirm the quorum");
  }
  co_return co_await host_->copies().check_caught_up(cx, std::max(round_time(cx) / 2, kMillisecond));
}

rt::Task<Result<Survey>> MonitorDriver::survey_metrics(rt::Cx& cx, std::string of) {
  Ask request{Topic::metrics};
  if (const auto [nodes, store] = crypto::split_store(of); !store.empty()) {
    ASPEN_CO_CHECK(module::check_name("store name", store));
    request.store = std::string(store);
    of.resize(nodes.size());
  }
  if (of == "members") co_return co_await surveyor_.survey(cx, request, round_time(cx));
  const NodeId& self = context_.identity.id();
  const Result<NodeId> node = of.empty() || of == "self" ? self : NodeId::parse(of);
  if (!node && of != "peers")
    co_return fail(Code::INVALID_ARGUMENT, "`of` must be self, members, peers or a node id");
  // Without the mesh, the members are still known.
  if (!node || *node != self)
    (void)co_await rt::timeout(cx, round_time(cx), [this](rt::Cx& task) { return mesh_.enter(task); });
  Survey survey;
  if (node) {
    ASPEN_CO_CHECK(co_await surveyor_.ask(cx, request, round_time(cx), {*node}, survey));
    const Result<Report>& report = survey.answers.at(*node).report;
    if (!report)
      co_return fail(Code::UNAVAILABLE, "node {} sent no metrics: {}", node->short_string(),
                     report.error().message);
    co_return survey;
  }
  std::set<NodeId> live;
  for (const mesh::Peer* peer : mesh_.catalog()) {
    if (peer->live() && peer->id() != self) live.insert(peer->id());
  }
  ASPEN_CO_TRY(survey, co_await surveyor_.survey(cx, request, round_time(cx), std::move(live)));
  survey.answers.erase(self);
  co_return survey;
}

rt::Task<Result<std::vector<Sample>>> MonitorDriver::samples(rt::Cx& cx, std::string of) {
  ASPEN_CO_TRY(Survey survey, co_await survey_metrics(cx, std::move(of)));
  std::vector<Sample> all;
  for (auto& [node, answer] : survey.answers) {
    const bool member =
        answer.vitals() != nullptr || std::ranges::count(survey.members, node, &MemberView::node) > 0;
    all.push_back({"up", "mode", member ? "member" : "client", answer.report.has_value(), node});
    if (!answer.report) continue;
    for (Sample& sample : answer.report->samples) {
      sample.node = node;
      if (sample.name != "up") all.push_back(std::move(sample));
    }
  }
  co_return all;
}

rt::Task<Result<>> MonitorDriver::log_quorum(rt::Cx& cx) {
  const DurationNs election = host_->vitals()->election;
  TimeNs led_at = cx.now();
  std::optional<TimeNs> logged_at;
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kQuorumPollPeriod)));
    if (stopped_) co_return Result<>();
    if (!host_->lacks_leader()) {
      if (std::exchange(logged_at, {}) && !host_->vitals()->stopped) {
        // A warning, so that the default level shows the end of an outage too.
        log(LogLevel::warn, "quorum restored after {} s", (cx.now() - led_at) / kSecond);
      }
      led_at = cx.now();
    } else if (logged_at ? cx.now() - *logged_at >= kQuorumLogPeriod : (cx.now() - led_at) / 3 >= election) {
      // Asks, because a connection outlives its peer's crash by seconds.
      ASPEN_CO_TRY(const Survey survey, co_await surveyor_.survey(cx, {Topic::presence}, kSecond));
      if (stopped_ || !host_->lacks_leader()) continue;
      // A member that was removed loses its leader before it is told.
      if (std::ranges::count(survey.members, context_.identity.id(), &MemberView::node) == 0) continue;
      if (!std::exchange(logged_at, cx.now())) ++quorum_losses_;
      log(LogLevel::error, "{} (no leader for {} s)", describe_lost_quorum(survey),
          (cx.now() - led_at) / kSecond);
    }
  }
}

}  // namespace

std::unique_ptr<Monitor> Monitor::make(const module::Context& context, mesh::Mesh& mesh,
                                       stores::Stores& stores, std::unique_ptr<Host> host) {
  return std::make_unique<MonitorDriver>(context, mesh, stores, std::move(host));
}

}  // namespace aspen::monitor
