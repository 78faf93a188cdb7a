#include "core/backup/restore.h"

#include "core/backup/new_history.h"
#include "core/base/mutant.h"
#include "core/group/group.h"
#include "core/group/protocol.h"
#include "core/kv/state_machine.h"

namespace aspen::node {

rt::Task<Result<>> restore_replica(rt::Cx& cx, rt::Lane& lane, Home& home, LogHost& logs,
                                   BackupReader& backup, NodeId node, std::string address,
                                   Amendment amendment) {
  const BackupManifest& manifest = backup.manifest();
  if (manifest.revision() > raft::kNumberMax - kRestoreLeap) {
    co_return fail(Code::LIMIT_EXCEEDED, "the backup is of revision {}; at most {}", manifest.revision(),
                   raft::kNumberMax - kRestoreLeap);
  }
  ASPEN_CO_TRY(auto log, raft::LogStore::open(logs.writer(), kStoreGroup, fresh_peer(cx.env())));
  const module::Gap gap = module::Gap::between(manifest.contents.time, cx.env().wall_now());
  const uint64_t revision = amendment.numbers_leap
                                ? restored_revision(kDefaultStoreRange, manifest.revision(), gap)
                                : manifest.revision() + kRestoreLeap;
  raft::SnapshotMeta meta{
      .index = revision, .term = manifest.origin.term, .config = {}, .time = manifest.contents.time};
  if (ASPEN_MUTANT("node-restore-repeats-revisions")) meta.index = manifest.revision();
  meta.config.members = {
      {.peer = log.peer(), .node = node, .address = address, .role = raft::MemberRole::voter}};
  meta.config.removed = amendment.removed;
  ASPEN_CO_TRY(auto state, home.open_state(0));
  ASPEN_CO_TRY(auto machine, kv::StateMachine::open(std::move(state), amendment.extension));
  // Shared with the lane, and gone before the machine.
  ASPEN_CO_TRY(std::shared_ptr<raft::SnapshotSink> sink, machine->begin_with(meta));
  for (bool more = true; more;) {
    auto step = [&backup, &amendment, sink]() -> Result<bool> {
      ASPEN_TRY(Bytes chunk, backup.next());
      ASPEN_CHECK(chunk.empty() ? sink->finish() : sink->write(chunk));
      if (!chunk.empty() && amendment.on_chunk) ASPEN_CHECK(amendment.on_chunk(chunk));
      return !chunk.empty();
    };
    ASPEN_CO_TRY(more, co_await lane.run(cx, step));
  }
  const std::string id = module::new_history_id(cx.env());
  ASPEN_CO_CHECK(co_await lane.run(cx, [&]() -> Result<> {
    ASPEN_CHECK(raise_restored(*machine, amendment.holds_upgrade));
    return begin_restored_history(*machine, id, manifest.revision(), gap, amendment.numbers_leap);
  }));
  if (amendment.apply) ASPEN_CO_CHECK(co_await lane.run(cx, [&] { return amendment.apply(*machine); }));
  // The log, which is not there yet, begins after what the state says: Driver::open.
  co_return Result<>();
}

}  // namespace aspen::node
