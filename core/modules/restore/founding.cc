#include "core/modules/restore/founding.h"

#include "core/backup/new_history.h"
#include "core/base/mutant.h"
#include "core/kv/state_machine.h"
#include "core/module/steps/step.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/blob/objects.h"
#include "core/modules/restore/blob_sender.h"
#include "core/modules/restore/lost_objects.h"
#include "core/modules/revocation/ids.h"
#include "core/modules/revocation/protocol.h"

namespace aspen::restore {
namespace {

// A store's id decides its range of revisions. Stores that were made after the backup, also in another
// restore of it, must not share theirs with new ones.
uint64_t store_id_leap(const module::Gap& gap) {
  return stores::kStoresMax + static_cast<uint64_t>(gap.end / kSecond * 37 % 499);
}

Bytes fingerprint_of(const node::BackupManifest& manifest) {
  return {manifest.contents.state.begin(), manifest.contents.state.end()};
}

// The rows that the founder's state begins with, beside the backup's.
class FirstRows {
 public:
  explicit FirstRows(kv::StateMachine& machine) : machine_(machine) {}

  void put(Bytes key, Bytes value) {
    commands_.push_back({.transaction = {.then = {{.key = std::move(key), .value = std::move(value)}}},
                         .keyspace = kv::Keyspace::system});
  }

  // Stores and logs without a network are awaited. Such outside objects are never deleted.
  template <typename Entry>
  Result<> disown(module::Area area) {
    return for_each(area, [this](const kv::KeyRecord& row) -> Result<> {
      ASPEN_TRY(Entry entry, codec::decode<Entry>(row.record.value, "catalog entry"));
      entry.network = {};
      put(row.key, codec::encode(entry));
      return {};
    });
  }

  Result<> succeed(const module::Identity& self, const std::vector<raft::RemovedMember>& members) {
    const Bytes head = module::system_key(module::Area::revocation, self.network.view());
    for (const std::string& id : revocation::ids_of(self.id(), self.membership)) {
      ASPEN_TRY(const kv::GetReply row, machine_.get({head + id}, kv::Keyspace::system));
      if (row.record)
        return fail(Code::PERMISSION_DENIED,
                    "{} was revoked before the backup; empty the directory, and use another", id);
    }
    const auto time_ms = static_cast<uint64_t>(std::max<WallNs>(machine_.last_time(), 0) / kMillisecond);
    for (const raft::RemovedMember& member : members) {
      const revocation::Entry entry{member.node.to_string(), self.id(), time_ms};
      if (!ASPEN_MUTANT("restore-admits-old-members"))
        put(head + entry.id, codec::encode(revocation::StoredEntry{entry}));
    }
    put(head, {});
    return {};
  }

  // Stores get new ids, and blobs' pins have the time that they had left.
  Result<> go_on() {
    if (machine_.cluster_version() < kv::kClusterVersionStores) return {};
    ASPEN_TRY(const kv::GetReply history, machine_.get({module::history_key()}, kv::Keyspace::system));
    const module::History begun = module::decode_history(history.record.value().value);
    const module::Gap gap = begun.gap;
    ASPEN_TRY(const kv::GetReply last, machine_.get({stores::entry_key({})}, kv::Keyspace::system));
    uint64_t id = last.record ? coord::from_sortable(last.record->value) : 0;
    if (machine_.cluster_version() >= kv::kClusterVersionHistories && begun.leapt != 0)
      id = std::max(id, node::kStoreIdsAfterRestore);
    put(stores::entry_key({}), coord::sortable(id + store_id_leap(gap)));
    return for_each(module::Area::blob, [&](const kv::KeyRecord& row) -> Result<> {
      ASPEN_TRY(blob::Entry entry, blob::decode_entry(row.record.value));
      const auto is_running = [&](const blob::Pin& pin) { return pin.expires > gap.begin; };
      if (std::ranges::none_of(entry.pins, is_running)) return {};
      for (blob::Pin& pin : entry.pins) pin.expires += is_running(pin) ? gap.length() : 0;
      put(row.key, blob::encode_entry(std::move(entry)));
      return {};
    });
  }

  Result<> apply() { return machine_.amend(commands_); }

 private:
  Result<> for_each(module::Area area, const std::function<Result<>(const kv::KeyRecord&)>& visit) {
    const module::Span span = module::Span::prefix(area, {});
    for (kv::RangeReply page{{}, true, span.start + '\0'}; page.more;) {
      ASPEN_TRY(page, machine_.range({.start = page.continuation, .end = span.end}, kv::Keyspace::system));
      for (const kv::KeyRecord& row : page.entries) ASPEN_CHECK(visit(row));
    }
    return {};
  }

  kv::StateMachine& machine_;
  std::vector<kv::Command> commands_;
};

// The most recent ones last. A backup from before cluster version 5 names only the member that made it.
Result<std::vector<raft::RemovedMember>> old_members(node::BackupReader& backup,
                                                     const std::vector<crypto::TicketPeer>& former) {
  raft::Config roster;
  if (backup.select(kMembersPart)) {
    ASPEN_TRY(const Bytes record, backup.next());
    ASPEN_TRY(roster, raft::decode_config(record));
  }
  std::vector<raft::RemovedMember> all = roster.removed;
  const auto add = [&](raft::PeerId peer, const NodeId& node) {
    if (std::ranges::count(all, node, &raft::RemovedMember::node) == 0) all.push_back({peer, node});
  };
  for (const raft::Member& member : roster.members) add(member.peer, member.node);
  // The incarnations of these are unknown, and any number will do.
  for (const crypto::TicketPeer& member : former) add(all.size() + 1, member.node);
  add(all.size() + 1, backup.manifest().origin.node);
  all.erase(all.begin(), all.end() - std::min<ptrdiff_t>(std::ssize(all), limits::kMembersMax));
  return all;
}

rt::Task<Result<Targets>> awaited_in(rt::Cx& cx, replicas::Catalog& catalog, const char* kind,
                                     const auto& saved) {
  ASPEN_CO_TRY(const std::vector<replicas::Entry> entries, co_await catalog.list(cx));
  Targets targets;
  for (const replicas::Entry& entry : entries) {
    if (entry.awaited && saved.contains(entry.name)) targets[entry.group] = {kind, entry.name, entry.group};
  }
  co_return targets;
}

}  // namespace

Result<node::Amendment> plan_founding(node::BackupReader& backup, const module::Identity& self,
                                      const std::vector<crypto::TicketPeer>& former) {
  node::Amendment amendment;
  if (backup.manifest().origin.network == self.network) {
    ASPEN_TRY(amendment.removed, old_members(backup, former));
  }
  const Founding founding{self.id(), fingerprint_of(backup.manifest())};
  amendment.apply = [&self, founding, removed = amendment.removed](kv::StateMachine& machine) -> Result<> {
    ASPEN_CHECK(machine.amend(
        {{.kind = kv::Command::Kind::raise_version, .cluster_version = kv::kClusterVersionRestores}}));
    FirstRows rows(machine);
    ASPEN_CHECK(rows.go_on());
    rows.put(founding_key(), codec::encode(founding));
    ASPEN_CHECK(rows.disown<stores::Entry>(module::Area::store));
    ASPEN_CHECK(rows.disown<eventlog::Entry>(module::Area::event_log));
    // Later backups, which this one knows nothing of, may need them.
    ASPEN_CHECK(rows.disown<blob::ObjectRow>(module::Area::blob_object));
    if (!removed.empty()) ASPEN_CHECK(rows.succeed(self, removed));
    return rows.apply();
  };
  return amendment;
}

node::Amendment plan_lone_founding() {
  return {.apply = [](kv::StateMachine& machine) -> Result<> {
    FirstRows rows(machine);
    ASPEN_CHECK(rows.go_on());
    return rows.apply();
  }};
}

bool is_of(const Founding& founding, const node::BackupManifest& manifest) {
  return fingerprint_of(manifest) == founding.backup;
}

// Blobs come last, because they fit into whatever space is left.
rt::Task<Result<>> spread_backup(rt::Cx& cx, const module::Context& context, module::Host& node,
                                 Source& source) {
  const std::map<NodeId, uint64_t> before = co_await free_space(cx, context);
  replicas::Catalog stores(context, module::Area::store, stores::decode_store);
  ASPEN_CO_TRY(Targets targets, co_await awaited_in(cx, stores, "store", source.stores));
  // One with a new group is being restored again.
  std::erase_if(targets,
                [&](const auto& one) { return one.first != source.stores.at(one.second.name).group(); });
  ASPEN_CO_CHECK(co_await send_objects(cx, context, source, kStoresPart, targets));
  replicas::Catalog logs(context, module::Area::event_log, eventlog::decode_log);
  ASPEN_CO_TRY(targets, co_await awaited_in(cx, logs, "log", source.logs));
  std::erase_if(targets, [&](const auto& one) {
    return one.first != eventlog::kFirstLogGroup + source.logs.at(one.second.name).id();
  });
  ASPEN_CO_TRY(targets, co_await send_objects(cx, context, source, kLogsPart, targets));
  ASPEN_CO_CHECK(co_await begin_empty_logs(cx, context, targets));
  ASPEN_CO_CHECK(co_await restore_lost_objects(cx, context, node, source));

  WantedBlobs wanted;
  for (const auto& [digest, entry] : source.blobs)
    wanted[digest] = {{entry.pins.empty() ? "" : entry.pins.front().name, blob::kRestoreTtl}};
  BlobSender blobs(context, node, source, std::move(wanted));
  ASPEN_CO_CHECK(co_await blobs.pin_present(cx));
  ASPEN_CO_CHECK(co_await blobs.put_saved(cx));
  const std::map<NodeId, uint64_t> after = co_await free_space(cx, context);
  for (const auto& [member, bytes] : before) {
    if (!after.contains(member))
      co_return fail(Code::UNAVAILABLE, "member {} has stopped; what it held is restored again",
                     member.short_string());
  }
  co_return co_await restore_lost_objects(cx, context, node, source);
}

}  // namespace aspen::restore
