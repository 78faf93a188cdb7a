#include "core/modules/fleet/groups.h"

#include "core/base/codes.h"
#include "core/base/hash.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/daemon/sender.h"
#include "core/modules/daemon/snapshots.h"
#include "core/modules/daemon/trouble.h"
#include "core/modules/fleet/child_terms.h"
#include "core/modules/fleet/relations.h"

namespace aspen::daemon {
namespace {

void remove_members(const Group& group, size_t first, Edit& edit) {
  for (size_t i = first; i < group.members.size(); ++i) {
    if (group.has(i) || !group.members[i].exists()) edit.remove(group.member_name(i), group.members[i]);
  }
}

std::unexpected<Error> left_unfinished(const std::string& name, const Error& why) {
  return std::unexpected(Error(why.code, Applied::MAYBE,
                               fmt::format("{} is stored, but not all of its members have started: {}",
                                           group_label(name), why.message)));
}

Result<Group> with_life(Result<Group> group, uint64_t life) {
  if (!group || life == 0 || group->life == life) return group;
  return std::unexpected(made_again(group_label(group->name)));
}

MemberInfo describe_member(const Group& group, size_t index) {
  MemberInfo info{.name = group.member_name(index), .phase = "stopped"};
  if (!group.has(index)) return info;
  const Stored& member = group.members[index];
  if (member.hosted() && is_alive(member)) info.host = member.record.host;
  info.phase = phase_of(member);
  info.exits = member.record.exit.count;
  if (member.record.policy.is_job() && member.record.exit_position != 0)
    info.job = fmt::format("{}/{}", member.record.kind, member.record.exit_position);
  if (info.exits > 0) info.last_exit = exit_text(member.record.exit);
  return info;
}

}  // namespace

Result<> set_size(Group& group, uint32_t size) {
  GroupSpec& spec = group.spec;
  const size_t size_max = spec.type == GroupKind::standby ? kStandbysMax + 1 : kMembersMax;
  if (size == 0 || size > size_max) {
    return fail(size == 0 ? Code::INVALID_ARGUMENT : Code::LIMIT_EXCEEDED,
                "the size of {} is {}; use 1 to {}", group_label(group.name), size, size_max);
  }
  if (spec.type == GroupKind::standby) {
    spec.standbys = size - 1;
    return {};
  }
  spec.members.resize(size, MemberSpec(spec.members[0]));
  for (size_t i = 0; i < size; ++i) spec.members[i].id = std::to_string(i);
  return {};
}

rt::Task<Result<Group>> GroupClient::read(rt::Cx& cx, std::string name, uint64_t life) {
  ASPEN_CO_CHECK(module::check_name("group name", name));
  ASPEN_CO_CHECK(check_daemon(services_.node.identity.membership, name));
  co_return with_life(co_await read_group(cx, store_, name), life);
}

rt::Task<Result<Group>> GroupClient::inspect(rt::Cx& cx, std::string name, uint64_t life) {
  ASPEN_CO_CHECK(module::check_name("group name", name));
  ASPEN_CO_CHECK(check_daemon_or_admin(services_.node.identity.membership, name));
  co_return with_life(co_await read_group(cx, store_, name), life);
}

GroupInfo GroupClient::describe(const Group& group) const {
  GroupInfo info = group.info();
  if (group.is_revoked(services_.authors))
    info.failure = "the ticket that made it was revoked; resume it with another ticket, or stop it";
  return info;
}

rt::Task<Result<>> GroupClient::add_members(rt::Cx& cx, Group& group, size_t first, Edit& edit) {
  ASPEN_CO_CHECK(group.check());
  ASPEN_CO_CHECK(co_await add_terms(cx, services_.node, group, first));
  ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
  ASPEN_CO_CHECK(co_await read_members(cx, store_, group));
  for (size_t i = first; i < group.members.size(); ++i) {
    const std::string name = group.member_name(i);
    Stored& member = group.members[i];
    if (group.has(i) && group.life != 0) continue;  // a concurrent resize, which makes `edit` fail
    if (member.exists())
      co_return fail(Code::ALREADY_EXISTS, "{} already exists; stop it, or give the group another name",
                     label(name));
    if (member.life != 0 && !member.owner)
      std::ignore = co_await services_.storage(name).erase(cx, member.revision);
    member = {group.new_record(i)};
    if (member.record.policy.is_job()) {
      ASPEN_CO_CHECK(services_.jobs->check_kind(member.record.kind));
    } else {
      ASPEN_CO_TRY(member.record.host, co_await services_.placer->choose(cx, name, member.record, {}));
    }
    if (group.spec.type == GroupKind::supervisor) {  // which starts them in order
      member.record.phase = Phase::exited;
      member.record.exit.kind = ExitKind::shutdown;
    }
    if (group.spec.type != GroupKind::fork) edit.update(name, member);
  }
  edit.expect(group.key(), group.revision).put(group.key(), codec::encode(group.spec));
  co_return Result<>();
}

rt::Task<Result<>> GroupClient::store_new(rt::Cx& cx, Group& group) {
  while (group.life == 0) {
    const Result<Group> found = co_await read(cx, group.name, 0);
    if (found)
      co_return fail(Code::ALREADY_EXISTS, "{} already exists; use it, or stop it first",
                     group_label(group.name));
    if (found.error().code != Code::NOT_FOUND) co_return std::unexpected(found.error());
    Edit edit;
    ASPEN_CO_CHECK(co_await add_members(cx, group, 0, edit));
    edit.put(authority_key(group.key()), codec::encode(services_.authority()));
    if (group.on_creation) group.on_creation(edit);
    ASPEN_CO_TRY(group.life, co_await edit.commit(cx, store_));
  }
  forget_route(group.name);
  co_return Result<>();
}

rt::Task<Result<>> GroupClient::wait_started(rt::Cx& cx, std::string name, uint64_t life, uint64_t after,
                                             uint64_t last) {
  for (rt::Backoff backoff = kRetries;;) {
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next() / 4));
    ASPEN_CO_TRY(const Group group, co_await read(cx, name, life));
    if (!group.spec.failure.empty()) co_return fail(code::REMOTE_ERROR, "{}", group.spec.failure);
    bool started = true;
    for (const auto& [key, slot] : layout_of(group)) {
      if (key > last || slot.node.nested) continue;
      const Record& record = group.members[slot.members[0]].record;
      // A job waits for a worker, and the later children for it.
      if (record.policy.is_job() && (key > after || record.phase == Phase::recovering)) break;
      if (key <= after) continue;
      if (record.failure) co_return std::unexpected(*record.failure);
      started = started && (record.phase == Phase::running || record.exit.is_final);
    }
    if (started) co_return Result<>();
  }
}

rt::Task<Result<GroupInfo>> GroupClient::create(rt::Cx& cx, Group group) {
  ASPEN_CO_CHECK(co_await store_new(cx, group));
  const Result<> started = co_await wait_started(cx, group.name, group.life, 0);
  if (started) co_return group.info();
  if (started.error().code == code::REMOTE_ERROR && co_await stop(cx, group.name, group.life))
    co_return std::unexpected(started.error());
  co_return left_unfinished(group.name, started.error());
}

rt::Task<Result<GroupInfo>> GroupClient::fork(rt::Cx& cx, Group group, std::string parent,
                                              uint64_t parent_life) {
  ASPEN_CO_CHECK(check_daemon(services_.node.identity.membership, parent));
  ASPEN_CO_TRY(const Stored origin, co_await services_.storage(parent, parent_life).find(cx));
  for (MemberSpec& member : group.spec.members) {
    member.kind = origin.record.kind;
    member.restart = actor::Restart::transient;  // the state of one that was stopped is gone
  }
  ASPEN_CO_TRY(const Snapshot snapshot, co_await save_snapshot(cx, services_, parent, origin.life));
  ASPEN_CO_CHECK(co_await store_new(cx, group));
  for (size_t i = 0; i < group.members.size(); ++i) {
    const auto spawned = co_await spawn_from(cx, services_, group.member_name(i), group.new_record(i),
                                             group.members[i].record.host, snapshot);
    if (spawned) continue;
    const Result<> undone = co_await stop(cx, group.name, group.life);
    co_return undone ? std::unexpected(spawned.error()) : left_unfinished(group.name, spawned.error());
  }
  forget_route(group.name);
  co_return group.info();
}

rt::Task<Result<GroupInfo>> GroupClient::resize(rt::Cx& cx, std::string name, uint32_t size, uint64_t life) {
  for (;;) {
    ASPEN_CO_TRY(const Group before, co_await read(cx, name, life));
    if (before.spec.type != GroupKind::replica && before.spec.type != GroupKind::standby)
      co_return fail(code::WRONG_KIND, "{} has the type {}; only replica and standby groups can be resized",
                     group_label(name), before.info().kind);
    if (before.is_revoked(services_.authors))
      co_return fail(Code::PERMISSION_DENIED, "{} cannot be resized: {}", group_label(name),
                     describe(before).failure);
    Group after = before;
    ASPEN_CO_CHECK(set_size(after, size));
    Edit edit;
    ASPEN_CO_CHECK(co_await add_members(cx, after, before.members.size(), edit));
    remove_members(before, after.members.size(), edit);
    ASPEN_CO_TRY(const uint64_t written, co_await edit.commit(cx, store_));
    if (written == 0) continue;
    co_await erase_members(cx, before, after.members.size(), written);
    const Result<> started = co_await wait_started(cx, name, before.life, before.members.size());
    forget_route(name);
    if (!started) co_return left_unfinished(name, started.error());
    co_return after.info();
  }
}

rt::Task<Result<>> GroupClient::stop(rt::Cx& cx, std::string name, uint64_t life) {
  for (;;) {
    ASPEN_CO_TRY(const Group group, co_await inspect(cx, name, life));
    Edit edit;
    edit.expect(group.key(), group.revision).erase(group.key()).erase(group.key() + '\0');
    remove_members(group, 0, edit);
    ASPEN_CO_TRY(const uint64_t written, co_await edit.commit(cx, store_));
    if (written == 0) continue;
    forget_route(name);
    co_await erase_members(cx, group, 0, written);
    co_return Result<>();
  }
}

// Hosts do the same, so a failure here is harmless.
rt::Task<void> GroupClient::erase_members(rt::Cx& cx, const Group& group, size_t first, uint64_t revision) {
  for (size_t i = first; i < group.members.size(); ++i) {
    if (group.has(i)) std::ignore = co_await services_.storage(group.member_name(i)).erase(cx, revision);
  }
}

rt::Task<Result<>> GroupClient::resume(rt::Cx& cx, std::string name, uint64_t life) {
  for (uint64_t written = 0; written == 0;) {
    ASPEN_CO_TRY(Group group, co_await read(cx, name, life));
    const bool gave_up = !std::exchange(group.spec.failure, {}).empty();
    const bool revoked = group.is_revoked(services_.authors);
    if (!gave_up && !revoked) break;
    Edit edit;
    edit.expect(group.key(), group.revision).put(group.key(), codec::encode(group.spec));
    if (revoked) edit.put(authority_key(group.key()), codec::encode(services_.authority()));
    for (size_t i = 0; revoked && i < group.members.size(); ++i) {
      if (group.has(i))
        ASPEN_CO_CHECK(
            co_await replace_revoked_authors(cx, services_, group.member_name(i), group.members[i].life));
    }
    for (size_t i = 0; gave_up && i < group.members.size(); ++i) {
      if (!group.has(i) || is_alive(group.members[i])) continue;
      Exit& exit = group.members[i].record.exit;
      const bool has_succeeded = group.members[i].record.policy.is_job() && exit.kind == ExitKind::normal;
      if (has_succeeded && group.spec.members[i].restart == actor::Restart::temporary) continue;
      exit = {exit.count, ExitKind::shutdown};
      edit.update(group.member_name(i), group.members[i]);
    }
    ASPEN_CO_TRY(written, co_await edit.commit(cx, store_));
  }
  co_return Result<>();
}

rt::Task<Result<std::vector<Group>>> GroupClient::list(rt::Cx& cx, std::string after) {
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes, listable_prefixes(services_.node.identity.membership));
  std::vector<Group> groups;
  for (const Bytes& prefix : prefixes) {
    const Span span = Span::names(module::Area::daemon_group, prefix);
    kv::RangeRequest range{std::max(span.start, Group{after}.key() + '\0'), span.end, kPageRows};
    while (groups.empty() && range.start < range.end) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await store_.range(cx, range));
      range.start = page.more ? page.continuation : range.end;
      for (const auto& [key, row] : page.entries) {
        if (Result<Group> group = parse_group(key.substr(1), row)) groups.push_back(std::move(*group));
      }
    }
  }
  for (Group& group : groups) ASPEN_CO_CHECK(co_await read_authority(cx, store_, group));
  co_return groups;
}

rt::Task<Result<std::vector<MemberInfo>>> GroupClient::members(rt::Cx& cx, std::string name, uint64_t life) {
  ASPEN_CO_TRY(const Group group, co_await inspect(cx, name, life));
  std::vector<MemberInfo> infos;
  for (const auto& [key, slot] : layout_of(group)) {
    infos.push_back(slot.node.nested ? MemberInfo{.name = slot.name, .phase = "supervisor"}
                                     : describe_member(group, slot.members[0]));
  }
  if (group.spec.type != GroupKind::standby) co_return infos;
  for (const NodeId& node : group.members[0].record.policy.standbys) {
    if (node != infos[0].host) infos.push_back({name, node, "standby"});
  }
  for (MemberInfo& info : infos) {
    if (info.host)
      info.position = (co_await consult(cx, services_, *info.host, name, Probe{})).value_or(Report{}).number;
  }
  co_return infos;
}

void GroupClient::forget_route(const std::string& name) {
  if (routes_.contains(name)) routes_.at(name).expires_at = 0;
}

rt::Task<Result<GroupClient::Member>> GroupClient::route(rt::Cx& cx, std::string name, Bytes key,
                                                         uint64_t life) {
  if (!routes_.contains(name) || routes_.at(name).expires_at <= cx.now() ||
      (life != 0 && life != routes_.at(name).life)) {
    ASPEN_CO_TRY(const Group group, co_await read(cx, name, life));
    if (group.spec.type == GroupKind::supervisor)
      co_return fail(code::WRONG_KIND, "{} is a supervisor; call one of its children", group_label(name));
    // A host that a sync does not bring has failed or left.
    const auto unknown = [this](const Stored& member) {
      return member.hosted() && services_.mesh.peer(member.record.host) == nullptr;
    };
    if (std::ranges::any_of(group.members, unknown)) ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
    // The members were read after the group, so they may be those of a successor.
    ASPEN_CO_TRY(const kv::GetReply again, co_await store_.get(cx, {group.key()}));
    const bool lives = again.record && again.record->create_revision == group.life;
    if (routes_.size() >= kRoutesMax) routes_.clear();
    Route fresh{.life = group.life,
                .expires_at = cx.after(kRouteTime),
                .turn = routes_.contains(name) ? routes_.at(name).turn : cx.env().random_u64() / 2};
    for (size_t i = 0; i < group.members.size(); ++i) {
      if (!group.has(i) && (group.spec.type == GroupKind::fork || group.members[i].exists())) continue;
      const MemberInfo member = describe_member(group, i);
      const mesh::Peer* host = member.host ? services_.mesh.peer(*member.host) : nullptr;
      fresh.all.push_back({member.name, lives && group.has(i) ? group.members[i].life : kEndedLife});
      if (host != nullptr && host->state == mesh::State::alive) fresh.healthy.push_back(fresh.all.back());
    }
    if (fresh.all.empty())
      co_return fail(Code::NOT_FOUND, "all members of {} were stopped", group_label(name));
    routes_[name] = std::move(fresh);
  }
  Route& route = routes_.at(name);
  // Rendezvous hashing: a resize moves only the keys of the added or removed members.
  if (!key.empty())
    co_return std::ranges::max(
        route.all, {}, [&](const Member& member) { return hash("aspen group key", {member.name, key}); });
  const std::vector<Member>& choices = route.healthy.empty() ? route.all : route.healthy;
  co_return choices[route.turn++ % choices.size()];
}

}  // namespace aspen::daemon
