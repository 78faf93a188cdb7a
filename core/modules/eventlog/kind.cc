// What the life cycle of replicas (core/replicas) needs to know about logs.
#include "core/base/log.h"
#include "core/modules/eventlog/backup.h"
#include "core/modules/eventlog/host.h"

namespace aspen::eventlog {

Entry log_of(const replicas::Entry& entry) {
  return *codec::decode<Entry>(entry.row, "catalog entry of a log");
}

Result<replicas::Entry> decode_log(BytesView row, const NodeId& network) {
  ASPEN_TRY(const Entry entry, codec::decode<Entry>(row, "catalog entry of a log"));
  return replicas::Entry{.name = entry.name,
                         .group = kFirstLogGroup + entry.id(),
                         .replicas = entry.settings.replicas,
                         .nodes = entry.nodes,
                         .founders = raft::decode_config(entry.founders).value_or(raft::Config()),
                         .durable = entry.settings.durability != Durability::memory,
                         .restored = entry.network != network,
                         .awaited = entry.network == NodeId()};
}

Bytes Host::encode(const replicas::Entry& entry) const {
  Entry changed = log_of(entry);
  changed.nodes = entry.nodes;
  return codec::encode(changed);
}

bool Host::shows(const crypto::Membership& who, const std::string& name) const {
  return who.allows(crypto::Permission::log_read, name) || who.allows(crypto::Permission::log_write, name);
}

bool Host::owns(raft::GroupId group) const {
  return group > kFirstLogGroup && group <= node::kNamedStoreGroupsAfter;
}

rt::Task<Result<>> Host::take_over(rt::Cx& cx, replicas::Entry entry) {
  if (!entry.durable) log(LogLevel::info, "{} was in memory only, and begins empty", title(entry.name));
  ASPEN_CO_CHECK(co_await found(cx, log_of(entry), entry.revision));
  co_return Result<>();
}

rt::Task<Result<Host::Stored>> Host::list_files(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await open_folder(cx));
  Stored stored;
  for (const auto& [id, names] : first_files_) stored[kFirstLogGroup + id] = Files::has_checkpoint(names);
  co_return stored;
}

rt::Task<Result<>> Host::erase_files(rt::Cx& cx, raft::GroupId group, bool deleted) {
  const uint64_t id = group - kFirstLogGroup;
  ASPEN_CO_CHECK(co_await with_files(cx, id, [deleted](Files& files) { return files.erase(deleted); }));
  if (deleted) touched_.erase(id);
  co_return Result<>();
}

rt::Task<Result<module::Shortfalls>> Host::inspect(rt::Cx& /*cx*/, std::optional<module::Departure> departure,
                                                   TimeNs /*until*/) {
  module::Shortfall damaged{"log", "restore a backup, or trim or delete the log"};
  for (const auto& [name, replica] : by_name()) {
    if (!departure && as_log(*replica).is_beyond_repair())
      damaged.lost.add(name, "has a damaged page with no intact copy");
  }
  co_return damaged.lost.count > 0 ? module::Shortfalls{damaged} : module::Shortfalls();
}

// Without a Raft log, the pages are enough to found the group again.
rt::Task<Result<>> Host::recover(rt::Cx& cx, node::Groups& groups, replicas::Entry entry, raft::Term term) {
  if (term != 0) co_return co_await Kind::recover(cx, groups, std::move(entry), term);
  ASPEN_CO_CHECK(co_await take_over(cx, entry));
  if (const auto replica = replica_of(entry.group)) replica->reopen();
  co_return Result<>();
}

std::string Host::describe_gap(const replicas::Entry& entry, replicas::Recovery& outcome) {
  const std::shared_ptr<Replica> replica = find(entry.name);
  const Mark end = replica != nullptr ? replica->end_as_leader().value_or(Mark()) : Mark();
  outcome.end = end.offset;
  outcome.time = end.offset > 0 ? end.time : 0;
  return fmt::format(
      "records from offset {} on{}, and cursors saved since, may be missing, and those offsets will be used "
      "again",
      outcome.end, outcome.time > 0 ? ", appended after " + replicas::utc_text(outcome.time) : "");
}

std::unique_ptr<module::Capture> Host::capture(uint64_t group) {
  const auto replica = std::static_pointer_cast<Replica>(replica_of(group));
  if (replica == nullptr) return capture_closed_log(*this, group);
  if (!replica->listing().durable || !(replica->end_as_leader() || replica->lacks_leader())) return nullptr;
  return capture_log(replica, replica->keep_files());
}

}  // namespace aspen::eventlog
