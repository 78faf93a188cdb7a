#include "core/modules/fleet/operator.h"

#include "core/modules/daemon/blame.h"
#include "core/modules/daemon/trouble.h"

namespace aspen::daemon {
namespace {

Bytes placement_key(BytesView rest) {
  return module::system_key(module::Area::placement, rest);
}

HostInfo host_info(const NodeId& node, NodeState state, const Result<Report>& report) {
  constexpr std::array kStates{"active", "cordoned", "draining"};
  HostInfo info{node, kStates.at(std::to_underlying(state))};
  if (!report) {
    info.problem = report.error().message;
    return info;
  }
  info.daemons = report->number;
  if (report->obstacle) info.problem = report->obstacle->message;
  if (state == NodeState::draining && info.daemons == 0) info.state = "drained";
  return info;
}

Result<std::string> plan_migration(const Order& order, Stored stored, Edit& edit) {
  Record& record = stored.record;
  if (!stored.hosted() || record.migration == 0)
    return fail(Code::NOT_FOUND, "{} has no migration that is before its cutover", label(order.daemon));
  const bool cuts_over = order.kind == Order::Kind::cutover;
  if (cuts_over) {
    record.forced = true;
  } else {
    record.phase = Phase::running;
    record.migration = 0;
  }
  edit.expect(module::system_key(module::Area::daemon_owner, order.daemon), stored.owner_revision);
  edit.update(order.daemon, stored);
  return fmt::format("{} the migration of {} from {} to {}", cuts_over ? "cut over" : "abort",
                     label(order.daemon), record.host.short_string(), record.target.short_string());
}

// `waits`: no host understands the daemon.
Result<std::string> plan_accept(const std::string& name, Stored stored, bool waits, Edit& edit) {
  Record& record = stored.record;
  Notes& notes = record.notes;
  const bool fatal = record.phase == Phase::exited && notes.trouble == Trouble::fatal;
  if (notes.trouble != Trouble::diverged && !fatal && !waits) {
    if (std::exchange(notes.tolerated, {}).position == 0)
      return fail(Code::INVALID_ARGUMENT, "{} has not diverged, so there is nothing to accept", label(name));
    edit.update(name, stored).put_notes(name, notes);
    return fmt::format("keep the state of {}, whose replay differed", label(name));
  }
  record.phase = Phase::recovering;
  record.exit.is_final = false;
  record.failure.reset();
  notes.trouble = Trouble::none;
  notes.tolerated = {};
  notes.accepted = true;
  edit.release(name, stored).put_notes(name, notes);
  if (waits) return fmt::format("let any version restore {} and replay its events", label(name));
  return fmt::format("go on with the state that the next replay of {} makes, although it differs",
                     label(name));
}

}  // namespace

rt::Task<Result<>> Operator::apply(rt::Cx& cx, Order order) {
  ASPEN_CO_CHECK(services_.node.identity.membership.require(crypto::Permission::admin, {}));
  if (!order.node)
    co_return fail(Code::INVALID_ARGUMENT, "the node id is empty; `aspen hosts` lists the ids");
  ASPEN_CO_TRY(const Rules rules, co_await read_rules(cx, store_));
  ASPEN_CO_CHECK(co_await services_.mesh.peers(cx));  // with those that have failed or left
  if (services_.mesh.peer(*order.node) == nullptr && !rules.nodes.contains(*order.node))
    co_return fail(Code::NOT_FOUND, "node {} is unknown; `aspen hosts` lists the ids",
                   order.node->short_string());
  const Bytes key = placement_key(order.node->view());
  const NodeRule rule{order.kind == Order::Kind::drain ? NodeState::draining : NodeState::cordoned};
  Edit edit;
  order.kind == Order::Kind::uncordon ? edit.erase(key) : edit.put(key, codec::encode(rule));
  ASPEN_CO_CHECK(co_await edit.commit(cx, store_));
  co_return Result<>();
}

rt::Task<Result<std::string>> Operator::plan(rt::Cx& cx, Order order, bool dry_run, Edit& edit) {
  if (order.kind == Order::Kind::thaw) {
    ASPEN_CO_TRY(const Rules rules, co_await read_rules(cx, store_));
    edit.erase(placement_key(kFreezeKey));
    co_return rules.freeze ? "thaw placement" : "thaw placement, which is not frozen";
  }
  if (order.kind != Order::Kind::freeze) co_return co_await plan_daemon(cx, order, edit);
  if (order.duration < kSecond || order.duration > kFreezeTimeMax)
    co_return fail(Code::INVALID_ARGUMENT, "a freeze lasts from 1 to {} s", kFreezeTimeMax / kSecond);
  if (!dry_run) {
    ASPEN_CO_TRY(const kv::LeaseId lease, co_await store_.grant(cx, order.duration));
    edit.put(placement_key(kFreezeKey), codec::encode(Freeze{cx.env().wall_now() + order.duration}), lease);
  }
  co_return fmt::format("freeze placement for {} s", order.duration / kSecond);
}

rt::Task<Result<std::string>> Operator::plan_daemon(rt::Cx& cx, const Order& order, Edit& edit) {
  ASPEN_CO_TRY(Stored stored, co_await services_.storage(order.daemon, order.life).find(cx));
  if (order.kind == Order::Kind::accept) {
    std::string conflict;
    if (!stored.owner && is_alive(stored)) {
      ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
      ASPEN_CO_TRY(conflict, co_await services_.placer->version_conflict(cx, order.daemon, stored.record));
    }
    co_return plan_accept(order.daemon, std::move(stored), !conflict.empty(), edit);
  }
  if (order.position != 0 && order.position != stuck_position(stored)) {
    co_return fail(Code::NOT_FOUND, "{} is no longer stuck in event {}, for which the request was prepared",
                   label(order.daemon), order.position);
  }
  if (order.kind == Order::Kind::quarantine)
    co_return co_await plan_quarantine(cx, order.daemon, std::move(stored), edit);
  if (order.kind != Order::Kind::evict && order.kind != Order::Kind::restart)
    co_return plan_migration(order, std::move(stored), edit);
  Record& record = stored.record;
  if (!is_alive(stored))
    co_return fail(Code::INVALID_ARGUMENT, "{} has exited, so it has no host; resume it",
                   label(order.daemon));
  std::string effect = fmt::format("restart {} on {}", label(order.daemon), record.host.short_string());
  record.phase = Phase::recovering;
  if (order.kind == Order::Kind::evict) {
    const NodeId from = record.host;
    ASPEN_CO_TRY(record.host, co_await services_.placer->choose(cx, order.daemon, record, order.node, true));
    std::erase_if(record.policy.standbys, [&](const NodeId& node) { return node != record.host; });
    effect = fmt::format("evict {} from {} to {}", label(order.daemon), from.short_string(),
                         record.host.short_string());
  }
  record.failure.reset();
  if (stored.owner) clear_blame(record);  // its host has not died
  edit.release(order.daemon, stored);
  co_return effect + (record.settings.is_volatile ? "; it loses the events since its last checkpoint" : "");
}

// The next host moves the event, as it does one that has killed its hosts.
rt::Task<Result<std::string>> Operator::plan_quarantine(rt::Cx& cx, std::string name, Stored stored,
                                                        Edit& edit) {
  const uint64_t position = stuck_position(stored);
  if (position == 0)
    co_return fail(Code::INVALID_ARGUMENT, "{} is not stuck in an event, so there is nothing to quarantine",
                   label(name));
  ASPEN_CO_TRY(const std::vector<Outcomes> rows,
               co_await services_.storage(name).read_outcomes(cx, position));
  if (!rows.empty() && rows.front().first <= position) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "{} is stuck in the replay of event {}, whose effects others may have seen; deploy code "
                   "that finishes it",
                   label(name), position);
  }
  Record& record = stored.record;
  record.phase = Phase::recovering;
  record.failure.reset();
  record.suspect = {position, kNamedByOperator, true};
  edit.release(name, stored);
  co_return fmt::format("restart {} without its event {}{}", label(name), position,
                        record.settings.is_volatile ? "; it loses the events since its last checkpoint" : "");
}

rt::Task<Result<std::vector<std::string>>> Operator::affected(rt::Cx& cx, Order order) {
  if (!order.daemon.empty()) co_return std::vector{order.daemon};
  std::vector<std::string> names;
  for (std::string after;;) {
    ASPEN_CO_TRY(const Listing page, co_await list_stored(cx, store_, std::vector<Bytes>(1), after));
    if (page.empty()) co_return names;
    for (const auto& [name, stored] : page) {
      if (is_alive(stored)) names.push_back(name);
    }
    after = page.rbegin()->first;
  }
}

// The daemons of a failed node restart elsewhere when its lease expires.
rt::Task<Result<Report>> Operator::probe(rt::Cx& cx, NodeId node) {
  const mesh::Peer* peer = services_.mesh.peer(node);
  if (peer == nullptr || !peer->live()) co_return Report{};
  co_return co_await consult(cx, services_, node, "", Probe{});
}

rt::Task<HostInfo> Operator::describe(rt::Cx& cx, NodeId node, NodeState state) {
  co_return host_info(node, state,
                      co_await (state == NodeState::draining ? remainder(cx, node) : probe(cx, node)));
}

rt::Task<Result<std::vector<HostInfo>>> Operator::hosts(rt::Cx& cx) {
  ASPEN_CO_CHECK(services_.node.identity.membership.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(Rules rules, co_await read_rules(cx, store_));
  ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
  for (const mesh::Peer* peer : services_.mesh.catalog()) {
    if (peer->live() &&
        (std::ranges::count(peer->record.offers, mesh::OfferKind::actor_kind, &mesh::Offer::kind) > 0 ||
         std::ranges::count(peer->record.offers, mesh::OfferKind::daemon_kind, &mesh::Offer::kind) > 0))
      rules.nodes.try_emplace(peer->id(), NodeState::active);
  }
  std::vector<HostInfo> infos(rules.nodes.size());
  rt::Region probes(cx);
  for (HostInfo* info = infos.data(); const auto& rule : rules.nodes) {
    probes.spawn("host probe",
                 module::Ordered<>([this, rule, info = info++](rt::Cx& task) -> rt::Task<Result<>> {
                   *info = co_await describe(task, rule.first, rule.second);
                   co_return Result<>();
                 }));
  }
  co_await probes.close();
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return infos;
}

rt::Task<Result<HostInfo>> Operator::wait_for_progress(rt::Cx& cx, NodeId node, uint64_t daemons) {
  ASPEN_CO_CHECK(services_.node.identity.membership.require(crypto::Permission::admin, {}));
  ASPEN_CO_CHECK(co_await services_.mesh.enter(cx));
  const auto stalled = [&](Code code, const std::string& why) {
    return std::unexpected(
        Error(code, Applied::MAYBE,
              fmt::format("node {} is still draining, with {} left: {}", node.short_string(), daemons, why)));
  };
  std::string problem;
  for (TimeNs unblocked_at = cx.now();;) {
    if (const Result<> slept = co_await cx.sleep(kProgressPeriod); !slept)
      co_return stalled(slept.error().code, problem.empty() ? "no migration has finished" : problem);
    const Result<Rules> rules = co_await read_rules(cx, store_);
    if (!rules) co_return stalled(rules.error().code, problem.empty() ? rules.error().message : problem);
    if (rules->state(node) != NodeState::draining)
      co_return fail(Code::CANCELLED, "node {} is no longer draining", node.short_string());
    const Result<Report> report = co_await remainder(cx, node);
    HostInfo info = host_info(node, NodeState::draining, report);
    if (report && (info.daemons != daemons || daemons == 0)) co_return info;
    if (!cx.cancelled()) problem = info.problem;
    if (!report || !report->obstacle || report->blocked < daemons)
      unblocked_at = cx.now();
    else if (cx.now() - unblocked_at >= 3 * kProgressPeriod)
      co_return stalled(report->obstacle->code, problem);
  }
}

}  // namespace aspen::daemon
