#include "core/modules/daemon/snapshots.h"

#include "core/module/lease.h"
#include "core/modules/daemon/chunker.h"
#include "core/modules/daemon/control.h"
#include "core/modules/daemon/host_limits.h"
#include "core/modules/daemon/signing/notary.h"

namespace aspen::daemon {
namespace {

struct Upload {
  Services& services;
  Storage storage;
  Record record;
  std::optional<NodeId> on;
  bool wait;
  Snapshot parent = {};  // the state is this one's, if any, after what is in `chunks`
  Chunker chunks = {};
  module::Lease lease{*services.node.store, {kLeaseTtl}};
  Info spawned = {};

  rt::Task<Result<Info>> run(rt::Cx& cx) {
    ASPEN_CO_CHECK(check_spawn(record));
    const Result<> outcome = co_await first_of(cx, std::bind_front(&Upload::spawn, this),
                                               std::bind_front(&module::Lease::keep, &lease));
    std::ignore = co_await lease.revoke(cx);
    if (outcome) co_return spawned;
    const auto left = co_await storage.read(cx);
    if (left && left->life != 0 && !left->exists()) std::ignore = co_await storage.erase(cx, left->revision);
    co_return std::unexpected(outcome.error());
  }

  // Returns the life.
  rt::Task<Result<uint64_t>> claim(rt::Cx& cx, Owner owner) {
    for (rt::Backoff backoff = kRetries;;) {
      ASPEN_CO_TRY(const Stored stored, co_await storage.read(cx));
      if (stored.exists())
        co_return fail(Code::ALREADY_EXISTS, "{} already exists; use it, or stop it first",
                       label(storage.name()));
      if (stored.life != 0) std::ignore = co_await storage.erase(cx, stored.revision);
      ASPEN_CO_TRY(const kv::LeaseId id, co_await lease.get(cx));
      const auto claimed = co_await storage.acquire(cx,
                                                    {{.kind = record.kind,
                                                      .nonce = record.nonce,
                                                      .phase = Phase::stopping,
                                                      .notes = {.state_version = parent.version}}},
                                                    owner, id, true);
      if (claimed || claimed.error().code != kFenced) co_return claimed;
      ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
    }
  }

  rt::Task<Result<>> spawn(rt::Cx& cx) {
    if (record.nonce == 0) record.nonce = cx.env().random_u64();
    const Owner owner{.host = {}, .session = cx.env().random_u64()};
    ASPEN_CO_TRY(const uint64_t life, co_await claim(cx, owner));
    if (parent.subject) {
      const Attest parentage{life, Parentage{*parent.subject, parent.checkpoint.position}};
      ASPEN_CO_TRY(Attestation attested, co_await get_attested(cx, services, storage.name(), parentage));
      ASPEN_CO_CHECK(co_await storage.put_attestation(cx, owner, std::move(attested)));
    }
    CheckpointId& id = record.checkpoint;
    id = {.number = 1, .state_bytes = chunks.added() + parent.checkpoint.state_bytes};
    Storage source = services.storage(parent.name);
    while (id.bytes == 0 || chunks.buffered() > 0) {
      if (id.bytes != 0 || chunks.buffered() >= kStateChunkBytes) {
        const uint64_t offset = chunks.taken();
        ASPEN_CO_CHECK(co_await storage.write_chunk(cx, owner, id, offset, chunks.take()));
      } else if (chunks.added() < id.state_bytes) {
        ASPEN_CO_TRY(Bytes part,
                     co_await source.read_state(cx, parent.checkpoint, parent.revision, chunks.added()));
        chunks.add(std::move(part));
      } else {
        chunks.add(codec::encode(Checkpoint{}));
        id.bytes = chunks.added();
      }
    }
    ASPEN_CO_TRY(spawned, co_await Control(services, storage.name()).spawn(cx, record, on, wait));
    co_return Result<>();
  }
};

}  // namespace

rt::Task<Result<Snapshot>> save_snapshot(rt::Cx& cx, Services& services, std::string name, uint64_t life) {
  ASPEN_CO_CHECK(check_daemon(services.node.identity.membership, name));
  ASPEN_CO_TRY(const Stored stored, co_await Control(services, name, life).save(cx));
  co_return Snapshot{
      name,
      stored.life,
      stored.read_revision,
      stored.record.checkpoint,
      stored.record.policy.ancestry,
      stored.record.notes.state_version,
      stored.record.policy.is_signed() ? std::optional(subject_of(services, name, stored)) : std::nullopt};
}

rt::Task<Result<Info>> spawn_from(rt::Cx& cx, Services& services, std::string name, Record record,
                                  std::optional<NodeId> on, Snapshot parent, bool wait) {
  std::vector<Ancestor>& ancestry = record.policy.ancestry;
  ancestry = parent.ancestry;
  ancestry.insert(ancestry.begin(), {parent.name, parent.life, parent.checkpoint.position});
  if (ancestry.size() > kAncestorsMax) ancestry.pop_back();
  record.reads.snapshot = parent.version.value_or(0);
  if (parent.subject) record.policy.placement.tags.emplace_back(kSignedTag);
  Upload upload{services, services.storage(name), std::move(record), on, wait, std::move(parent)};
  co_return co_await upload.run(cx);
}

rt::Task<Result<Info>> spawn_from(rt::Cx& cx, Services& services, std::string name, Record record,
                                  std::optional<NodeId> on, std::vector<Bytes> parts, bool wait) {
  Upload upload{services, services.storage(name), std::move(record), on, wait};
  for (Bytes& part : parts) upload.chunks.add(std::move(part));
  if (upload.chunks.added() > kStateBytesMax) ASPEN_CO_CHECK(co_await services.check_keeps_work(cx, name));
  if (upload.chunks.added() > state_bytes_max())
    co_return fail(Code::LIMIT_EXCEEDED,
                   "the snapshot is {} bytes; at most {} (daemon_state_mib in ASPEN_LIMITS)",
                   upload.chunks.added(), state_bytes_max());
  co_return co_await upload.run(cx);
}

}  // namespace aspen::daemon
