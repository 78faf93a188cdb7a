#include "core/modules/fleet/scoped.h"

#include "core/kv/limits.h"
#include "core/module/scope_work.h"
#include "core/module/steps/step.h"
#include "core/modules/daemon/placement/shutdown.h"
#include "core/modules/fleet/groups.h"

namespace aspen::daemon {
namespace {

constexpr BytesView kScopeMark{"\0\2", 2};
constexpr BytesView kDaemonDeed{"\0\3", 2};
constexpr BytesView kGroupDeed{"\0\4", 2};

std::string scope_tag_of(const Stored& stored) {
  for (const std::string& tag : stored.record.policy.placement.tags) {
    if (stored.exists() && tag.starts_with(kScopeTag)) return tag;
  }
  return {};
}

rt::Task<Result<>> end_scoped_daemon(rt::Cx& cx, Services& services, std::string name, std::string tag) {
  Storage storage = services.storage(name);
  ASPEN_CO_TRY(const Stored stored, co_await storage.read(cx));
  if (scope_tag_of(stored) != tag) co_return Result<>();
  co_await ask_to_shut_down(cx, services, name, stored, kScopedShutdownTime, true);
  ASPEN_CO_TRY(const uint64_t written, co_await Edit().remove(name, stored).commit(cx, *services.node.store));
  services.senders.stall(name);
  if (written != 0) std::ignore = co_await storage.erase(cx, written);  // hosts do the same
  co_return Result<>();
}

// A group has the life of its deed.
rt::Task<Result<>> end_scoped_group(rt::Cx& cx, Services& services, Scoped owned) {
  ASPEN_CO_TRY(const kv::GetReply deed, co_await services.node.store->get(cx, {owned.deed_key()}));
  if (!deed.record) co_return Result<>();
  GroupClient groups(services);
  co_await groups.wind_down(cx, owned.name, deed.record->mod_revision);
  const Result<> stopped = co_await groups.stop(cx, owned.name, deed.record->mod_revision);
  co_return stopped || stopped.error().code == Code::NOT_FOUND ? Result<>() : stopped;
}

}  // namespace

std::optional<Scoped> Scoped::of_deed(BytesView key) {
  const size_t end = std::min(key.find('\0'), key.size());
  const BytesView rest = key.substr(end);
  const bool is_group = rest.starts_with(kGroupDeed);
  if ((!is_group && !rest.starts_with(kDaemonDeed)) || !rest.substr(2).starts_with(kScopeTag)) return {};
  return Scoped{std::string(key.substr(1, end - 1)), std::string(rest.substr(2)), is_group};
}

Bytes Scoped::mark_key() const {
  return module::system_key(module::Area::daemon_group, name).append(kScopeMark).append(tag);
}

Bytes Scoped::deed_key() const {
  return module::system_key(module::Area::daemon_group, name)
      .append(is_group ? kGroupDeed : kDaemonDeed)
      .append(tag);
}

bool Scoped::has_deed() const {
  return is_group || module::is_inner_scope(path());
}

void Scoped::claim(Edit& edit, kv::LeaseId lease, DurationNs time_left) const {
  edit.put(mark_key(), time_left != 0 ? coord::sortable(static_cast<uint64_t>(time_left)) : Bytes(), lease);
  if (has_deed()) edit.put(deed_key(), {});
}

// A leader of an earlier release refuses the read, and has no such rows.
rt::Task<Result<>> await_work(rt::Cx& cx, module::SystemStore& store, module::Span rows) {
  const TimeNs until = cx.after(module::kInnerTime);
  for (rt::Backoff backoff = kRetries; cx.now() < until && !ASPEN_MUTANT("scope-daemon-ends-before-inner");) {
    const Result<kv::RangeReply> work = co_await store.range(cx, {rows.start, rows.end, 1});
    if (work ? work->entries.empty() : work.error().code == Code::PERMISSION_DENIED) break;
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
  co_return Result<>();
}

rt::Task<void> end_supervised_jobs(rt::Cx& cx, Services& services, std::vector<Scoped> owned) {
  GroupClient groups(services);
  const auto is_job = [](const Stored& member) { return member.record.policy.is_job(); };
  for (const Scoped& one : owned) {
    if (!one.is_group || ASPEN_MUTANT("scope-daemon-ends-before-supervised-jobs")) continue;
    const Result<kv::GetReply> deed = co_await services.node.store->get(cx, {one.deed_key()});
    if (!deed || !deed->record) continue;
    const Result<Group> group = co_await groups.read(cx, one.name, deed->record->mod_revision);
    if (group && std::ranges::any_of(group->members, is_job))
      co_await groups.wind_down(cx, one.name, group->life);
  }
}

rt::Task<Result<>> end_scoped(rt::Cx& cx, Services& services, Scoped owned) {
  ASPEN_CO_CHECK(co_await (owned.is_group ? end_scoped_group(cx, services, owned)
                                          : end_scoped_daemon(cx, services, owned.name, owned.tag)));
  if (owned.has_deed())
    ASPEN_CO_CHECK(co_await Edit().erase(owned.deed_key()).commit(cx, *services.node.store));
  co_return Result<>();
}

void ScopeReaper::on_record(const std::string& name, const Stored& stored) {
  tags_.erase(name);
  if (std::string tag = scope_tag_of(stored); !tag.empty()) check({name, tags_[name] = std::move(tag)});
}

bool ScopeReaper::on_group_row(const Bytes& rest, const kv::Record* row) {
  const Bytes key = module::system_key(module::Area::daemon_group, rest);
  if (const std::optional<Scoped> owned = Scoped::of_deed(key)) {
    deeds_.erase(*owned);
    if (row != nullptr) check(*deeds_.insert(*owned).first);
    return true;
  }
  const size_t end = rest.find('\0');
  if (end == Bytes::npos || !BytesView(rest).substr(end).starts_with(kScopeMark)) return false;
  marks_.erase(key);
  const auto check_both = [this, name = rest.substr(0, end), tag = rest.substr(end + kScopeMark.size())] {
    for (const bool is_group : {false, true}) check({name, tag, is_group});
  };
  Mark* const mark = row != nullptr ? &marks_[key] : nullptr;
  if (mark != nullptr && !row->value.empty() && !ASPEN_MUTANT("scope-daemon-deadline-needs-owner")) {
    rt::Executor& executor = services_.node.executor;
    const uint64_t left = std::min<uint64_t>(coord::from_sortable(row->value), limits::kLeaseTtlMax);
    mark->deadline
        .emplace(executor,
                 [mark, check_both, &tasks = services_.tasks] {
                   mark->is_overdue = true;
                   if (!tasks.cancelled()) check_both();
                 })
        .arm(executor.now() + static_cast<DurationNs>(left));
  }
  check_both();
  return true;
}

bool ScopeReaper::is_overdue(const Scoped& owned) const {
  const auto mark = marks_.find(owned.mark_key());
  return mark != marks_.end() && mark->second.is_overdue;
}

bool ScopeReaper::lacks_mark(const Scoped& owned) const {
  const bool is_tagged = !owned.is_group && tags_.contains(owned.name) && tags_.at(owned.name) == owned.tag;
  return (is_tagged || deeds_.contains(owned)) && (!marks_.contains(owned.mark_key()) || is_overdue(owned));
}

void ScopeReaper::check(const Scoped& owned) {
  const bool outlives = owned.is_group ? ASPEN_MUTANT("scope-group-outlives-owner")
                                       : ASPEN_MUTANT("scope-daemon-outlives-owner");
  if (!lacks_mark(owned) || outlives || !checking_.insert(owned).second) return;
  services_.tasks.spawn("scope reaper", [this, owned](rt::Cx& cx) -> rt::Task<Result<>> {
    module::SystemStore& store = *services_.node.store;
    while (lacks_mark(owned)) {
      const Result<kv::GetReply> mark = co_await store.get(cx, {owned.mark_key()});
      if (mark && (!mark->record || is_overdue(owned))) {
        ASPEN_CO_CHECK(co_await await_work(cx, store, module::work_below(owned.path())));
        if (!ASPEN_MUTANT("scope-daemon-ends-before-jobs"))
          ASPEN_CO_CHECK(co_await await_work(cx, store, module::jobs_in(owned.path())));
        std::vector<Scoped> groups;
        std::ranges::copy_if(deeds_, std::back_inserter(groups),
                             [&](const Scoped& one) { return one.is_group && one.tag == owned.tag; });
        co_await end_supervised_jobs(cx, services_, std::move(groups));
        std::ignore = co_await end_scoped(cx, services_, owned);
      }
      ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
    }
    checking_.erase(owned);
    co_return Result<>();
  });
}

}  // namespace aspen::daemon
