#include "core/modules/fleet/view.h"

#include "core/module/peer_table.h"
#include "core/net/limits.h"

namespace aspen::daemon {

void View::on_peer(const mesh::Change& change) {
  if (tasks_.cancelled()) return;
  const auto has_kind = [](const auto& offers) {
    return std::ranges::count(offers, mesh::OfferKind::daemon_kind, &mesh::Offer::kind) > 0;
  };
  const mesh::Peer& peer = change.peer;
  if (mirrors_.empty()) {
    if (peer.id() == services_.id() && has_kind(change.added)) start();
    return;
  }
  const bool only_state = change.added.empty() && change.removed.empty();
  if (has_kind(change.added) || has_kind(change.removed) || (only_state && has_kind(peer.record.offers)))
    on_hosts_changed();
  const bool silent = peer.state == mesh::State::suspect || peer.state == mesh::State::failed;
  if (silent && std::ranges::count(services_.node.peers.members(), peer.id(), &crypto::TicketPeer::node) > 0)
    poll_for_a_while();
}

// A host's mirror has passed the records already, so it gets another one for the jobs.
void View::keep_jobs() {
  if (tasks_.cancelled()) return;
  if (mirrors_.empty()) start();
  jobs_.emplace(*services_.node.store, Span::prefix(module::Area::daemon_record, {}),
                module::MirrorOptions{.on_row = [this](const Bytes& name, const kv::Record* row) {
                  if (name.contains('\0')) return;
                  const Stored stored = parse_record(row);
                  job_relay_.on_record(name, stored);
                  services_.jobs->on_record(name, stored);
                }});
  tasks_.spawn("job view", [this](rt::Cx& cx) { return jobs_->run(cx); });
}

void View::start() {
  const auto mirror = [this](module::Area area, BytesView prefix, auto on_row) {
    mirrors_.emplace_back(*services_.node.store, Span::names(area, prefix),
                          module::MirrorOptions{.on_row = on_row});
  };
  mirror(module::Area::placement, {}, [this](const Bytes& key, const kv::Record* row) {
    services_.placer->on_rule(key, row);
    on_hosts_changed();
  });
  for (const Bytes& prefix : services_.node.identity.membership.prefixes(crypto::Permission::daemon)) {
    mirror(module::Area::daemon_record, prefix, std::bind_front(&View::on_record, this));
    mirror(module::Area::daemon_group, prefix, std::bind_front(&View::on_group, this));
  }
  tasks_.spawn("daemon view", [this](rt::Cx& cx) { return load(cx); });
}

rt::Task<Result<>> View::load(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await services_.mesh.enter(cx));
  for (module::Mirror& mirror : mirrors_) {
    while (!co_await mirror.refresh(cx)) ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
    tasks_.spawn("daemon view", [&mirror](rt::Cx& task) { return mirror.run(task); });
  }
  services_.placer->set_ready();
  on_hosts_changed();
  co_return Result<>();
}

// A watch whose member died is silent until its connection times out, which is too late for a failover.
void View::poll_for_a_while() {
  if (std::exchange(poll_until_, services_.node.executor.now() + limits::kIdleTimeout + limits::kKeepAlive) !=
      0)
    return;
  tasks_.spawn("daemon view poll", [this](rt::Cx& cx) -> rt::Task<Result<>> {
    while (cx.now() < poll_until_) {
      for (module::Mirror& mirror : mirrors_) std::ignore = co_await mirror.refresh(cx);
      ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
    }
    poll_until_ = 0;
    co_return Result<>();
  });
}

void View::on_record(const std::string& name, const kv::Record* row) {
  if (const std::optional<std::string> pattern = authority_pattern(name); pattern && row != nullptr)
    host_.on_authority(name.substr(0, name.find('\0')), *pattern, Authority::parse(row->value));
  if (name.ends_with(kNotesMark)) return;  // they change only with their record
  const Stored stored = parse_record(row);
  const Phase phase = stored.record.phase;
  const std::shared_ptr<Instance> instance = host_.find(name);
  const bool follows = instance && instance->following();
  const bool should_follow = std::ranges::count(stored.record.policy.standbys, services_.id()) > 0;
  // These changes leave the Owner row, which the host watches, as it is.
  const bool unowned =
      !instance && (phase == Phase::recovering || phase == Phase::stopping ||
                    (phase == Phase::exited && stored.record.exit.is_final) || row == nullptr);
  if (services_.placer->on_record(name, stored) || unowned || follows || should_follow) host_.schedule(name);
  services_.drainer->on_record(name);
  relay_.on_record(name, stored);
  reaper_.on_record(name, stored);
  // An erased record no longer names its group, which is a prefix of its name.
  for (size_t end = name.size(); end != 0 && end != std::string::npos; end = name.rfind('/', end - 1)) {
    const auto found = controllers_.find(name.substr(0, end));
    if (found != controllers_.end()) found->second.wake_leader();
  }
}

void View::on_group(const Bytes& key, const kv::Record* row) {
  if (reaper_.on_group_row(key, row)) return;
  const std::string name = key.substr(0, key.find('\0'));
  if (controllers_.contains(name)) return controllers_.at(name).wake();
  if (row == nullptr) return;
  if (!std::exchange(keeps_lease_, true))
    tasks_.spawn("group lease", [this](rt::Cx& cx) { return lease_.keep(cx); });
  controllers_.try_emplace(name, services_, lease_, name, restarts_);
  tasks_.spawn("group controller", [this, name](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> outcome = co_await controllers_.at(name).run(cx);
    controllers_.erase(name);
    co_return outcome;
  });
}

void View::on_hosts_changed() {
  for (const std::string& name : services_.placer->unclaimed()) host_.schedule(name);
  for (auto& [name, controller] : controllers_) controller.wake_leader();
  services_.drainer->on_change();
  balancer_.on_change();
}

rt::Task<Result<>> View::close(rt::Cx& cx) {
  tasks_.cancel();
  return lease_.revoke(cx);
}

module::Counters View::status() const {
  const Rules& rules = services_.placer->rules();
  const auto led =
      std::ranges::count_if(controllers_, [](const auto& entry) { return entry.second.leads(); });
  return {{"groups", static_cast<uint64_t>(led)},
          {"restarts_total", restarts_},
          {"cordoned", rules.state(services_.id()) != NodeState::active ? 1 : 0},
          {"frozen", rules.freeze ? 1 : 0}};
}

}  // namespace aspen::daemon
