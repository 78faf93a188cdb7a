#include "core/eventlog/backup.h"

#include "core/base/log.h"
#include "core/eventlog/machine.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kBackupCallTime = 15 * kSecond;
constexpr int kCopyAttemptsMax = 5;

rt::Task<Result<Reply>> bounded_call(rt::Cx& cx, Router& router, std::string name, Request request) {
  co_return co_await rt::timeout(cx, kBackupCallTime,
                                 [&](rt::Cx& task) { return router.call(task, name, request); });
}

rt::Task<Result<>> copy_log(rt::Cx& cx, Router& router, const Entry& entry, bool stale,
                            const module::BackupSink& sink) {
  Export wanted{.id = entry.id(), .stale = stale, .state = true};
  ASPEN_CO_TRY(Data encoded, expect<Data>(co_await bounded_call(cx, router, entry.name, wanted)));
  ASPEN_CO_TRY(const State state, codec::decode<State>(encoded.bytes, "state of a log"));
  ASPEN_CO_CHECK(co_await sink(cx, codec::encode(entry)));
  wanted = {entry.id(), stale, false, state.first_page(), state.end_page()};
  for (; wanted.page < wanted.end_page; wanted.page = (wanted.page / kChunkPages + 1) * kChunkPages) {
    ASPEN_CO_TRY(Data pages, expect<Data>(co_await bounded_call(cx, router, entry.name, wanted)));
    ASPEN_CO_CHECK(co_await sink(cx, std::move(pages.bytes)));
  }
  co_return co_await sink(cx, std::move(encoded.bytes));
}

// A log's records may break off, and begin again.
class Restorer {
 public:
  explicit Restorer(std::shared_ptr<journal::Directory> directory) : directory_(std::move(directory)) {}

  Result<> take(BytesView record) {
    const uint64_t kind = wire::Reader(record).begin();
    if (kind == Entry::kKind) return begin(record);
    if (sink_ == nullptr) return fail(Code::CORRUPT, "the backup has a log's records without its entry");
    ASPEN_CHECK(sink_->write(record));
    return kind == State::kKind ? std::exchange(sink_, nullptr)->finish() : Result<>();
  }

 private:
  Result<> begin(BytesView record) {
    ASPEN_TRY(const Entry entry, codec::decode<Entry>(record, "entry of a log in the backup"));
    sink_ = nullptr;
    ASPEN_TRY(auto files, Files::open(directory_, entry.id()));
    ASPEN_CHECK(files->erase(true));
    const auto storage =
        std::make_shared<Storage>(std::move(files), State{entry.geometry, entry.settings}, nullptr);
    ASPEN_CHECK(storage->checkpoint());
    sink_ = make_sink(storage, std::nullopt);
    return {};
  }

  const std::shared_ptr<journal::Directory> directory_;
  std::unique_ptr<raft::SnapshotSink> sink_;
};

}  // namespace

rt::Task<Result<>> back_up_logs(rt::Cx& cx, Router& router, bool stale, const module::BackupSink& sink) {
  bool sink_failed = false;
  const module::BackupSink watched = [&](rt::Cx& task, Bytes record) -> rt::Task<Result<>> {
    Result<> written = co_await sink(task, std::move(record));
    sink_failed |= !written;
    co_return written;
  };
  for (List wanted{.stale = stale};;) {
    const Result<Entries> page = expect<Entries>(co_await bounded_call(cx, router, "", wanted));
    // A cluster with an older member has no logs.
    if (page ? page->entries.empty() : page.error().code == Code::UNSUPPORTED) co_return Result<>();
    if (!page) co_return std::unexpected(page.error());
    for (const Entry& entry : page->entries) {
      wanted.after = entry.name;
      if (entry.settings.durability == Durability::memory) continue;
      Result<> copied = co_await copy_log(cx, router, entry, stale, watched);
      for (int attempt = 1; !copied && copied.error().code == Code::COMPACTED && attempt < kCopyAttemptsMax;
           ++attempt) {
        copied = co_await copy_log(cx, router, entry, stale, watched);
      }
      if (copied || copied.error().code == Code::NOT_FOUND) continue;
      // After a lost majority the log cannot be deleted either, and must not keep the rest from being saved.
      if (stale && !sink_failed && cx.checkpoint()) {
        log(LogLevel::warn, "the backup lacks the records of {}: {}", title(entry.name),
            copied.error().message);
        continue;
      }
      co_return fail(copied.error().code, "cannot back up {}: {}", title(entry.name), copied.error().message);
    }
  }
}

rt::Task<Result<>> restore_logs(rt::Cx& cx, module::Disk& disk, rt::Lane& lane,
                                const module::BackupSource& source) {
  ASPEN_CO_TRY(auto directory, disk.open_files(kFolder));
  for (Restorer restorer(std::move(directory));;) {
    ASPEN_CO_TRY(const Bytes record, co_await source(cx));
    if (record.empty()) co_return Result<>();
    ASPEN_CO_CHECK(co_await lane.run(cx, [&] { return restorer.take(record); }));
  }
}

}  // namespace aspen::eventlog
