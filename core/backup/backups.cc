#include "core/backup/backups.h"

#include <atomic>

#include "core/backup/backup_location.h"
#include "core/backup/coded_directory.h"
#include "core/backup/intact_state.h"
#include "core/backup/module_parts.h"
#include "core/backup/replayed_state.h"
#include "core/backup/tar_directory.h"
#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/group/protocol.h"
#include "core/module/custodian.h"
#include "core/module/roles.h"
#include "core/raft/limits.h"
#include "core/rt/oneshot.h"
#include "core/rt/timeout.h"

namespace aspen::node {
namespace {

constexpr DurationNs kPoll = 20 * kMillisecond;
constexpr size_t kStreamFileBytes = 8u << 20;  // of which one is in memory
constexpr size_t kBufferedBytesMax = 8 * limits::kSnapshotChunkBytes;
// Until a member answers; until the one that is asked does.
constexpr DurationNs kFindPatience = 10 * kSecond;
constexpr DurationNs kAnswerPatience = 3 * kSecond;
// For a moment at which every group has a leader; then a stale backup takes what it can get.
constexpr DurationNs kCutPatience = 15 * kSecond;
constexpr DurationNs kStalePatience = 2 * kSecond;
constexpr DurationNs kCutPause = 500 * kMillisecond;

Error damaged(Code code) {
  return {code,
          "the member's state is damaged; see `aspen health`. If it has no other copy, a new stale backup "
          "saves the "
          "intact keys and names the others"};
}

}  // namespace

bool BackupOptions::omits(const std::string& title) const {
  return std::ranges::any_of(omit_stores, [&](const std::string& store) {
    const std::string log = module::object_title("log", crypto::name_in_store(store, ""));
    return title == module::object_title("store", store) ||
           (!store.empty() && title.ends_with(log.substr(log.find(crypto::kStoreMark))));
  });
}

// A copy of this member's state.
struct Backups::Source {
  Source(Backups& backups, std::unique_ptr<raft::SnapshotSource> chunks, const BackupOrigin& origin)
      : backups(backups), chunks(std::move(chunks)), origin(origin) {
    ++backups.sources_;
  }
  ~Source() { --backups.sources_; }
  Source(const Source&) = delete;

  Backups& backups;
  std::unique_ptr<raft::SnapshotSource> chunks;
  BackupOrigin origin;
};

// A member that sends its state.
struct Backups::Offer {
  std::shared_ptr<FrameInbox> chunks;
  BackupOrigin origin;
};

// A backup under way. Shared with the work on the lane.
struct Backups::Copy {
  void drop_store() {
    source = nullptr;
    if (!offer) return;
    offer->chunks->stop();
    if (net::Stream* stream = offer->chunks->stream()) stream->reset(Code::CANCELLED, "the backup has ended");
    offer.reset();
  }

  std::shared_ptr<Source> source;  // the store, from this member or from another
  std::optional<Offer> offer;
  std::unique_ptr<module::Cut> cut;
  bool complete = false;  // the cut has every group
  bool consistent = true;
  std::optional<module::ErasureCode> code;
  BackupReferences references;
  std::unique_ptr<BackupWriter> writer;
  std::optional<BackupManifest> manifest;                                                // at its end
  std::shared_ptr<std::atomic<bool>> stop = std::make_shared<std::atomic<bool>>(false);  // of a stream
};

// A write into a stream that nobody reads has to hear of a cancel: the task waits until it ends.
rt::Task<Result<BackupManifest>> Backups::make(rt::Cx& cx, BackupOptions options) {
  ASPEN_CO_CHECK(check_backup_path(options.dir));
  auto copy = std::make_shared<Copy>();
  if (!options.code.empty()) {
    ASPEN_CO_TRY(copy->code, module::ErasureCode::parse(options.code));
  }
  rt::Region listening(cx);
  listening.spawn("listen for a cancel", [stop = copy->stop](rt::Cx& task) -> rt::Task<Result<>> {
    Result<> cancelled = co_await task.sleep_until(kNever);
    *stop = true;
    co_return cancelled;
  });
  if (modules != nullptr) {
    copy->cut = modules->get<module::CopyKeeper>().make_cut();
    copy->cut->leaves_out = std::bind_front(&BackupOptions::omits, options);
    copy->references = BackupReferences(modules->schema());
    listening.spawn("keep the backup's sessions", [copy](rt::Cx& task) { return copy->cut->keep(task); });
  }
  auto made = co_await make(cx, copy, options);
  copy->drop_store();
  if (Result<> on = cx.checkpoint(); !made && !on) made = std::unexpected(on.error());
  listening.cancel({rt::CancelKind::user, "the backup has ended"});
  co_await listening.close();
  if (copy->cut != nullptr) {
    rt::Cx::Mask mask(cx);
    (void)co_await copy->cut->close(cx);
  }
  co_return made;
}

rt::Task<Result<BackupManifest>> Backups::make(rt::Cx& cx, std::shared_ptr<Copy> copy,
                                               const BackupOptions& options) {
  Result<> copied = co_await copy_all(cx, copy, options);
  if (copied) {
    auto finish = [copy]() -> Result<> {
      ASPEN_TRY(copy->manifest, copy->writer->finish());
      copy->references.describe(*copy->manifest);
      return {};
    };
    copied = co_await lane_.run(cx, finish);
  }
  if (copied) {
    log(LogLevel::info, "backed up revision {}", copy->manifest->revision());
    co_return *std::move(copy->manifest);
  }
  if (copy->writer != nullptr) {
    rt::Cx::Mask mask(cx);
    (void)co_await lane_.run(cx, [copy]() -> Result<> {
      copy->writer->abandon();
      return {};
    });
  }
  co_return std::unexpected(copied.error());
}

rt::Task<Result<>> Backups::begin(rt::Cx& cx, Copy& copy, const BackupOptions& options,
                                  const BackupOrigin& origin) {
  std::unique_ptr<journal::Directory> directory;
  size_t file_bytes = ASPEN_BUGGIFY("node-backup-files-small") ? 1 : kBackupFileBytes;
  if (options.stream >= 0) {
    file_bytes = kStreamFileBytes;
    const std::string last =
        copy.code ? copy.code->file(kManifestName, copy.code->shards() - 1) : kManifestName;
    directory = std::make_unique<TarDirectory>(options.stream, last, copy.stop);
  } else {
    ASPEN_CO_TRY(directory, platform_.open_folder(options.dir, true));
  }
  if (copy.code) directory = std::make_unique<CodedDirectory>(std::move(directory), *copy.code, options.dir);
  ASPEN_CO_TRY(copy.writer, BackupWriter::begin(std::move(directory), options.dir, origin, file_bytes));
  copy.references.follow(copy.writer->scan());
  co_return cx.checkpoint();
}

rt::Task<Result<>> Backups::copy_own(rt::Cx& cx, std::shared_ptr<Copy> copy, const BackupOptions& options) {
  const std::shared_ptr<Source> source = std::move(copy->source);
  on_begun(Caller::member(self_));
  ASPEN_CO_CHECK(co_await begin(cx, *copy, options, source->origin));
  for (bool more = true; more;) {
    auto damage = std::make_shared<std::optional<Error>>();  // of the store
    auto step = [copy, source, damage]() -> Result<bool> {
      auto chunk = source->chunks->next();
      if (!chunk) *damage = chunk.error();
      if (!chunk) return forward_error(std::move(chunk));
      if (chunk->empty()) return false;
      ASPEN_CHECK(copy->writer->write(*chunk));
      return true;
    };
    auto stepped = co_await lane_.run(cx, step);
    if (*damage) store_failed(**damage);
    ASPEN_CO_CHECK(stepped);
    more = *stepped;
  }
  co_return Result<>();
}

rt::Task<Result<>> Backups::copy_all(rt::Cx& cx, std::shared_ptr<Copy> copy, const BackupOptions& options) {
  if (prepare && !options.stale) ASPEN_CO_CHECK(co_await prepare(cx));
  ASPEN_CO_CHECK(co_await (modules != nullptr ? fix_moment(cx, *copy, options.stale)
                                              : open_store(cx, *copy, options.stale)));
  ASPEN_CO_CHECK(
      co_await (replica_ != nullptr ? copy_own(cx, copy, options) : copy_from_member(cx, copy, options)));
  if (modules == nullptr) co_return Result<>();
  ModuleParts parts(lane_, *copy->writer, copy->references, *copy->cut, options, copy->complete);
  if (!copy->consistent) parts.mark_inconsistent();
  co_return co_await parts.write_all(cx, *modules);
}

rt::Task<Result<>> Backups::open_store(rt::Cx& cx, Copy& copy, bool stale) {
  if (replica_ != nullptr) {
    ASPEN_CO_TRY(copy.source, co_await open_source(cx, stale, stale && modules != nullptr));
  } else {
    ASPEN_CO_TRY(copy.offer, co_await find_member(cx, stale));
  }
  co_return Result<>();
}

rt::Task<Result<>> Backups::fix_moment(rt::Cx& cx, Copy& copy, bool stale) {
  module::Cut& cut = *copy.cut;
  for (const TimeNs until = cx.after(stale ? kStalePatience : kCutPatience);; copy.drop_store()) {
    ASPEN_CO_CHECK(co_await cut.open(cx));
    ASPEN_CO_CHECK(co_await cut.hold(cx));
    const auto open_current = [&](rt::Cx& task) { return open_store(task, copy, false); };
    const Result<> current =
        co_await (stale ? rt::timeout(cx, kStalePatience, open_current) : open_current(cx));
    ASPEN_CO_CHECK(co_await cut.release(cx));
    if (!current && !stale) co_return current;
    if (!current) ASPEN_CO_CHECK(co_await open_store(cx, copy, true));
    copy.complete = current && cut.missing().empty();
    if (copy.complete) co_return Result<>();
    if (cut.has_outdated_member() || (stale && (!current || cx.now() >= until))) {
      const bool doubtful = cut.settle_for_less();
      copy.consistent = current && !doubtful;
      co_return Result<>();
    }
    Result<> slept = fail(Code::DEADLINE_EXCEEDED, "");
    if (cx.now() < until) slept = co_await cx.sleep(kCutPause);
    if (slept) continue;
    co_return fail(
        slept.error().code,
        "cannot back up {}{}: no leader answers for it; see `aspen health`, or make a stale backup{}",
        cut.missing().front(),
        cut.missing().size() > 1 ? fmt::format(" and {} more", cut.missing().size() - 1) : "",
        cut.missing().back().starts_with("store ") ? ", or leave a store out with --without-store" : "");
  }
}

void Backups::store_failed(const Error& error) {
  if (error.code == Code::IO || error.code == Code::CORRUPT) replica_->driver().read_failed(error);
}

rt::Task<Result<std::shared_ptr<Backups::Source>>> Backups::open_source(rt::Cx& cx, bool stale,
                                                                        bool may_lack_keys) {
  if (sources_ >= kBackupsMax) {
    co_return fail(Code::OVERLOADED, "{} backups are being made at this member; at most that", sources_);
  }
  const auto check_intact = [&]() -> Result<> {
    const Scrubber& scrubber = replica_->scrubber();
    if (!scrubber.damage()) return {};
    const bool is_last =
        replica_->group().leads() && !replica_->driver().halted() && !replica_->can_rebuild();
    if (is_last && may_lack_keys) return {};
    return std::unexpected(
        damaged(is_last && replica_->group().is_alone() ? Code::CORRUPT : Code::UNAVAILABLE));
  };
  ASPEN_CO_CHECK(check_intact());
  if (!stale && !ASPEN_MUTANT("node-backup-not-confirmed")) ASPEN_CO_CHECK(co_await confirm(cx));
  const raft::Driver& driver = replica_->driver();
  while (driver.replacing()) ASPEN_CO_CHECK(co_await cx.sleep(kPoll));
  if (driver.failure()) co_return std::unexpected(replica_->group().stopped_here(*driver.failure()));
  ASPEN_CO_CHECK(check_intact());
  if (const raft::Log& log = driver.core().log();
      stale && driver.leader() == raft::kNobody && log.last_index() > replica_->machine().applied()) {
    co_return std::make_shared<Source>(*this, replayed_state(replica_->machine(), log),
                                       BackupOrigin{network_, self_, log.last_term()});
  }
  const raft::Term term = driver.core().snapshot_meta(replica_->machine().applied()).term;
  ASPEN_CO_TRY(auto chunks, replica_->scrubber().damage() ? intact_state(replica_->machine())
                                                          : replica_->machine().snapshot());
  co_return std::make_shared<Source>(*this, std::move(chunks), BackupOrigin{network_, self_, term});
}

// Returns when the state has everything that was acknowledged before.
rt::Task<Result<>> Backups::confirm(rt::Cx& cx) {
  for (;;) {
    raft::Driver& driver = replica_->driver();
    bool leads = driver.core().role() == raft::Role::leader;
    auto ready = std::make_shared<rt::Oneshot<Result<>>>();
    driver.read(leads ? raft::ReadKind::index : raft::ReadKind::member,
                [ready](Result<> result) { ready->set(std::move(result)); });
    ASPEN_CO_TRY(Result<> confirmed, co_await ready->recv(cx));
    if (!confirmed) confirmed = std::unexpected(replica_->group().stopped_here(confirmed.error()));
    if (confirmed || confirmed.error().code != Code::NOT_LEADER) co_return confirmed;
    ASPEN_CO_CHECK(co_await cx.sleep(kPoll));
  }
}

// --- from a member ---

rt::Task<Result<>> Backups::copy_from_member(rt::Cx& cx, std::shared_ptr<Copy> copy,
                                             const BackupOptions& options) {
  const Offer offer = *std::exchange(copy->offer, std::nullopt);
  Result<> copied = co_await begin(cx, *copy, options, offer.origin);
  while (copied) {
    auto chunk = co_await offer.chunks->next(cx);
    if (!chunk) copied = forward_error(std::move(chunk));
    if (!copied || !*chunk) break;
    auto bytes = std::make_shared<Bytes>(*std::move(*chunk));
    copied = co_await lane_.run(cx, [copy, bytes] { return copy->writer->write(*bytes); });
  }
  if (const Error& why = offer.chunks->why(); copied && !offer.chunks->complete())
    copied = std::unexpected(why.code == Code::CORRUPT ? damaged(why.code) : why);
  offer.chunks->stop();
  net::Stream* stream = offer.chunks->stream();
  if (stream != nullptr && copied) stream->finish();
  if (stream != nullptr && !copied) stream->reset(Code::CANCELLED, "the backup failed");
  co_return copied;
}

rt::Task<Result<std::shared_ptr<FrameInbox>>> Backups::ask_for_state(rt::Cx& cx) {
  ASPEN_CO_TRY(const Offer offer, co_await find_member(cx, false));
  co_return offer.chunks;
}

rt::Task<Result<Backups::Offer>> Backups::find_member(rt::Cx& cx, bool stale) {
  const TimeNs until = cx.after(kFindPatience);
  Error last(Code::UNAVAILABLE, "no member was reached");
  for (;;) {
    for (const NodeId& member : router_.reachable()) {
      if (member == self_) continue;
      auto offer = co_await ask(cx, member, stale);
      ASPEN_CO_CHECK(cx.checkpoint());
      if (offer) co_return offer;
      last = offer.error();
      if (!is_transient(last, Repeat::request) && last.code != Code::UNSUPPORTED) co_return offer;
    }
    if (cx.now() >= until) {
      co_return fail(Code::UNAVAILABLE, "no member sends its state; last: {}", last.to_string());
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kPoll));
  }
}

rt::Task<Result<Backups::Offer>> Backups::ask(rt::Cx& cx, NodeId member, bool stale) {
  ASPEN_CO_TRY(net::Connection * connection, co_await router_.connection(cx, member));
  ASPEN_CO_TRY(net::Stream * stream, connection->open_stream(kBackup));
  Offer offer{.chunks = FrameInbox::of(region_, *stream), .origin = {}};
  ASPEN_CO_CHECK(stream->send(encode(BackupRequest{stale})));
  rt::Timer patience(cx.executor(), [inbox = offer.chunks] {
    if (inbox->stream() != nullptr) inbox->stream()->reset(Code::UNAVAILABLE, "the member does not answer");
  });
  patience.arm(cx.after(kAnswerPatience));
  auto first = co_await offer.chunks->next(cx);
  Result<> answered;
  if (!first) {
    answered = forward_error(std::move(first));
  } else if (!*first) {
    answered = std::unexpected(offer.chunks->why());
  } else {
    auto origin = decode_backup_origin(**first);
    if (origin) offer.origin = *origin;
    if (!origin) answered = forward_error(std::move(origin));
  }
  if (answered) co_return offer;
  // A reset brings no more than its code.
  if (answered.error().code == Code::PERMISSION_DENIED) {
    answered = fail(Code::PERMISSION_DENIED, "a backup is of all keys, and this node's ticket is not");
  }
  if (answered.error().code == Code::CORRUPT) answered = std::unexpected(damaged(Code::CORRUPT));
  offer.chunks->stop();
  if (offer.chunks->stream() != nullptr) offer.chunks->stream()->reset(answered.error().code);
  co_return std::unexpected(answered.error());
}

// --- to a peer ---

void Backups::accept(net::Stream& stream) {
  if (auto allowed = stream.connection().membership().require(crypto::Permission::admin, {}); !allowed) {
    return stream.reset(Code::PERMISSION_DENIED, "cannot back up all keys: " + allowed.error().message);
  }
  if (replica_ == nullptr || region_.state() != rt::Region::State::open) return stream.reset(Code::SHUTDOWN);
  auto inbox = FrameInbox::of(region_, stream);
  const Caller caller = Caller::peer(stream.connection().peer(), stream.connection().membership());
  region_.spawn("backup", [this, inbox, caller](rt::Cx& cx) { return serve(cx, inbox, caller); })
      .then([inbox](rt::Outcome<> outcome) {
        inbox->stop();
        if (inbox->stream() == nullptr) return;
        Result<> result = std::move(outcome).result();
        if (result) return inbox->stream()->finish();
        inbox->stream()->reset(result.error().code, result.error().message);
      });
}

rt::Task<Result<>> Backups::serve(rt::Cx& cx, std::shared_ptr<FrameInbox> inbox, Caller caller) {
  ASPEN_CO_TRY(auto first, co_await inbox->next(cx));
  if (!first) co_return std::unexpected(inbox->why());
  ASPEN_CO_TRY(BackupRequest request, decode_backup_request(*first));
  const bool knows_losses = inbox->stream() != nullptr && inbox->stream()->version() >= kLostKeysVersion;
  ASPEN_CO_TRY(auto source, co_await open_source(cx, request.stale, request.stale && knows_losses));
  if (inbox->stream() == nullptr) co_return std::unexpected(inbox->why());
  if (const uint32_t version = replica_->machine().cluster_version(); inbox->stream()->version() < version) {
    co_return fail(Code::UNSUPPORTED, "the client cannot read a backup of cluster version {}; upgrade it",
                   version);
  }
  ASPEN_CO_CHECK(inbox->stream()->send(encode(source->origin)));
  on_begun(caller);
  for (;;) {
    auto chunk = co_await lane_.run(cx, [source] { return source->chunks->next(); });
    if (!chunk) store_failed(chunk.error());
    ASPEN_CO_CHECK(chunk);
    if (chunk->empty()) co_return Result<>();
    if (inbox->stream() == nullptr) co_return std::unexpected(inbox->why());
    ASPEN_CO_CHECK(inbox->stream()->send(std::move(*chunk)));
    while (inbox->stream() != nullptr && inbox->stream()->buffered() > kBufferedBytesMax) {
      ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
    }
  }
}

}  // namespace aspen::node
