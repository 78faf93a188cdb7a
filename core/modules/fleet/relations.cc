#include "core/modules/fleet/relations.h"

#include "core/base/crc32c.h"
#include "core/modules/daemon/control.h"
#include "core/modules/daemon/sender.h"
#include "core/modules/fleet/job_records.h"

namespace aspen::daemon {
namespace {

constexpr uint64_t kStoppedSequence = INT64_MAX;  // after every exit

// The exit of `target` that the holder of `relation` has not handled.
std::optional<Exit> unseen_exit(const Relation& relation, const Stored& target) {
  if (!target.exists() || target.life != relation.life) return Exit{kStoppedSequence, ExitKind::stopped};
  return target.record.exit.count > relation.seen ? std::optional(target.record.exit) : std::nullopt;
}

uint64_t cause_of(const std::string& name, uint64_t life, const Exit& exit) {
  return exit.cause != 0 ? exit.cause : (life << 32U) | crc32c(fmt::format("{} {}", name, exit.count));
}

// A daemon holds at most one link and one monitor to another.
auto find_relation(Record& record, const std::string& target, Relation::Kind kind) {
  return std::ranges::find_if(record.policy.relations, [&](const Relation& one) {
    return one.target == target && (one.kind == Relation::Kind::monitor) == (kind == Relation::Kind::monitor);
  });
}

void drop_relation(Record& record, const std::string& target, Relation::Kind kind) {
  const auto found = find_relation(record, target, kind);
  if (found != record.policy.relations.end()) record.policy.relations.erase(found);
}

// If the target has exited already, that exit is delivered.
Result<> add_relation(const Services& services, const std::string& name, Record& record,
                      const std::string& other, const Stored& target, Relation::Kind kind) {
  const auto found = find_relation(record, other, kind);
  if (found != record.policy.relations.end() && found->life == target.life) return {};
  drop_relation(record, other, kind);
  if (record.policy.relations.size() >= kRelationsMax)
    return fail(Code::LIMIT_EXCEEDED, "{} has the maximum of {} links and monitors", label(name),
                kRelationsMax);
  if (const mesh::Peer* host = services.mesh.peer(record.host)) {
    if (const Result<> able = check_daemon(host->membership, other); !able)
      return fail(able.error().code, "the host of {} {}", label(name), able.error().message);
  }
  const uint64_t exits = target.record.exit.count;
  record.policy.relations.push_back(
      {other, target.life, kind, is_alive(target) || exits == 0 ? exits : exits - 1});
  return {};
}

// A name that no daemon has may be that of a job, which then gets a record.
rt::Task<Result<Stored>> find_party(rt::Cx& cx, Services& services, Party party) {
  for (Storage storage = services.storage(party.name, party.life);;) {
    Result<Stored> found = co_await storage.find(cx);
    if (found && is_adopted_job(found->record)) {
      // The leader erases it when its relations have been told.
      ASPEN_CO_TRY(const bool is_outdated, co_await services.jobs->is_outdated(cx, *found));
      if (!is_outdated) co_return found;
      ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
      continue;
    }
    if (found || found.error().code != Code::NOT_FOUND || party.life != 0 ||
        !party.name.ends_with(kJobSuffix))
      co_return found;
    const std::string id = party.name.substr(0, party.name.size() - kJobSuffix.size());
    Result<Record> record = co_await services.jobs->record_for(cx, id);
    if (!record && record.error().code == Code::INVALID_ARGUMENT) co_return found;
    ASPEN_CO_CHECK(record);
    ASPEN_CO_TRY(const uint64_t written,
                 co_await Edit().update(party.name, {*record}).commit(cx, *services.node.store));
    if (written == 0) ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMin));
  }
}

}  // namespace

rt::Task<Result<>> relate(rt::Cx& cx, Services& services, Party watcher, Party target, Relation::Kind kind,
                          bool remove) {
  const std::string& name = watcher.name;
  const std::string& other = target.name;
  ASPEN_CO_CHECK(check_daemon(services.node.identity.membership, name));
  ASPEN_CO_CHECK(check_daemon(services.node.identity.membership, other));
  if (name == other)
    co_return fail(Code::INVALID_ARGUMENT, "{} cannot link to or monitor itself", label(name));
  ASPEN_CO_CHECK(co_await services.mesh.enter(cx));
  for (Storage others = services.storage(other, target.life);;) {
    ASPEN_CO_TRY(Stored first, co_await find_party(cx, services, watcher));
    ASPEN_CO_TRY(Stored second, co_await (remove ? others.read(cx) : find_party(cx, services, target)));
    for (const Stored* party : {&first, &second}) {
      if (party->record.policy.is_job()) ASPEN_CO_CHECK(services.jobs->check_kind(party->record.kind));
    }
    const bool mutual = kind != Relation::Kind::monitor && second.exists();
    if (remove) {
      drop_relation(first.record, other, kind);
      drop_relation(second.record, name, kind);
    } else {
      ASPEN_CO_CHECK(add_relation(services, name, first.record, other, second, kind));
      find_relation(first.record, other, kind)->kind = kind;
      if (mutual)
        ASPEN_CO_CHECK(add_relation(services, other, second.record, name, first, Relation::Kind::link));
    }
    Edit edit;
    if (mutual || (second.exists() && is_adopted_job(second.record))) edit.update(other, second);
    ASPEN_CO_TRY(const uint64_t written, co_await edit.update(name, first).commit(cx, *services.node.store));
    if (written != 0) co_return Result<>();
  }
}

rt::Task<Result<>> kill_daemon(rt::Cx& cx, Services& services, std::string name, std::string message,
                               uint64_t life) {
  ASPEN_CO_CHECK(check_daemon(services.node.identity.membership, name));
  if (message.size() > kReasonBytesMax)
    co_return fail(Code::LIMIT_EXCEEDED, "the exit message is {} bytes; at most {}", message.size(),
                   kReasonBytesMax);
  for (uint64_t written = 0; written == 0;) {
    ASPEN_CO_TRY(Stored stored, co_await services.storage(name, life).find(cx));
    if (!is_alive(stored)) break;
    mark_exited(stored.record, ExitKind::killed, message);
    ASPEN_CO_TRY(written, co_await Edit().release(name, stored).commit(cx, *services.node.store));
  }
  co_return Result<>();
}

rt::Task<Result<>> replace_revoked_authors(rt::Cx& cx, Services& services, std::string name, uint64_t life) {
  Control control(services, name, life);
  co_return co_await control.become_author(cx, [&](const Stored& stored, const std::string& pattern) {
    const auto found = stored.authorities.find(pattern);
    return found != stored.authorities.end() && found->second.is_revoked(services.authors);
  });
}

rt::Task<Result<>> resume_daemon(rt::Cx& cx, Services& services, std::string name, uint64_t life) {
  ASPEN_CO_CHECK(check_daemon(services.node.identity.membership, name));
  ASPEN_CO_CHECK(co_await replace_revoked_authors(cx, services, name, life));
  for (uint64_t written = 0; written == 0;) {
    ASPEN_CO_TRY(Stored stored, co_await services.storage(name, life).find(cx));
    if (is_alive(stored)) break;
    ASPEN_CO_CHECK(co_await revive(cx, services, stored.record));
    ASPEN_CO_TRY(written, co_await Edit().release(name, stored).commit(cx, *services.node.store));
  }
  co_return Result<>();
}

rt::Task<Result<>> revive(rt::Cx& cx, Services& services, Record& record) {
  record.phase = Phase::recovering;
  record.exit.is_final = false;
  if (record.policy.is_job()) record.forced = false;
  for (Relation& relation : std::exchange(record.policy.relations, {})) {
    if (relation.kind == Relation::Kind::link) {
      ASPEN_CO_TRY(const Stored target, co_await services.storage(relation.target).read(cx));
      if (!target.exists() || target.life != relation.life) continue;
      relation.seen = target.record.exit.count;
    }
    record.policy.relations.push_back(std::move(relation));
  }
  co_return Result<>();
}

void ExitRelay::on_record(const std::string& name, const Stored& stored) {
  for (auto it = watchers_.lower_bound({name, ""}); it != watchers_.end() && it->first == name; ++it) {
    for (const Relation& relation : relations_.at(it->second)) {
      if (relation.target == name && unseen_exit(relation, stored)) schedule(it->second);
    }
  }
  const auto before = relations_.extract(name);
  if (before) {
    for (const Relation& relation : before.mapped()) watchers_.erase({relation.target, name});
  }
  const std::vector<Relation>& relations = stored.record.policy.relations;
  const bool is_mine = host_ != nullptr ? stored.record.host == services_.id()
                                        : stored.record.policy.is_job() && !ASPEN_MUTANT("job-ignores-links");
  if (relations.empty() || !is_alive(stored) || !is_mine) return;
  relations_[name] = relations;
  for (const Relation& relation : relations) watchers_.emplace(relation.target, name);
  const bool unchecked = !before || before.mapped() != relations;
  if (unchecked && !ASPEN_MUTANT("fleet-misses-exits-while-down")) schedule(name);
}

void ExitRelay::schedule(const std::string& name) {
  if (!running_.insert_or_assign(name, true).second) return;
  services_.tasks.spawn("daemon exit relay", [this, name](rt::Cx& cx) -> rt::Task<Result<>> {
    while (std::exchange(running_.at(name), false) && relations_.contains(name)) {
      const Result<bool> delivered = co_await deliver(cx, name);
      if (!delivered) ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
      if (delivered.value_or(true)) running_.at(name) = true;
    }
    running_.erase(name);
    co_return Result<>();
  });
}

// A daemon drops a repeated event, so it does not matter if `edit` fails. A job's signal is part of it.
rt::Task<Result<>> ExitRelay::notify(rt::Cx& cx, const std::string& name, const Stored& stored,
                                     const Relation& relation, const std::string& source, const Exit& exit,
                                     Edit& edit) {
  if (host_ == nullptr) {
    if (stored.record.phase != Phase::running) co_return fail(Code::UNAVAILABLE, "its job has not begun");
    ASPEN_CO_TRY(kv::Op signal, services_.jobs->exit_signal(stored, source, exit));
    edit.add(std::move(signal));
    co_return Result<>();
  }
  const EventKind kind = relation.kind == Relation::Kind::trap ? EventKind::exit : EventKind::down;
  const std::shared_ptr<Instance> instance = host_->find(name);
  if (!instance || instance->owner() != stored.owner)
    co_return fail(Code::UNAVAILABLE, "it does not run here");
  ASPEN_CO_CHECK(co_await instance->signal(cx, kind, source, exit_text(exit), relation.life, exit.count));
  co_return Result<>();
}

rt::Task<Result<bool>> ExitRelay::deliver(rt::Cx& cx, std::string name) {
  ASPEN_CO_TRY(Stored stored, co_await services_.storage(name).read(cx));
  // It may be restarted before this host's view shows that it exited.
  if (!is_alive(stored)) co_return fail(Code::UNAVAILABLE, "it has exited");
  Record& record = stored.record;
  for (Relation& relation : record.policy.relations) {
    ASPEN_CO_TRY(const Stored target, co_await services_.storage(relation.target).read(cx));
    const std::optional<Exit> exit = unseen_exit(relation, target);
    if (!exit) continue;
    const uint64_t cause = cause_of(relation.target, relation.life, *exit);
    const std::string source = party_name(relation.target, target.record);
    Edit edit;
    if (relation.kind != Relation::Kind::link) {
      ASPEN_CO_CHECK(co_await notify(cx, name, stored, relation, source, *exit, edit));
    } else if (exit->kind != ExitKind::normal && cause != cause_of(name, stored.life, record.exit)) {
      mark_exited(record, ExitKind::linked,
                  exit->kind == ExitKind::linked ? exit->message : source + ": " + exit_text(*exit));
      record.exit.cause = cause;
    }
    relation.seen = exit->count;
    if (exit->kind == ExitKind::stopped ||
        (is_adopted_job(target.record) && !ASPEN_MUTANT("job-exit-comes-twice")))
      drop_relation(record, relation.target, relation.kind);
    is_alive(stored) ? edit.update(name, stored) : edit.release(name, stored);
    ASPEN_CO_CHECK(co_await edit.commit(cx, *services_.node.store));
    co_return true;
  }
  co_return false;
}

}  // namespace aspen::daemon
