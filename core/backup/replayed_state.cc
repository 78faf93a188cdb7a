#include "core/backup/replayed_state.h"

#include "core/store/scratch.h"

namespace aspen::node {
namespace {

class ReplayedState final : public raft::SnapshotSource {
 public:
  ReplayedState(std::shared_ptr<const store::Reader> state, const kv::Extension* extension,
                std::vector<raft::EntryPtr> rest)
      : state_(std::move(state)), extension_(extension), rest_(std::move(rest)) {}

  Result<Bytes> next() override {
    ASPEN_CHECK(replay());
    return chunks_->next();
  }
  Result<uint64_t> seek(uint64_t chunk) override {
    ASPEN_CHECK(replay());
    return chunks_->seek(chunk);
  }

 private:
  Result<> replay() {
    if (chunks_ != nullptr) return {};
    ASPEN_TRY(machine_, node::replay(state_, extension_, rest_));
    ASPEN_TRY(chunks_, machine_->snapshot());
    return {};
  }

  const std::shared_ptr<const store::Reader> state_;
  const kv::Extension* const extension_;
  const std::vector<raft::EntryPtr> rest_;
  std::unique_ptr<kv::StateMachine> machine_;
  std::unique_ptr<raft::SnapshotSource> chunks_;
};

}  // namespace

Result<std::unique_ptr<kv::StateMachine>> replay(std::shared_ptr<const store::Reader> state,
                                                 const kv::Extension* extension,
                                                 std::span<const raft::EntryPtr> entries) {
  constexpr size_t kStepEntries = 256;
  ASPEN_TRY(auto machine, kv::StateMachine::open(store::open_scratch(std::move(state)), extension));
  while (!entries.empty() && entries.front()->index <= machine->applied()) entries = entries.subspan(1);
  if (!entries.empty() && entries.front()->index != machine->applied() + 1) {
    return fail(Code::CORRUPT, "the state has applied entry {} but the log begins at {}", machine->applied(),
                entries.front()->index);
  }
  for (size_t at = 0; at < entries.size(); at += kStepEntries)
    ASPEN_CHECK(machine->apply(entries.subspan(at, std::min(kStepEntries, entries.size() - at))));
  return machine;
}

std::unique_ptr<raft::SnapshotSource> replayed_state(const kv::StateMachine& machine, const raft::Log& log) {
  return std::make_unique<ReplayedState>(machine.rows(), machine.extension(),
                                         log.slice(machine.applied() + 1, log.last_index(), SIZE_MAX));
}

}  // namespace aspen::node
