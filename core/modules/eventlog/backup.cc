#include "core/modules/eventlog/backup.h"

#include "core/modules/eventlog/host.h"
#include "core/replicas/cut_off.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kBackupCallTime = 15 * kSecond;
constexpr DurationNs kStaleFindTime = 5 * kSecond;  // for any replica of a log
constexpr int kCopyAttemptsMax = 5;

rt::Task<Result<Reply>> bounded_call(rt::Cx& cx, Router& router, std::string name, Request request) {
  co_return co_await rt::timeout(cx, kBackupCallTime,
                                 [&](rt::Cx& task) { return router.call(task, name, request); });
}

rt::Task<Result<>> copy_log(rt::Cx& cx, Router& router, const Entry& entry, module::Backup& backup) {
  const bool stale = backup.stale();
  Export wanted{.id = entry.id(), .stale = stale, .state = true};
  const auto find = [&](rt::Cx& task) { return router.call(task, entry.name, wanted); };
  Result<Reply> found = co_await rt::timeout(cx, stale ? kStaleFindTime : kBackupCallTime, find);
  if (!found && stale && found.error().code == Code::DEADLINE_EXCEEDED)
    found.error().message = "no replica of it answers";
  ASPEN_CO_TRY(Data encoded, expect<Data>(std::move(found)));
  ASPEN_CO_TRY(const State state, codec::decode<State>(encoded.bytes, "state of a log"));
  ASPEN_CO_CHECK(co_await backup.write(cx, codec::encode(entry)));
  wanted = {entry.id(), stale, false, state.first_page(), state.end_page()};
  for (; wanted.page < wanted.end_page; wanted.page = (wanted.page / chunk_pages() + 1) * chunk_pages()) {
    ASPEN_CO_TRY(Data pages, expect<Data>(co_await bounded_call(cx, router, entry.name, wanted)));
    ASPEN_CO_CHECK(co_await backup.write(cx, std::move(pages.bytes)));
  }
  co_return co_await backup.write(cx, std::move(encoded.bytes));
}

rt::Task<Result<>> copy_uncaptured(rt::Cx& cx, Router& router, const Entry& entry, module::Backup& backup) {
  Result<> copied = co_await copy_log(cx, router, entry, backup);
  for (int attempt = 1; !copied && copied.error().code == Code::COMPACTED && attempt < kCopyAttemptsMax;
       ++attempt)
    copied = co_await copy_log(cx, router, entry, backup);
  if (copied) backup.mark_inconsistent();
  if (copied || copied.error().code == Code::NOT_FOUND) co_return Result<>();
  // After a lost majority the log cannot be deleted either, and must not keep the rest from being saved.
  if (!backup.stale() || backup.broken() || cx.cancelled())
    co_return fail(copied.error().code, "cannot back up {}: {}", title(entry.name), copied.error().message);
  backup.omit({"log", entry.name, copied.error().message});
  co_return Result<>();
}

class LogCapture final : public module::Capture {
 public:
  using ReadPages = std::function<rt::Task<Result<Pages>>(rt::Cx&, uint64_t page, uint64_t end)>;

  LogCapture(const Entry& listed, Storage& storage, std::span<const raft::EntryPtr> unapplied, ReadPages read)
      : read_(std::move(read)), entry_(codec::encode(listed)) {
    State state = storage.inspect([](const State& current) { return current; });
    page_ = state.first_page();
    stored_end_ = state.end_page();
    pin_ = storage.pin(page_);
    for (const raft::EntryPtr& entry : unapplied) {
      state.applied = entry->index;
      state.term = entry->term;
      if (entry->kind == raft::EntryKind::command) state.apply(entry->data, entry->time, replayed_);
    }
    state_ = codec::encode(state);
    page_ = state.first_page();
    end_page_ = state.end_page();
  }

  rt::Task<Result<Bytes>> next(rt::Cx& cx) override {
    if (!entry_.empty()) co_return std::exchange(entry_, {});
    if (page_ >= end_page_) co_return std::exchange(state_, {});
    const uint64_t end = std::min(end_page_, (page_ / chunk_pages() + 1) * chunk_pages());
    ASPEN_CO_TRY(Pages pages, co_await read_(cx, page_, std::min(end, stored_end_)));
    for (uint64_t page = std::max(page_, stored_end_); page < end; ++page)
      pages.bytes += *replayed_.at(page - stored_end_);
    page_ = end;
    co_return codec::encode(pages);
  }

 private:
  const ReadPages read_;
  Storage::Pin pin_;
  Bytes entry_;
  Bytes state_;
  uint64_t page_ = 0;
  uint64_t stored_end_ = 0;
  std::vector<Page> replayed_;  // from there on
  uint64_t end_page_ = 0;
};

// It only reads the files, so the replica may open meanwhile.
class ClosedLogCapture final : public module::Capture {
 public:
  ClosedLogCapture(Host& host, uint64_t id) : host_(host), id_(id) {}

  rt::Task<Result<Bytes>> next(rt::Cx& cx) override {
    if (opened_ == nullptr) {
      ASPEN_CO_TRY(const raft::Durable log,
                   co_await host_.node.groups()->read_closed(cx, kFirstLogGroup + id_));
      ASPEN_CO_CHECK(co_await host_.reads->run(cx, [&] { return open(log); }));
    }
    co_return co_await opened_->next(cx);
  }

 private:
  Result<> open(const raft::Durable& log) {
    ASPEN_TRY(auto folder, host_.context.disk->open_files(kFolder));
    ASPEN_TRY(auto files, Files::open(std::move(folder), id_));
    ASPEN_TRY(const Files::Checkpoint found, files->read_checkpoint());
    if (!found.state || found.state->applied < log.snapshot.index)
      return fail(Code::CORRUPT, "the checkpoint of a log is damaged or missing");
    const State& state = *found.state;
    std::span<const raft::EntryPtr> rest = log.entries;
    const size_t applied = state.applied - log.snapshot.index;
    // After a crash while a snapshot was installed, the Raft log is still the one before it.
    const bool continues = applied == 0 || (applied <= rest.size() && rest[applied - 1]->term == state.term);
    rest = rest.subspan(continues ? applied : rest.size());
    Entry entry;  // a restore reads no other field
    entry.geometry = state.geometry;
    entry.settings = state.settings;
    storage_ = std::make_shared<Storage>(std::move(files), state, nullptr);
    opened_ =
        std::make_unique<LogCapture>(entry, *storage_, rest, [this](rt::Cx& cx, uint64_t page, uint64_t end) {
          return host_.reads->run(cx, [this, page, end] { return storage_->read_pages(page, end); });
        });
    return {};
  }

  Host& host_;
  const uint64_t id_;
  std::shared_ptr<Storage> storage_;
  std::unique_ptr<LogCapture> opened_;
};

class LogReferences final : public module::References {
 public:
  Result<> row(BytesView key, BytesView value, WallNs /*time*/) override {
    if (!key.starts_with(static_cast<char>(module::Area::event_log))) return {};
    ASPEN_TRY(const Entry entry, codec::decode<Entry>(value, "catalog entry of a log"));
    if (entry.settings.durability != Durability::memory && entry.network != NodeId())
      listed_[entry.id()] = entry;
    return {};
  }

  Result<> record(BytesView bytes) override {
    if (wire::Reader(bytes).begin() != State::kKind) return {};
    ASPEN_TRY(const State state, codec::decode<State>(bytes, "state of a log"));
    if (!state.is_consistent()) return fail(Code::CORRUPT, "the state of a log contradicts itself");
    saved_.insert(state.geometry.id);
    return {};
  }

  std::vector<module::Omission> missing() const override {
    std::vector<module::Omission> all;
    for (const auto& [id, entry] : listed_) {
      if (!saved_.contains(id)) all.push_back({"log", entry.name});
    }
    return all;
  }

  const std::map<uint64_t, Entry>& listed() const { return listed_; }

 private:
  std::map<uint64_t, Entry> listed_;  // the durable logs, by id
  std::set<uint64_t> saved_;
};

// A log's records may break off, and begin again.
class Restorer {
 public:
  // With an `id`, the records are of one log, which gets that id.
  explicit Restorer(std::shared_ptr<journal::Directory> directory, uint64_t id = 0)
      : directory_(std::move(directory)), id_(id) {}

  rt::Task<Result<>> take_all(rt::Cx& cx, rt::Lane& lane, const module::BackupSource& source) {
    for (;;) {
      ASPEN_CO_TRY(const Bytes record, co_await source(cx));
      if (record.empty())
        co_return id_ != 0 && sink_ ? fail(Code::CORRUPT, "the log's data breaks off") : Result<>();
      ASPEN_CO_CHECK(co_await lane.run(cx, [&] { return take(record); }));
    }
  }

 private:
  Result<> take(BytesView record) {
    ASPEN_TRY(Chunk chunk, codec::decode<Chunk>(record, "record of a log in the backup"));
    if (const auto* entry = std::get_if<Entry>(&chunk)) return begin(*entry);
    if (sink_ == nullptr) return fail(Code::CORRUPT, "the backup has a log's records without its entry");
    auto* state = std::get_if<State>(&chunk);
    if (id_ != 0 && state != nullptr) state->geometry.id = id_;
    if (auto* pages = std::get_if<Pages>(&chunk); id_ != 0 && pages != nullptr)
      renumber_pages(saved_, id_, pages->number, pages->bytes);
    ASPEN_CHECK(sink_->write(codec::encode(chunk)));
    return state != nullptr ? std::exchange(sink_, nullptr)->finish() : Result<>();
  }

  Result<> begin(Entry entry) {
    sink_ = nullptr;
    saved_ = entry.geometry;
    if (id_ != 0) entry.geometry.id = id_;
    ASPEN_TRY(auto files, Files::open(directory_, entry.id()));
    ASPEN_CHECK(files->erase(true));
    const auto storage =
        std::make_shared<Storage>(std::move(files), State{entry.geometry, entry.settings}, nullptr);
    ASPEN_CHECK(storage->checkpoint());
    sink_ = make_sink(storage, std::nullopt);
    return {};
  }

  const std::shared_ptr<journal::Directory> directory_;
  const uint64_t id_;
  Geometry saved_;
  std::unique_ptr<raft::SnapshotSink> sink_;
};

}  // namespace

std::unique_ptr<module::Capture> capture_log(std::shared_ptr<Replica> replica,
                                             std::shared_ptr<const void> files) {
  const auto read = [replica, storage = replica->storage(), files = std::move(files)](
                        rt::Cx& cx, uint64_t page, uint64_t end) {
    return replica->read_pages(cx, storage, page, end);
  };
  return std::make_unique<LogCapture>(log_of(replica->listing()), *replica->storage(), replica->unapplied(),
                                      read);
}

std::unique_ptr<module::Capture> capture_closed_log(Host& host, uint64_t group) {
  if (!host.owns(group) || !replicas::is_cut_off(host.node, host.context.peers)) return nullptr;
  return std::make_unique<ClosedLogCapture>(host, group - kFirstLogGroup);
}

std::unique_ptr<module::References> make_log_references() {
  return std::make_unique<LogReferences>();
}

// The backup's own catalog decides, because a member without a quorum serves an older one.
rt::Task<Result<>> back_up_logs(rt::Cx& cx, Router& router, module::Backup& backup) {
  const std::vector<uint64_t> captured = backup.captured();
  for (const auto& [id, entry] : dynamic_cast<const LogReferences&>(backup.references()).listed()) {
    if (backup.leaves_out("log", entry.name)) continue;
    if (std::ranges::count(captured, kFirstLogGroup + id) > 0) {
      const Result<> copied = co_await backup.copy(cx, kFirstLogGroup + id);
      if (copied) continue;
      if (!backup.stale() || backup.broken() || cx.cancelled())
        co_return fail(copied.error().code, "cannot back up the logs: {}", copied.error().message);
    } else if (backup.complete()) {
      continue;  // it was deleted meanwhile
    }
    ASPEN_CO_CHECK(co_await copy_uncaptured(cx, router, entry, backup));
  }
  co_return Result<>();
}

rt::Task<Result<>> restore_logs(rt::Cx& cx, module::Disk& disk, rt::Lane& lane,
                                const module::BackupSource& source) {
  ASPEN_CO_TRY(auto directory, disk.open_files(kFolder));
  Restorer restorer(std::move(directory));
  co_return co_await restorer.take_all(cx, lane, source);
}

rt::Task<Result<>> Host::write_restored(rt::Cx& cx, replicas::Entry entry,
                                        const module::BackupSource& source) {
  const uint64_t id = entry.group - kFirstLogGroup;
  ASPEN_CO_CHECK(co_await with_files(cx, id, [](Files& files) { return files.erase(true); }));
  Restorer restorer(folder_, id);
  co_return co_await restorer.take_all(cx, *writes, source);
}

}  // namespace aspen::eventlog
