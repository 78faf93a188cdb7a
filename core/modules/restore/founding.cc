#include "core/modules/restore/founding.h"

#include "core/base/mutant.h"
#include "core/kv/state_machine.h"
#include "core/module/steps/step.h"
#include "core/modules/blob/objects.h"
#include "core/modules/restore/blob_sender.h"
#include "core/modules/restore/lost_objects.h"
#include "core/modules/revocation/ids.h"
#include "core/modules/revocation/protocol.h"

namespace aspen::restore {
namespace {

// A client that outlived the old cluster may have handles of stores that were made after the backup.
constexpr uint64_t kStoreIdLeap = 256;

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
    const module::Span span = module::Span::prefix(area, {});
    for (kv::RangeReply page{{}, true, span.start + '\0'}; page.more;) {
      ASPEN_TRY(page, machine_.range({.start = page.continuation, .end = span.end}, kv::Keyspace::system));
      for (const kv::KeyRecord& row : page.entries) {
        ASPEN_TRY(Entry entry, codec::decode<Entry>(row.record.value, "catalog entry"));
        entry.network = {};
        put(row.key, codec::encode(entry));
      }
    }
    return {};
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
    ASPEN_TRY(const kv::GetReply last, machine_.get({stores::entry_key({})}, kv::Keyspace::system));
    put(stores::entry_key({}),
        coord::sortable((last.record ? coord::from_sortable(last.record->value) : 0) + kStoreIdLeap));
    return {};
  }

  Result<> apply() { return machine_.amend(commands_); }

 private:
  kv::StateMachine& machine_;
  std::vector<kv::Command> commands_{
      {.kind = kv::Command::Kind::raise_version, .cluster_version = kv::kClusterVersionRestores}};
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
    FirstRows rows(machine);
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

// Blobs come last, because they fit into whatever space is left.
rt::Task<Result<>> spread_backup(rt::Cx& cx, const module::Context& context, module::Host& node,
                                 rt::Lane& lane, const Founding& founding) {
  Source source(lane);
  ASPEN_CO_CHECK(co_await source.open(cx, node.platform(), node.options().restore_from));
  if (fingerprint_of(source.manifest()) != founding.backup)
    co_return fail(Code::INVALID_ARGUMENT,
                   "it began with another backup; start the first member with that one");
  replicas::Catalog stores(context, module::Area::store, stores::decode_store);
  ASPEN_CO_TRY(Targets targets, co_await awaited_in(cx, stores, "store", source.stores));
  ASPEN_CO_CHECK(co_await send_objects(cx, context, source, kStoresPart, targets));
  replicas::Catalog logs(context, module::Area::event_log, eventlog::decode_log);
  ASPEN_CO_TRY(targets, co_await awaited_in(cx, logs, "log", source.logs));
  // One with a new group is being restored again, and must not begin empty.
  std::erase_if(targets, [&](const auto& one) {
    return one.first != eventlog::kFirstLogGroup + source.logs.at(one.second.name).id();
  });
  ASPEN_CO_CHECK(co_await send_objects(cx, context, source, kLogsPart, targets));

  WantedBlobs wanted;
  for (const auto& [digest, entry] : source.blobs)
    wanted[digest] = {{entry.pins.empty() ? "" : entry.pins.front().name, blob::kRestoreTtl}};
  BlobSender blobs(context, node, source, std::move(wanted));
  ASPEN_CO_CHECK(co_await blobs.pin_present(cx));
  ASPEN_CO_CHECK(co_await blobs.put_saved(cx));
  co_return co_await restore_lost_objects(cx, context, node, source);
}

}  // namespace aspen::restore
