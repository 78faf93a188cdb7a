#include "core/modules/copies/group_archive.h"

#include "core/group/program_machine.h"
#include "core/module/system_store.h"
#include "core/modules/copies/program_groups.h"

namespace aspen::copies {
namespace {

constexpr size_t kEntriesBytes = 1u << 20;  // a record ends with the entry that reaches this

class GroupCapture final : public module::Capture {
 public:
  // Of a closed group, which is read later.
  GroupCapture(const Hosting& hosting, rt::Lane& lane, uint64_t group)
      : hosting_(hosting), lane_(lane), group_(group), end_(hosting.groups().log_ends().at(group)) {}

  void take(raft::Log log, std::unique_ptr<raft::SnapshotSource> state) {
    log_ = std::move(log);
    state_ = std::move(state);
  }

  rt::Task<Result<Bytes>> next(rt::Cx& cx) override {
    if (!log_) ASPEN_CO_CHECK(co_await read_closed(cx));
    if (next_ == 0) co_return begin();
    if (state_ != nullptr) {
      ASPEN_CO_TRY(Bytes piece, co_await lane_.run(cx, [this] { return state_->next(); }));
      if (!piece.empty()) co_return codec::encode(GroupState{std::move(piece)});
      state_ = nullptr;
    }
    GroupEntries some;
    for (size_t bytes = 0; next_ <= log_->last_index() && bytes < kEntriesBytes &&
                           some.entries.size() < GroupEntries::kCountMax;) {
      const raft::Entry& entry = *log_->at(next_++);
      some.entries.push_back({entry.time});
      if (entry.kind == raft::EntryKind::command) some.entries.back().command = entry.data;
      bytes += entry.size_bytes();
    }
    if (!some.entries.empty()) co_return codec::encode(some);
    co_return std::exchange(ended_, true) ? Bytes() : codec::encode(GroupEnd{});
  }

 private:
  rt::Task<Result<>> read_closed(rt::Cx& cx) {
    const auto open_state = [this]() -> Result<std::unique_ptr<raft::SnapshotSource>> {
      ASPEN_TRY(const auto directory, hosting_.open_group_files());
      return node::ProgramMachine::saved_state(*directory, group_);
    };
    ASPEN_CO_TRY(auto state, co_await lane_.run(cx, open_state));
    Result<raft::Durable> durable = co_await hosting_.groups().read_closed(cx, group_);
    if (!durable && durable.error().code != Code::UNAVAILABLE) co_return std::unexpected(durable.error());
    if (!durable || durable->snapshot.index + durable->entries.size() != end_.last_index)
      co_return fail(Code::SESSION_EXPIRED, "it was opened or left during the backup");
    take(raft::Log(std::move(durable->snapshot), std::move(durable->entries)), std::move(state));
    co_return Result<>();
  }

  Result<Bytes> begin() {
    const raft::Index index = state_ != nullptr ? state_->index().value_or(0) : 0;
    if (index < log_->snapshot().index) return fail(Code::CORRUPT, "its saved state is missing");
    next_ = index + 1;
    return codec::encode(
        GroupStart{group_, index, log_->contains(index) ? log_->at(index)->time : log_->snapshot().time});
  }

  const Hosting& hosting_;
  rt::Lane& lane_;
  const uint64_t group_;
  const node::LogEnd end_;
  std::optional<raft::Log> log_;
  std::unique_ptr<raft::SnapshotSource> state_;
  raft::Index next_ = 0;  // 0: before GroupStart
  bool ended_ = false;
};

class GroupReferences final : public module::References {
 public:
  Result<> row(BytesView key, BytesView value, WallNs /*time*/) override {
    if (!key.starts_with(static_cast<char>(module::Area::group))) return {};
    ASPEN_TRY(const GroupRow row, codec::decode<GroupRow>(value, "row of a group"));
    missing_.insert(row.group);
    return {};
  }

  Result<> record(BytesView bytes) override {
    ASPEN_TRY(const GroupRecord record, codec::decode<GroupRecord>(bytes, "record of a group"));
    if (const auto* start = std::get_if<GroupStart>(&record)) current_ = start->group;
    if (std::holds_alternative<GroupEnd>(record)) missing_.erase(current_);
    return {};
  }

  std::vector<module::Omission> missing() const override {
    std::vector<module::Omission> all;
    all.reserve(missing_.size());
    for (const uint64_t group : missing_) all.push_back({"group", std::to_string(group)});
    return all;
  }

 private:
  std::set<uint64_t> missing_;
  uint64_t current_ = 0;
};

}  // namespace

std::unique_ptr<module::Capture> capture_group(const Hosting& hosting, rt::Lane& lane, uint64_t group) {
  auto capture = std::make_unique<GroupCapture>(hosting, lane, group);
  node::Group* open = hosting.groups().find(group);
  if (open == nullptr) return capture;
  if (dynamic_cast<node::ProgramMachine*>(&open->machine()) == nullptr || open->driver().replacing())
    return nullptr;
  capture->take(open->driver().core().log(), open->machine().snapshot().value_or(nullptr));
  return capture;
}

GroupRestorer::GroupRestorer(const Hosting& hosting, raft::PeerId peer)
    : hosting_(hosting), self_(hosting.self()) {
  self_.peer = peer;
  self_.role = raft::MemberRole::voter;
}

Result<> GroupRestorer::take(BytesView bytes) {
  ASPEN_TRY(GroupRecord record, codec::decode<GroupRecord>(bytes, "record of a group in the backup"));
  if (const auto* start = std::get_if<GroupStart>(&record)) {
    start_ = *start;
    state_.clear();
    entries_.clear();
    return {};
  }
  if (!start_) return fail(Code::CORRUPT, "the backup has a group's records without their start");
  if (const auto* state = std::get_if<GroupState>(&record)) state_ += state->bytes;
  if (auto* some = std::get_if<GroupEntries>(&record)) {
    for (GroupEntries::Entry& one : some->entries) {
      raft::Entry entry{start_->index + entries_.size() + 1, 1, raft::EntryKind::noop, one.time};
      if (one.command) {
        entry.kind = raft::EntryKind::command;
        entry.data = *std::move(one.command);
      } else if (entry.index == 1) {
        entry.kind = raft::EntryKind::config;
        entry.data = raft::encode(raft::Config{.members = {self_}});
      }
      entries_.push_back(std::make_shared<const raft::Entry>(std::move(entry)));
    }
  }
  return std::holds_alternative<GroupEnd>(record) ? finish() : Result<>();
}

Result<> GroupRestorer::finish() {
  const GroupStart start = *std::exchange(start_, std::nullopt);
  raft::LogJournal& logs = hosting_.journal();
  if (logs.peer(start.group)) ASPEN_CHECK(logs.erase(start.group));  // of an interrupted restore
  ASPEN_TRY(auto directory, hosting_.open_group_files());
  ASPEN_CHECK(node::ProgramMachine::erase(*directory, start.group));
  ASPEN_CHECK(logs.create(start.group, self_.peer));
  raft::LogJournal::Batch batch{start.group, {{.hard_state = raft::HardState{1}}}};
  if (start.index > 0) {
    ASPEN_CHECK(node::ProgramMachine::restore_state(std::move(directory), start.group, state_));
    batch.writes.push_back({.reset = raft::SnapshotMeta{start.index, 1, {.members = {self_}}, start.time}});
  }
  // One write must fit a segment of the journal.
  for (size_t next = 0; !batch.writes.empty() || next < entries_.size(); batch.writes.clear()) {
    raft::LogWrite& write = batch.writes.emplace_back();
    for (size_t bytes = 0; next < entries_.size() && bytes < kEntriesBytes;
         bytes += entries_[next++]->size_bytes())
      write.entries.push_back(entries_[next]);
    ASPEN_CHECK(logs.write({&batch, 1}));
    if (batch.refused)
      return fail(Code::OVERLOADED, "cannot restore group {}: the disk is full", start.group);
  }
  return {};
}

std::unique_ptr<module::References> make_group_references() {
  return std::make_unique<GroupReferences>();
}

}  // namespace aspen::copies
