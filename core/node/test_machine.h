// A state machine with the coordination rules, driven one log entry at a time.
#pragma once

#include "core/base/assert.h"
#include "core/kv/extension.h"
#include "core/kv/state_machine.h"
#include "core/module/steps/step.h"
#include "core/modules/list.h"

namespace aspen::coord {

class TestMachine {
 public:
  explicit TestMachine(uint32_t cluster_version = kv::kClusterVersionMax) {
    apply({.kind = kv::Command::Kind::raise_version, .cluster_version = cluster_version});
  }

  Bytes apply(const kv::Command& command) {
    raft::Entry entry;
    entry.index = machine->applied() + 1;
    entry.time = now;
    entry.kind = raft::EntryKind::command;
    entry.data = kv::encode(command);
    const raft::EntryPtr entries[] = {std::make_shared<const raft::Entry>(std::move(entry))};
    return machine->apply(entries).value().front();
  }
  Result<kv::WriteReply> write(std::vector<kv::Op> ops, kv::Keyspace keyspace = kv::Keyspace::system) {
    return kv::decode_write_reply(apply({.transaction = {.then = std::move(ops)},
                                         .keyspace = keyspace,
                                         .objects_bytes_max = objects_bytes_max}));
  }
  Result<StepReply> run(const Step& step) {
    ASPEN_TRY(const kv::WriteReply reply, write({to_op(step)}));
    return codec::decode<StepReply>(reply.results.front().record->value, "reply");
  }
  kv::LeaseId grant() {
    apply({.kind = kv::Command::Kind::lease_grant,
           .ttl = kSecond,
           .prefix = Bytes(kv::kStepLeaseMark),
           .keyspace = kv::Keyspace::system});
    return machine->applied();
  }
  // Its claims stay until the next advance().
  void expire(kv::LeaseId lease) {
    apply({.kind = kv::Command::Kind::leases_expire, .leases = {lease}, .keyspace = kv::Keyspace::system});
  }
  // Logs the ticks that a leader would.
  void advance(DurationNs time = 0) {
    now += time;
    while (machine->next_due().value() <= now)
      ASPEN_ASSERT(write({module::schema().extension().tick()}).has_value());
  }
  std::optional<Claim> claim(ClaimId id, std::string_view name) const {
    const auto record = machine->get({.key = claim_key(id, name)}, kv::Keyspace::system).value().record;
    if (!record) return std::nullopt;
    return codec::decode<Claim>(record->value, "claim").value();
  }
  std::vector<kv::KeyRecord> rows() const { return machine->range({}, kv::Keyspace::system).value().entries; }

  WallNs now = kSecond;
  uint64_t objects_bytes_max = 0;  // as a leader would say it
  std::unique_ptr<kv::StateMachine> machine =
      kv::StateMachine::open(store::open_memory(), &module::schema().extension()).value();
};

}  // namespace aspen::coord
