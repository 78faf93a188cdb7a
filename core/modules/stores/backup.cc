#include "core/modules/stores/backup.h"

#include "core/backup/backup_references.h"
#include "core/backup/intact_state.h"
#include "core/backup/new_history.h"
#include "core/backup/replayed_state.h"
#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/module/disk.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/stores/host.h"
#include "core/replicas/cut_off.h"

namespace aspen::stores {
namespace {

class StoreCapture final : public module::Capture {
 public:
  StoreCapture(const Begin& begin, std::shared_ptr<Replica::Captured> state, std::shared_ptr<rt::Lane> lane)
      : begin_(codec::encode(begin)), state_(std::move(state)), lane_(std::move(lane)) {}

  rt::Task<Result<Bytes>> next(rt::Cx& cx) override {
    if (!begin_.empty() || ended_) co_return std::exchange(begin_, {});
    raft::SnapshotSource* source = state_->source.get();
    if (source == nullptr) co_return fail(Code::SESSION_EXPIRED, "a store was closed during the backup");
    Result<Bytes> read = co_await lane_->run(cx, [source] { return source->next(); });
    if (!read && read.error().code == Code::CORRUPT && state_->source != nullptr &&
        state_->scrubber != nullptr)
      state_->scrubber->note(read.error());
    ASPEN_CO_TRY(Bytes bytes, std::move(read));
    ended_ = bytes.empty();
    co_return codec::encode(Chunk{std::move(bytes)});
  }
  bool may_lack_keys() const override { return state_->may_lack_keys; }

 private:
  Bytes begin_;
  const std::shared_ptr<Replica::Captured> state_;
  const std::shared_ptr<rt::Lane> lane_;
  bool ended_ = false;
};

// Of a replica that cannot open, because it is newer than what its member has applied of the catalog.
class ClosedStoreCapture final : public module::Capture {
 public:
  ClosedStoreCapture(Host& host, uint64_t id) : host_(host), id_(id) {}

  rt::Task<Result<Bytes>> next(rt::Cx& cx) override {
    if (opened_ != nullptr) co_return co_await opened_->next(cx);
    module::Host& node = host_.ground.node;
    ASPEN_CO_TRY(const raft::Durable log,
                 co_await node.groups()->read_closed(cx, node::kNamedStoreGroupsAfter + id_));
    const auto state = std::make_shared<Replica::Captured>();
    const auto open = [&]() -> Result<> {
      ASPEN_TRY(rows_, node.home()->open_store(id_, kStoreCacheBytes));
      ASPEN_TRY(machine_, node::replay(rows_->snapshot(), &node.modules().schema().extension(), log.entries));
      if (machine_->applied() < std::max<raft::Index>(log.snapshot.index, 1))
        return fail(Code::CORRUPT, "the replica of a store has no state");
      ASPEN_TRY(state->source, machine_->snapshot());
      return {};
    };
    ASPEN_CO_CHECK(co_await host_.lanes().background->run(cx, open));
    const raft::Term term = log.entries.empty() ? log.snapshot.term : log.entries.back()->term;
    opened_ = std::make_unique<StoreCapture>(Begin{id_, machine_->applied(), std::max<raft::Term>(term, 1),
                                                   std::max<WallNs>(machine_->last_time(), 0)},
                                             state, host_.lanes().background);
    co_return co_await opened_->next(cx);
  }

 private:
  Host& host_;
  const uint64_t id_;
  std::unique_ptr<store::Store> rows_;
  std::unique_ptr<kv::StateMachine> machine_;
  std::unique_ptr<StoreCapture> opened_;
};

class StoreReferences final : public node::StoreCounter {
 public:
  Result<> row(BytesView key, BytesView value, WallNs /*time*/) override {
    if (!key.starts_with(entry_key({})) || key == entry_key({})) return {};
    ASPEN_TRY(Entry entry, codec::decode<Entry>(value, "catalog entry of a store"));
    if (entry.network != NodeId()) ids_[std::move(entry.name)] = entry.id;  // else it has no data yet
    return {};
  }

  Result<> record(BytesView bytes) override {
    ASPEN_TRY(const BackupRecord record, codec::decode<BackupRecord>(bytes, "record of a store"));
    if (const auto* begin = std::get_if<Begin>(&record)) {
      current_ = begin->id;
      scan_.emplace().on_system_key = [this](BytesView key, BytesView value, WallNs /*time*/) -> Result<> {
        for (module::Omission& one : node::lost_keys_in(*scan_, key, value, "a named store"))
          lost_keys_.emplace_back(current_, std::move(one));
        return {};
      };
      return {};
    }
    if (!scan_) return fail(Code::CORRUPT, "a store's data has no beginning");
    if (const Bytes& chunk = std::get<Chunk>(record).bytes; !chunk.empty()) return scan_->add(chunk);
    ASPEN_TRY(const kv::SnapshotContents contents, scan_->finish());
    complete_[current_] = contents;
    scan_.reset();
    return {};
  }

  std::vector<module::Omission> missing() const override {
    std::vector<module::Omission> all;
    for (const auto& [name, id] : ids_) {
      if (!complete_.contains(id)) all.push_back({"store", name});
      for (const auto& [store, key] : lost_keys_) {
        if (store == id) all.push_back({key.kind, key.name, "it is damaged in " + title(name)});
      }
    }
    return all;
  }

  std::vector<node::BackedStore> stores() const override {
    std::vector<node::BackedStore> all;
    for (const auto& [name, id] : ids_) {
      if (complete_.contains(id)) all.push_back({name, complete_.at(id)});
    }
    return all;
  }

  const std::map<std::string, uint64_t>& ids() const { return ids_; }

 private:
  std::map<std::string, uint64_t> ids_;
  std::map<uint64_t, kv::SnapshotContents> complete_;             // by id
  std::vector<std::pair<uint64_t, module::Omission>> lost_keys_;  // with the store's id
  uint64_t current_ = 0;
  std::optional<kv::SnapshotScan> scan_;  // of that store
};

// The pins on their way to the default store get the store's present name. The floor goes, because it is a
// revision of a default store that may be another cluster's.
Result<> adapt_pins(kv::StateMachine& machine, const std::string& store) {
  std::vector<kv::Command> commands;
  const auto add = [&](kv::Op op) {
    commands.push_back({.transaction = {.then = {std::move(op)}}, .keyspace = kv::Keyspace::system});
  };
  add({.kind = kv::Op::Kind::erase, .key = blob::floor_key()});
  const module::Span outbox = module::Span::prefix(module::Area::pin_outbox, {});
  for (kv::RangeReply page{{}, true, outbox.start}; page.more;) {
    ASPEN_TRY(page, machine.range({.start = page.continuation, .end = outbox.end}, kv::Keyspace::system));
    for (const kv::KeyRecord& one : page.entries) {
      ASPEN_TRY(auto row, codec::decode<blob::OutboxRow>(one.record.value, "deferred pin"));
      row.step.pin = crypto::name_in_store(store, crypto::split_store(row.step.pin).name);
      add({.key = one.key, .value = codec::encode(row)});
    }
  }
  return machine.amend(commands);
}

// Blocks on the disk.
class StoreRestorer {
 public:
  // With `into`, the records are of one store, which becomes that one.
  StoreRestorer(module::Host& node, raft::Member self, WallNs now, std::optional<Entry> into = {})
      : home_(*node.home()),
        extension_(node.modules().schema().extension()),
        self_(std::move(self)),
        now_(now),
        numbers_leap_(node::numbers_leap(node.options().defaults)),
        into_(std::move(into)) {}

  rt::Task<Result<>> take_all(rt::Cx& cx, rt::Lane& lane, const module::BackupSource& source) {
    for (;;) {
      ASPEN_CO_TRY(const Bytes record, co_await source(cx));
      ASPEN_CO_CHECK(co_await lane.run(cx, [&] { return record.empty() ? end() : take(record); }));
      if (record.empty())
        co_return into_ && !whole_ ? fail(Code::CORRUPT, "the store's data breaks off") : Result<>();
    }
  }

 private:
  Result<> take(BytesView bytes) {
    ASPEN_TRY(const BackupRecord record, codec::decode<BackupRecord>(bytes, "record of a store"));
    if (const auto* first = std::get_if<Begin>(&record)) return begin(*first);
    if (sink_ == nullptr) return fail(Code::CORRUPT, "the backup has a store's data without its beginning");
    const Bytes& chunk = std::get<Chunk>(record).bytes;
    if (!chunk.empty()) return sink_->write(chunk);
    ASPEN_CHECK(sink_->finish());
    ASPEN_CHECK(node::begin_restored_history(*machine_, {}, first_.revision,
                                             module::Gap::between(first_.time, now_), numbers_leap_));
    if (into_) ASPEN_CHECK(adapt_pins(*machine_, into_->name));
    id_ = 0;
    whole_ = true;
    return end();
  }

  // Erases a store whose records broke off, which would otherwise be restored empty.
  Result<> end() {
    sink_.reset();
    machine_.reset();
    return id_ != 0 ? home_.erase_store(std::exchange(id_, 0)) : Result<>();
  }

  Result<> begin(const Begin& first) {
    ASPEN_CHECK(end());
    id_ = into_ ? into_->id : first.id;
    whole_ = false;
    ASPEN_CHECK(home_.erase_store(id_));
    ASPEN_TRY(auto rows, home_.open_store(id_, kStoreCacheBytes));
    ASPEN_TRY(machine_, kv::StateMachine::open(std::move(rows), &extension_));
    first_ = first;
    const uint64_t revision = node::restored_revision(node::range_of_store(id_), first.revision,
                                                      module::Gap::between(first.time, now_));
    ASPEN_TRY(sink_, machine_->begin_with({revision, first.term, {.members = {self_}}, first.time}));
    return {};
  }

  node::Home& home_;
  const kv::Extension& extension_;
  const raft::Member self_;
  const WallNs now_;
  const bool numbers_leap_;
  const std::optional<Entry> into_;
  Begin first_;
  bool whole_ = false;
  uint64_t id_ = 0;  // that is unfinished
  std::unique_ptr<kv::StateMachine> machine_;
  std::unique_ptr<raft::SnapshotSink> sink_;
};

}  // namespace

// Without a leader, all that the log has counts: the cut takes the newest of a majority.
std::unique_ptr<module::Capture> Replica::capture() {
  if (!serving_ || state_->driver().failure() || state_->driver().replacing()) return nullptr;
  kv::StateMachine& machine = state_->machine();
  if (machine.applied() == 0 || (!leads() && state_->group().leader() != nullptr)) return nullptr;
  const raft::Log& log = state_->driver().core().log();
  const auto captured = std::make_shared<Captured>();
  if (machine.applied() < log.last_index()) {
    captured->source = node::replayed_state(machine, log);
  } else {
    captured->may_lack_keys = state_->scrubber().damage() && leads();
    captured->source =
        captured->may_lack_keys ? node::intact_state(machine) : machine.snapshot().value_or(nullptr);
  }
  if (!ASPEN_MUTANT("stores-backup-hides-damage")) captured->scrubber = &state_->scrubber();
  std::erase_if(captures_, [](const auto& one) { return one.expired(); });
  captures_.push_back(captured);
  const WallNs time = machine.applied() < log.last_index()
                          ? log.slice(log.last_index(), log.last_index(), SIZE_MAX).front()->time
                          : machine.last_time();
  return std::make_unique<StoreCapture>(
      Begin{entry().id, log.last_index(), log.last_term(), std::max<WallNs>(time, 0)}, captured,
      host_.lanes().background);
}

std::unique_ptr<module::Capture> Host::capture(uint64_t group) {
  if (!node::is_named_store_group(group)) return nullptr;
  const uint64_t id = group - node::kNamedStoreGroupsAfter;
  Replica* replica = find(id);
  if (replica != nullptr) return replica->capture();
  // With a quorum, the catalog soon tells whether to open these files or to discard them.
  const bool cut_off = replicas::is_cut_off(ground.node, ground.context.peers);
  return cut_off && holds(group) ? std::make_unique<ClosedStoreCapture>(*this, id) : nullptr;
}

rt::Task<Result<>> back_up_stores(rt::Cx& cx, Catalog& catalog, module::Backup& backup) {
  std::vector<uint64_t> captured = backup.captured();
  for (const auto& [name, id] : dynamic_cast<const StoreReferences&>(backup.references()).ids()) {
    if (backup.leaves_out("store", name)) std::erase(captured, node::kNamedStoreGroupsAfter + id);
  }
  if (!backup.complete() && !backup.stale()) {
    ASPEN_CO_TRY(const std::vector<Row> rows, co_await catalog.list(cx));
    for (const Row& row : rows) {
      if (std::ranges::count(captured, row.group) == 0 && !backup.leaves_out("store", row.name))
        co_return fail(Code::UNAVAILABLE, "cannot back up {}: it has no quorum", title(row.name));
    }
  }
  for (const uint64_t group : captured) {
    if (!node::is_named_store_group(group)) continue;
    const Result<> copied = co_await backup.copy(cx, group);
    if (!copied && (!backup.stale() || backup.broken() || cx.cancelled()))
      co_return fail(copied.error().code, "cannot back up the stores: {}", copied.error().message);
  }
  co_return Result<>();
}

rt::Task<Result<>> restore_stores(rt::Cx& cx, const Ground& ground, const module::BackupSource& source) {
  module::Host& node = ground.node;
  const raft::PeerId incarnation = node.logs()->writer().logs().peer(node::kStoreGroup).value();
  StoreRestorer restorer(node,
                         {incarnation, ground.context.identity.id(), node.address(), raft::MemberRole::voter},
                         cx.env().wall_now());
  const std::unique_ptr<rt::Lane> lane = ground.context.disk->open_lane();
  co_return co_await restorer.take_all(cx, *lane, source);
}

rt::Task<Result<>> Host::write_restored(rt::Cx& cx, replicas::Entry entry,
                                        const module::BackupSource& source) {
  StoreRestorer restorer(node,
                         {node.incarnation(), context.identity.id(), node.address(), raft::MemberRole::voter},
                         cx.env().wall_now(), store_of(entry));
  co_return co_await restorer.take_all(cx, *lanes().background, source);
}

std::unique_ptr<module::References> make_store_references() {
  return std::make_unique<StoreReferences>();
}

}  // namespace aspen::stores
