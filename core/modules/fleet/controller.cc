#include "core/modules/fleet/controller.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/defaults_gen.h"
#include "core/modules/daemon/control.h"
#include "core/modules/daemon/placement/shutdown.h"
#include "core/modules/fleet/child_terms.h"
#include "core/modules/fleet/relations.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {

// Until then, its links and monitors and the program that added it can read its exit.
constexpr DurationNs kEndedChildTime = 3 * kSecond;

void Controller::wake() {
  dirty_ = true;
  changed_.notify_all();
}

void Controller::wake_leader() {
  if (leads()) wake();
}

rt::Task<Result<>> Controller::run(rt::Cx& cx) {
  for (;;) {
    dirty_ = false;
    const Result<TimeNs> due = co_await reconcile(cx);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (gone_ && !dirty_) co_return Result<>();
    if (!due && due.error().code == Code::PERMISSION_DENIED && leads()) {
      log(LogLevel::warn, "this node leaves {} to another host: {:?}", group_label(name_),
          due.error().message);
      std::ignore = co_await Edit().expect(key(), term_).erase(key()).commit(cx, store_);
      ASPEN_CO_CHECK(co_await cx.sleep(kRestartDelayMax));
    }
    const TimeNs at = due.value_or(cx.after(kRecheckPeriod));
    if (dirty_ || at <= cx.now()) continue;
    rt::ProgramTimer timer(cx.executor(), [this] { changed_.notify_all(); });
    timer.arm(at);
    ASPEN_CO_CHECK(co_await changed_.wait(cx));
  }
}

Edit Controller::guarded(const Group& group) const {
  return Edit().expect(key(), term_).expect(group.key(), group.revision);
}

rt::Task<Result<>> Controller::campaign(rt::Cx& cx, const Group& group) {
  const Bytes self = codec::encode(Owner{services_.id(), services_.node.identity.session});
  ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {key()}));
  term_ = got.record && got.record->value == self ? got.record->mod_revision : 0;
  if (got.record || !group.spec.check_jobs(services_.node.identity.membership)) co_return Result<>();
  ASPEN_CO_TRY(const kv::LeaseId lease, co_await lease_.get(cx));
  dirty_ = true;
  ASPEN_CO_CHECK(co_await guarded(group).put(key(), self, lease).commit(cx, store_));
  co_return Result<>();
}

rt::Task<Result<TimeNs>> Controller::reconcile(rt::Cx& cx) {
  const uint64_t term = term_;
  // Only the row says that the group is gone. A read that fails, also with CORRUPT, may succeed later.
  gone_ = ASPEN_MUTANT("fleet-failed-read-ends-controller");
  if (ASPEN_BUGGIFY("fleet-group-read-fails")) co_return fail(Code::CORRUPT, "the member is damaged");
  ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {Group{name_}.key()}));
  Result<Group> read = got.record ? parse_group(name_, *got.record) : fail(Code::NOT_FOUND, "it is gone");
  gone_ = !read;
  ASPEN_CO_TRY(Group group, std::move(read));
  ASPEN_CO_CHECK(co_await read_authority(cx, store_, group));
  ASPEN_CO_CHECK(co_await read_members(cx, store_, group));
  if (const Result<> done = co_await campaign(cx, group); !done) {
    dirty_ = false;
    co_return std::unexpected(done.error());
  }
  if (!leads() || group.is_revoked(services_.authors)) co_return kNever;
  if (term_ != term) co_return 0;  // members may have changed before this node listened
  // It follows the changes of a tree itself, and so keeps counting restarts.
  const bool follows = group.spec.tree && supervisor_ && supervisor_->failure().empty();
  const auto built = std::exchange(built_for_, {term_, group.revision});
  if (built.first != term_ || (built.second != group.revision && !follows))
    supervisor_.emplace(group, cx.env().random_u64(), cx.now() + rt::skipped_time(),
                        std::string_view(services_.node.defaults.value(defaults::kBadRequests)) == "excuse");

  Edit edit = guarded(group);
  const TimeNs forgets_at = mark_forgotten(group, cx.now());
  if (!ASPEN_MUTANT("fleet-keeps-removed-child") && drop_removed(group, edit)) {
    ASPEN_CO_TRY(const uint64_t dropped, co_await edit.commit(cx, store_));
    co_return dropped != 0 ? 0 : cx.after(kRetryDelayMax);
  }
  uint64_t restarts = 0;
  for (const auto& [action, index] : supervisor_->step(group, cx.now() + rt::skipped_time())) {
    Stored& member = group.members[index];
    if (action == Supervisor::Action::Kind::start) {
      ASPEN_CO_CHECK(co_await start_member(cx, group, index, edit));
      restarts += !member.exists() || member.record.epoch > 0 ? 1 : 0;
      continue;
    }
    if (action == Supervisor::Action::Kind::renew) {
      member.record.exit = {member.record.exit.count, ExitKind::shutdown};
      edit.update(group.member_name(index), member);
      continue;
    }
    const bool temporary = group.spec.members[index].restart == actor::Restart::temporary;
    if (action == Supervisor::Action::Kind::ask && member.record.policy.is_job()) {
      ask_job(group.member_name(index), member, temporary);
      continue;
    }
    if (action == Supervisor::Action::Kind::ask) {
      ask(group.member_name(index), member, shutdown_time(group, index), temporary);
      continue;
    }
    const bool stops = action != Supervisor::Action::Kind::retire;
    if (stops)
      mark_exited(member.record, ExitKind::shutdown,
                  action == Supervisor::Action::Kind::force ? kOverdueShutdown : "");
    member.record.exit.is_final = !stops || temporary;
    edit.release(group.member_name(index), member);
  }
  if (group.spec.failure != supervisor_->failure()) {
    group.spec.failure = supervisor_->failure();
    log(LogLevel::error, "the supervisor of {} gave up: {:?}", group_label(name_), group.spec.failure);
    edit.put(group.key(), codec::encode(group.spec));
  }
  if (edit.empty() && group.spec.type == GroupKind::standby && group.has(0)) {
    const std::vector<NodeId> standbys = choose_standbys(group);
    if (std::exchange(group.members[0].record.policy.standbys, standbys) != standbys)
      edit.update(name_, group.members[0]);
  }
  if (edit.empty()) {
    const TimeNs due = supervisor_->next_due();
    const TimeNs balances_at = co_await rebalance(cx, group);
    co_return std::min({balances_at, forgets_at, due == kNever ? kNever : due - rt::skipped_time()});
  }
  ASPEN_CO_TRY(const uint64_t revision, co_await edit.commit(cx, store_));
  if (revision != 0) restarts_ += restarts;
  co_return revision != 0 ? 0 : cx.after(kRetryDelayMax);
}

TimeNs Controller::mark_forgotten(Group& group, TimeNs now) {
  const std::set<uint64_t> keys = forgettable(group);
  std::erase_if(forgotten_at_, [&keys](const auto& one) { return !keys.contains(one.first); });
  TimeNs next = kNever;
  for (const uint64_t key : keys) {
    const TimeNs at = forgotten_at_.try_emplace(key, now + kEndedChildTime).first->second;
    if (at <= now) std::ranges::find(group.spec.tree->nodes, key, &TreeNode::key)->removing = true;
    next = std::min(next, at);
  }
  return next;
}

void Controller::ask(std::string name, Stored member, DurationNs time, bool is_final) {
  services_.tasks.spawn("child shutdown",
                        [&services = services_, name = std::move(name), member = std::move(member), time,
                         is_final](rt::Cx& cx) -> rt::Task<Result<>> {
                          co_await ask_to_shut_down(cx, services, name, member, time, is_final);
                          co_return Result<>();
                        });
}

void Controller::ask_job(std::string name, const Stored& member, bool is_final) {
  services_.tasks.spawn(
      "job shutdown",
      [&services = services_, name = std::move(name), life = member.life, exits = member.record.exit.count,
       is_final](rt::Cx& cx) -> rt::Task<Result<>> {
        for (uint64_t written = 0; written == 0;) {
          ASPEN_CO_TRY(Stored stored, co_await services.storage(name, life).read(cx));
          if (!is_alive(stored) || stored.record.exit.count != exits) break;
          stored.record.forced = true;
          stored.record.exit.is_final = is_final;
          ASPEN_CO_TRY(written, co_await Edit().update(name, stored).commit(cx, *services.node.store));
        }
        co_return Result<>();
      });
}

rt::Task<Result<>> Controller::start_member(rt::Cx& cx, const Group& group, size_t index, Edit& edit) {
  const std::string name = group.member_name(index);
  Stored member = group.members[index];
  ASPEN_TEST_ASSERT(!group.has(index) || !is_alive(member));
  if (member.exists()) {
    ASPEN_CO_CHECK(co_await revive(cx, services_, member.record));
  } else {
    if (ASPEN_MUTANT("fleet-replaces-no-member")) co_return Result<>();
    if (member.life != 0 && !member.owner)
      ASPEN_CO_CHECK(co_await services_.storage(name).erase(cx, member.revision));
    member = {group.new_record(index)};
  }
  if (!member.record.policy.is_job() && (member.life == 0 || member.record.exit.kind == ExitKind::lost)) {
    const Result<NodeId> host = co_await services_.placer->choose(cx, name, member.record, {});
    if (host) member.record.host = *host;
  }
  edit.release(name, member);
  co_return Result<>();
}

std::vector<NodeId> Controller::choose_standbys(const Group& group) const {
  const Record& record = group.members[0].record;
  const Placer& placer = *services_.placer;
  if (!group.members[0].hosted() || record.phase != Phase::running) return record.policy.standbys;
  Peers providers = placer.providers(record);
  // A standby processes the same events.
  std::erase_if(providers, [&](const mesh::Peer* peer) {
    return offer_of(*peer, record.kind).version != record.notes.version;
  });
  std::vector<NodeId> chosen;
  HostCounts copies{{record.host, 1}};
  const auto add = [&](const NodeId& node) {
    if (chosen.size() < group.spec.standbys && copies.emplace(node, 1).second) chosen.push_back(node);
  };
  for (const NodeId& node : record.policy.standbys) {
    if (std::ranges::count(providers, node, &mesh::Peer::id) > 0 &&
        placer.rules().state(node) != NodeState::draining)
      add(node);
  }
  Peers peers = eligible(providers, name_, record, placer.rules()).value_or(Peers());
  while (chosen.size() < group.spec.standbys && !peers.empty()) {
    std::vector<Cost> costs = spread_costs(peers, providers, copies, record.policy.placement.spread);
    for (size_t i = 0; i < peers.size(); ++i) costs[i].load = placer.loads().load(peers[i]->id());
    const auto best = peers.begin() + (std::ranges::min_element(costs) - costs.begin());
    add((*best)->id());
    peers.erase(best);
  }
  return chosen;
}

std::optional<std::pair<size_t, NodeId>> Controller::find_move(const Group& group) const {
  const Placer& placer = *services_.placer;
  HostCounts counts;
  std::map<NodeId, size_t> last_member;
  for (size_t i = 0; i < group.members.size(); ++i) {
    const Stored& member = group.members[i];
    if (!group.has(i) || !is_alive(member)) continue;
    if (!member.hosted() || member.record.phase != Phase::running) return {};
    ++counts[member.record.host];
    last_member[member.record.host] = i;
  }
  for (const auto& [host, index] : last_member) {
    const Record& record = group.members[index].record;
    const Peers providers = placer.providers(record);
    Peers peers = eligible(providers, group.member_name(index), record, placer.rules()).value_or(Peers());
    std::erase_if(peers, [&](const mesh::Peer* peer) {
      const KindOffer offer = offer_of(*peer, record.kind);
      return peer->id() != host && (offer.failing || offer.version < record.notes.version);
    });
    const auto current = std::ranges::find(peers, host, &mesh::Peer::id);
    if (current == peers.end() || (*current)->state != mesh::State::alive) continue;
    --counts[host];
    const std::vector<Cost> costs = spread_costs(peers, providers, counts, record.policy.placement.spread);
    ++counts[host];
    const auto best = std::ranges::min_element(costs);
    if (*best < *(costs.begin() + (current - peers.begin())))
      return std::pair(index, (*(peers.begin() + (best - costs.begin())))->id());
  }
  return {};
}

rt::Task<TimeNs> Controller::rebalance(rt::Cx& cx, const Group& group) {
  const auto move = group.spec.type == GroupKind::replica ? find_move(group) : std::nullopt;
  if (!move) co_return kNever;
  if (cx.now() < rebalance_at_) co_return rebalance_at_;
  const Result<> moved = co_await within(cx, kRebalanceTimeMax, [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await Control(services_, group.member_name(move->first)).migrate(task, move->second));
    co_return Result<>();
  });
  if (moved) rebalance_backoff_.reset();
  rebalance_at_ = cx.after(moved ? 0 : rebalance_backoff_.next());
  co_return 0;
}

}  // namespace aspen::daemon
