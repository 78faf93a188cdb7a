#include "core/modules/fleet/fleet.h"

#include "core/modules/fleet/attribution.h"
#include "core/modules/fleet/groups.h"
#include "core/modules/fleet/monitors.h"
#include "core/modules/fleet/operator.h"
#include "core/modules/fleet/tree.h"
#include "core/modules/fleet/view.h"

namespace aspen::daemon {

Result<Group> sized_group(GroupKind type, const std::string& kind, const std::string& name, uint32_t size,
                          const GroupOptions& options) {
  Group group{name, {type, kSupervisorDefaults, options.is_volatile}};
  group.spec.members.push_back(
      {.id = {}, .kind = kind, .placement = {options.tags, options.spread, options.where}});
  ASPEN_CHECK(set_size(group, size));
  return group;
}

struct Fleet::Parts {
  explicit Parts(Daemons& owner) : daemons(owner) {}

  // A member that was removed, or is being replaced, has not taken the event; so another attempt is safe.
  rt::Task<Result<Bytes>> deliver(rt::Cx& cx, std::string name, Bytes data, Bytes key, EventOptions options,
                                  bool wants_reply, uint64_t life) {
    for (rt::Backoff backoff = kRetries;;) {
      ASPEN_CO_TRY(const GroupClient::Member member, co_await groups.route(cx, name, key, life));
      // The route may be out of date, and a later group's members have the same names.
      options.life = life != 0 ? member.life : 0;
      Result<Bytes> reply;
      if (wants_reply) {
        reply = co_await daemons.call_with(member.name, data, options)(cx);
      } else if (const Result<> sent = co_await daemons.send_with(member.name, data, options)(cx); !sent) {
        reply = std::unexpected(sent.error());
      }
      if (reply || reply.error().code != Code::NOT_FOUND || reply.error().applied != Applied::NO)
        co_return reply;
      groups.forget_route(name);
      ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
    }
  }

  Daemons& daemons;
  Services& services = daemons.services();
  Placer placer{services};
  Drainer drainer{services, daemons.host()};
  View view{services, daemons.host()};
  GroupClient groups{services};
  Monitors monitors{services};
  Operator orders{services};
};

Fleet::Fleet(Daemons& daemons) : parts_(std::make_unique<Parts>(daemons)) {
  parts_->services.placer = &parts_->placer;
  parts_->services.drainer = &parts_->drainer;
  parts_->services.mesh.listen([this](const mesh::Change& change) { parts_->view.on_peer(change); });
}

Fleet::~Fleet() = default;

rt::Task<Result<>> Fleet::stop(rt::Cx& cx) {
  parts_->drainer.stop();
  return parts_->view.close(cx);
}

module::Counters Fleet::status() const {
  module::Counters counters = parts_->view.status();
  counters["monitors"] = parts_->monitors.size();
  return counters;
}

// Silent unless a supervisor has given up.
rt::Task<std::vector<module::Diagnosis>> Fleet::find_problems(rt::Cx& cx, DurationNs patience) {
  constexpr size_t kShownMax = 20;
  module::Diagnosis found{.check = "supervisors", .summary = {}};
  const auto list = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (std::string after; found.problems.size() < kShownMax;) {
      ASPEN_CO_TRY(const std::vector<Group> page, co_await parts_->groups.list(task, after));
      if (page.empty()) break;
      for (const Group& one : page) {
        if (one.spec.failure.empty() || found.problems.size() == kShownMax) continue;
        found.problems.push_back(
            {true, fmt::format("{} has given up: {:?}", group_label(one.name), one.spec.failure),
             "fix the cause, and run `aspen daemon group resume`"});
      }
      after = page.back().name;
    }
    co_return Result<>();
  };
  if (patience > 0) std::ignore = co_await within(cx, patience, list);
  co_return std::vector(found.problems.empty() ? 0 : 1, found);
}

Result<bool> Fleet::attribute(const crypto::Membership& writer, const Rows& rows,
                              kv::Transaction& transaction) const {
  return attribute_daemons(parts_->services.authors, writer, rows, transaction);
}

rt::Task<Result<std::vector<module::Belonging>>> Fleet::made_by(rt::Cx& cx, std::string ticket_id,
                                                                size_t count_max) {
  std::vector<module::Belonging> found;
  for (std::string after; found.size() < count_max;) {
    ASPEN_CO_TRY(const std::vector<Group> page, co_await parts_->groups.list(cx, after));
    if (page.empty()) break;
    for (const Group& one : page) {
      if (one.authority && one.authority->depends_on(ticket_id) && found.size() < count_max)
        found.push_back({"daemon group", one.name, "stopped"});
    }
    after = page.back().name;
  }
  co_return found;
}

void Fleet::set_job_side(JobSide& side) {
  parts_->services.jobs = &side;
}

void Fleet::keep_jobs() {
  parts_->view.keep_jobs();
}

Operator& Fleet::orders() {
  return parts_->orders;
}

void Fleet::close_exits(uint64_t id) {
  parts_->monitors.close(id);
}

rt::Task<Result<GroupInfo>> Fleet::supervise(rt::Cx& cx, std::string name, std::vector<std::string> children,
                                             std::vector<std::string> kinds, SupervisorOptions options) {
  ASPEN_CO_TRY(GroupSpec spec, supervisor_spec(children, kinds, options));
  co_return co_await parts_->groups.create(cx, {name, std::move(spec)});
}

rt::Task<Result<GroupInfo>> Fleet::replica_group(rt::Cx& cx, std::string kind, std::string name,
                                                 uint32_t size, GroupOptions options) {
  ASPEN_CO_TRY(Group group, sized_group(GroupKind::replica, kind, name, size, options));
  co_return co_await parts_->groups.create(cx, std::move(group));
}

rt::Task<Result<GroupInfo>> Fleet::standby_group(rt::Cx& cx, std::string kind, std::string name,
                                                 uint32_t size, GroupOptions options) {
  ASPEN_CO_TRY(Group group, sized_group(GroupKind::standby, kind, name, size, options));
  co_return co_await parts_->groups.create(cx, std::move(group));
}

rt::Task<Result<GroupInfo>> Fleet::fork_group(rt::Cx& cx, std::string parent, std::string name, uint32_t size,
                                              GroupOptions options) {
  ASPEN_CO_TRY(Group group, sized_group(GroupKind::fork, "", name, size, options));
  co_return co_await parts_->groups.fork(cx, std::move(group), parent, options.parent_life);
}

rt::Task<Result<GroupInfo>> Fleet::create(rt::Cx& cx, Group group, std::string parent, uint64_t parent_life) {
  if (group.spec.type != GroupKind::fork) return parts_->groups.create(cx, std::move(group));
  return parts_->groups.fork(cx, std::move(group), std::move(parent), parent_life);
}

rt::Task<Result<GroupInfo>> Fleet::resize(rt::Cx& cx, std::string name, uint32_t size, uint64_t life) {
  return parts_->groups.resize(cx, std::move(name), size, life);
}

rt::Task<Result<GroupInfo>> Fleet::add_children(rt::Cx& cx, std::string name,
                                                std::vector<std::string> children,
                                                std::vector<std::string> kinds, ChildOptions options) {
  return parts_->groups.add(cx, std::move(name), std::move(children), std::move(kinds), std::move(options));
}

rt::Task<Result<>> Fleet::remove_child(rt::Cx& cx, std::string name, std::string child, uint64_t life) {
  return parts_->groups.remove(cx, std::move(name), std::move(child), life);
}

rt::Task<Result<GroupInfo>> Fleet::group(rt::Cx& cx, std::string name, uint64_t life) {
  ASPEN_CO_TRY(const Group found, co_await parts_->groups.inspect(cx, name, life));
  co_return parts_->groups.describe(found);
}

rt::Task<Result<std::vector<GroupInfo>>> Fleet::groups(rt::Cx& cx, std::string after) {
  ASPEN_CO_TRY(const std::vector<Group> page, co_await parts_->groups.list(cx, std::move(after)));
  std::vector<GroupInfo> infos;
  for (const Group& one : page) infos.push_back(parts_->groups.describe(one));
  co_return infos;
}

rt::Task<Result<std::vector<MemberInfo>>> Fleet::members(rt::Cx& cx, std::string name, uint64_t life) {
  return parts_->groups.members(cx, std::move(name), life);
}

rt::Task<Result<Bytes>> Fleet::call(rt::Cx& cx, std::string name, Bytes data, Bytes key,
                                    module::Headers headers, bool headers_optional, uint64_t life) {
  EventOptions options{.headers = std::move(headers), .headers_optional = headers_optional};
  return parts_->deliver(cx, std::move(name), std::move(data), std::move(key), std::move(options), true,
                         life);
}

rt::Task<Result<>> Fleet::send(rt::Cx& cx, std::string name, Bytes data, Bytes key, module::Headers headers,
                               bool headers_optional, uint64_t life) {
  EventOptions options{.headers = std::move(headers), .headers_optional = headers_optional};
  ASPEN_CO_CHECK(co_await parts_->deliver(cx, name, std::move(data), key, std::move(options), false, life));
  co_return Result<>();
}

rt::Task<Result<>> Fleet::resume_group(rt::Cx& cx, std::string name, uint64_t life) {
  return parts_->groups.resume(cx, std::move(name), life);
}

rt::Task<Result<>> Fleet::stop_group(rt::Cx& cx, std::string name, uint64_t life) {
  co_await parts_->groups.wind_down(cx, name, life);
  co_return co_await parts_->groups.stop(cx, std::move(name), life);
}

rt::Task<Result<>> Fleet::link(rt::Cx& cx, std::string name, std::string other, bool trap, uint64_t life,
                               uint64_t other_life) {
  return relate(cx, parts_->services, {std::move(name), life}, {std::move(other), other_life},
                trap ? Relation::Kind::trap : Relation::Kind::link, false);
}

rt::Task<Result<>> Fleet::unlink(rt::Cx& cx, std::string name, std::string other, uint64_t life,
                                 uint64_t other_life) {
  return relate(cx, parts_->services, {std::move(name), life}, {std::move(other), other_life},
                Relation::Kind::link, true);
}

rt::Task<Result<>> Fleet::monitor(rt::Cx& cx, std::string name, std::string other, uint64_t life,
                                  uint64_t other_life) {
  return relate(cx, parts_->services, {std::move(name), life}, {std::move(other), other_life},
                Relation::Kind::monitor, false);
}

rt::Task<Result<>> Fleet::demonitor(rt::Cx& cx, std::string name, std::string other, uint64_t life,
                                    uint64_t other_life) {
  return relate(cx, parts_->services, {std::move(name), life}, {std::move(other), other_life},
                Relation::Kind::monitor, true);
}

rt::Task<Result<>> Fleet::kill(rt::Cx& cx, std::string name, std::string message, uint64_t life) {
  return kill_daemon(cx, parts_->services, std::move(name), std::move(message), life);
}

rt::Task<Result<>> Fleet::resume(rt::Cx& cx, std::string name, uint64_t life) {
  return resume_daemon(cx, parts_->services, std::move(name), life);
}

rt::Task<Result<uint64_t>> Fleet::open_exits(rt::Cx& cx, std::string name, uint64_t life) {
  return parts_->monitors.open(cx, std::move(name), life);
}

rt::Task<Result<std::vector<ExitInfo>>> Fleet::next_exits(rt::Cx& cx, uint64_t id) {
  return parts_->monitors.next(cx, id);
}

rt::Task<Result<std::vector<HostInfo>>> Fleet::hosts(rt::Cx& cx) {
  return orders().hosts(cx);
}

rt::Task<Result<>> Fleet::cordon(rt::Cx& cx, std::optional<NodeId> node) {
  return orders().of_default_store().apply(cx, {Order::Kind::cordon, node});
}

rt::Task<Result<>> Fleet::uncordon(rt::Cx& cx, std::optional<NodeId> node) {
  return orders().of_default_store().apply(cx, {Order::Kind::uncordon, node});
}

rt::Task<Result<HostInfo>> Fleet::drain(rt::Cx& cx, std::optional<NodeId> node) {
  Operator& of_all = orders().of_default_store();
  const HostInfo before = co_await of_all.describe(cx, node.value_or(NodeId()), NodeState::draining);
  ASPEN_CO_CHECK(co_await of_all.apply(cx, {Order::Kind::drain, node}));
  if (before.daemons > 0) co_return before;
  co_return co_await of_all.describe(cx, *node, NodeState::draining);
}

rt::Task<Result<HostInfo>> Fleet::drain_wait(rt::Cx& cx, std::optional<NodeId> node, uint64_t daemons) {
  return orders().of_default_store().wait_for_progress(cx, node.value_or(NodeId()), daemons);
}

rt::Task<Result<Rebalanced>> Fleet::rebalance(rt::Cx& cx, std::string kind) {
  return daemon::rebalance(cx, parts_->services, std::move(kind));
}

rt::Task<Result<>> Fleet::hand_over(rt::Cx& cx) {
  return parts_->drainer.hand_over(cx);
}

}  // namespace aspen::daemon
