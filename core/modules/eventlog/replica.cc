// Opening, watching and discarding a replica.
#include "core/modules/eventlog/replica.h"

#include "core/base/log.h"
#include "core/journal/volatile_directory.h"
#include "core/module/series.h"
#include "core/modules/eventlog/host.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kWatchPeriod = 100 * kMillisecond;
constexpr DurationNs kCampaignPeriod = 5 * kMillisecond;  // of the first founder, while the others open
constexpr DurationNs kCampaignTime = 500 * kMillisecond;
constexpr DurationNs kReopenPauseMax = 8 * kSecond;
constexpr DurationNs kLeaveTime = 3 * kSecond;
constexpr size_t kWriteAtBytes = 256u << 10;

struct Opening {
  std::unique_ptr<Files> files;
  State state;
  bool founds = false;
};

// `founder`: the entry names this incarnation of the node. `anew`: it has no Raft log of the group. Blocks.
Result<Opening> open_files(std::unique_ptr<Files> files, const Entry& entry, bool founder, bool anew) {
  const bool founds = anew && founder && !files->has_left();
  if (entry.first_settings.durability == Durability::memory) {
    if (founds) ASPEN_CHECK(files->mark_left());
    ASPEN_TRY(files, Files::open(std::make_shared<journal::VolatileDirectory>(), entry.id()));
  }
  if (anew && !founds && entry.nodes.size() == 1 && files->has_pages()) {
    return fail(Code::CORRUPT,
                "its only replica has lost its journal; the pages are kept in {}/. Run `aspen log recover`, "
                "or restore a backup",
                kFolder);
  }
  if (anew && !founds) ASPEN_CHECK(files->erase(false));
  ASPEN_TRY(const Files::Checkpoint found, files->read_checkpoint());
  if (!found.state && (!anew || files->has_pages())) {
    return fail(Code::CORRUPT, "both copies of its checkpoint in {}/ are damaged or missing", kFolder);
  }
  if (found.state) ASPEN_CHECK(files->confirm(found));
  if (found.state && !found.damaged.empty()) {
    log(LogLevel::warn, "{}: {}/{} was damaged, and is restored from its second copy", title(entry.name),
        kFolder, found.damaged.front());
  }
  // A founder has a state only if it was restored from a backup, or interrupted here.
  State state = found.state.value_or(State{entry.geometry, entry.first_settings});
  if (founds) {
    ASPEN_TRY(raft::Config config, raft::decode_config(entry.founders));
    state.applied = std::max<uint64_t>(state.applied, 1);
    state.term = 1;
    state.restored =
        raft::encode(raft::SnapshotMeta{state.applied, state.term, std::move(config), state.tail.end.time});
  }
  if (anew) ASPEN_CHECK(files->write_checkpoint(codec::encode(state)));
  return Opening{std::move(files), std::move(state), founds};
}

}  // namespace

Replica::Replica(Host& host, Row row) : host_(host), row_(std::move(row)), group_id_(kFirstLogGroup + id()) {}

node::Group* Replica::group() {
  node::Group* group = host_.hosting.groups().find(group_id_);
  return group != nullptr && &group->machine() == machine_ ? group : nullptr;
}

void Replica::update(const Row& row) {
  if (row.revision <= row_.revision) return;
  row_ = row;
  nudge();
}

bool Replica::is_quiet() {
  const node::Group* open = group();
  return open == nullptr || open->quiet();
}

void Replica::nudge() {
  work_.notify_one();
  upkeep_.notify_one();
}

void Replica::retire() {
  retired_ = true;
  work_.notify_one();
}

std::optional<Mark> Replica::end_as_leader() {
  node::Group* open = group();
  if (open == nullptr || reopens_ || open->driver().failure() || !open->leads() ||
      !open->driver().core().reigns())
    return std::nullopt;
  return storage_->inspect([](const State& state) { return state.tail.end; });
}

rt::Task<Result<Pages>> Replica::read_pages(rt::Cx& cx, StoragePtr storage, uint64_t page,
                                            uint64_t end_page) {
  for (;;) {
    Result<Pages> pages = co_await host_.reads->run(cx, [&] { return storage->read_pages(page, end_page); });
    if (pages || pages.error().code != Code::CORRUPT) co_return pages;
    const Result<> repaired = co_await repair(cx, storage, pages.error().revision);
    if (repaired) continue;
    co_return fail(repaired.error().code, "{} is damaged: {}; {}; trim or delete the log", title(name()),
                   pages.error().message, repaired.error().message);
  }
}

bool Replica::lacks_leader() {
  node::Group* open = group();
  return open != nullptr && open->leader() == nullptr && !open->driver().failure() &&
         !open->driver().replacing() && open->machine().applied() > 0;
}

std::vector<raft::EntryPtr> Replica::unapplied() {
  const raft::Log& log = group()->driver().core().log();
  const raft::Index applied = group()->machine().applied();
  return applied < log.last_index() ? log.slice(applied + 1, log.last_index(), SIZE_MAX)
                                    : std::vector<raft::EntryPtr>();
}

bool Replica::is_beyond_repair() {
  if (beyond_repair_.empty() || group() == nullptr) return false;
  const uint64_t first = storage_->inspect([](const State& state) { return state.first_page(); });
  return std::ranges::any_of(storage_->damaged(),
                             [&](uint64_t page) { return page >= first && beyond_repair_.contains(page); });
}

bool Replica::has_only_pages() {
  return group() == nullptr && failure_ && failure_->code == Code::CORRUPT;
}

void Replica::reopen(raft::Term term) {
  seize_in_ = term;
  reopens_ = true;
  work_.notify_one();
}

bool Replica::is_sealed() {
  return group() != nullptr && storage_->inspect([](const State& state) { return state.sealed; });
}

rt::Task<Result<>> Replica::run(rt::Cx& cx) {
  bool handed_over = false;
  for (rt::Backoff pause(kWatchPeriod, kReopenPauseMax); !retired_; pause.next()) {
    const TimeNs began = cx.now();
    const Result<> ended = co_await take_part(cx);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (retired_) break;
    if (reopens_) continue;
    const Error& error = ended.error();
    const bool removed = error.code == Code::NOT_A_MEMBER;
    if (!removed && (!failure_ || failure_->code != error.code)) {
      log(LogLevel::error, "the replica of {} has stopped: {}", title(name()), error.to_string());
    }
    failure_ = error;
    bool discards = durability() == Durability::memory;
    bool damaged = !discards && error.code == Code::CORRUPT;
    if (damaged) {
      // After a failed write the journal can look damaged until a restart, and could not take a new replica.
      node::Groups& groups = host_.hosting.groups();
      damaged = (co_await host_.writes->run(cx, [&groups] { return groups.sync_journal(); })).has_value();
    }
    if (damaged || (removed && !discards)) {
      // A replica that has only lost its unsynced entries can catch up with a new leader.
      const bool hand_over = !removed && durability() == Durability::interval && !handed_over;
      const auto leave = [&](rt::Cx& task) {
        return host_.router.call(task, name(), Leave{id(), hand_over});
      };
      if (co_await rt::timeout(cx, kLeaveTime, leave)) (hand_over ? handed_over : discards) = true;
    }
    if (discards && co_await host_.discard(cx, id(), false)) {
      if (!removed) {
        ++host_.counts.replicas_rebuilt;
        log(LogLevel::warn, "the replica of {} is discarded, and will be copied from the others",
            title(name()));
      }
      co_return Result<>();
    }
    if (cx.now() - began > 2 * kReopenPauseMax) pause.reset();
    for (const TimeNs until = cx.after(pause.peek()); cx.now() < until && !reopens_;)
      ASPEN_CO_CHECK(co_await cx.sleep_until(std::min(until, cx.after(kWatchPeriod))));
  }
  co_return co_await host_.discard(cx, id(), true);
}

// Ends without an error when the replica is retired, or is to open again.
rt::Task<Result<>> Replica::take_part(rt::Cx& cx) {
  signals_ = std::make_shared<MachineSignals>([this] { on_applied(); }, [this] { nudge(); });
  opened_.reset();
  reopens_ = false;
  rt::Region tasks(cx);
  tasks.spawn("open log", [this](rt::Cx& task) -> rt::Task<Result<>> {
    opened_ = co_await open(task);
    work_.notify_one();
    co_return Result<>();
  });
  tasks.spawn("log upkeep", [this](rt::Cx& task) { return keep_up(task); });
  const Result<> ended = co_await watch(cx);
  tasks.cancel({rt::CancelKind::user, "the replica is closing"});
  co_await tasks.close();
  signals_->applied = signals_->woken = [] {};
  if (group() != nullptr) (void)co_await host_.hosting.groups().close(cx, group_id_);
  machine_ = nullptr;
  storage_ = nullptr;
  export_pin_ = nullptr;
  sync_due_ = kNever;  // closing the group has synced the journal
  changed_.notify_all();
  co_return ended;
}

rt::Task<Result<>> Replica::open(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await host_.open_folder(cx));
  const Entry entry = row_.entry;
  ASPEN_CO_TRY(const raft::Config founders, raft::decode_config(entry.founders));
  const raft::Member* self = founders.find(host_.hosting.incarnation());
  node::Groups& groups = host_.hosting.groups();
  node::GroupSpec spec{.id = group_id_,
                       .log_entries_max = host_.hosting.log_entries_max > 0 ? host_.hosting.log_entries_max
                                                                            : kRaftLogEntriesMax,
                       .log_bytes_max = kRaftLogBytesMax,
                       .first_peer = [this] { return founder_; },
                       .lazy_sync = durability() == Durability::interval,
                       .in_memory = durability() == Durability::memory,
                       .seize_in = seize_in_,
                       .on_wake = [signals = signals_] { signals->woken(); }};
  const Host::OpenFiles open_own_files = host_.files_of(id());
  spec.make = [&, signals = signals_,
               lazy = spec.lazy_sync](bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    ASPEN_TRY(std::unique_ptr<Files> files, open_own_files());
    ASPEN_TRY(Opening opening, open_files(std::move(files), entry, self != nullptr, anew));
    std::function<Result<>()> sync_journal;
    if (lazy) sync_journal = [&groups] { return groups.sync_journal(); };
    storage_ = std::make_shared<Storage>(std::move(opening.files), std::move(opening.state),
                                         std::move(sync_journal));
    founder_ = opening.founds ? self->peer : raft::kNobody;
    std::unique_ptr<raft::StateMachine> machine = make_machine(storage_, signals);
    machine_ = machine.get();
    return machine;
  };
  co_return co_await groups.open(cx, std::move(spec));
}

void Replica::on_applied() {
  changed_.notify_all();
  if (group() == nullptr) return;
  if (durability() == Durability::interval && sync_due_ == kNever) {
    sync_due_ = host_.context.executor.now() +
                storage_->inspect([](const State& state) { return state.settings.sync_interval; });
    work_.notify_one();
  }
  if (storage_->unwritten_bytes() >= kWriteAtBytes) work_.notify_one();
  check_space();
}

void Replica::check_space() {
  const TimeNs now = host_.context.executor.now();
  if (durability() == Durability::memory || now - space_checked_ < kWatchPeriod / 10) return;
  space_checked_ = now;
  signals_->low_space.reset();
  if (const Result<> space = host_.context.disk->check_space(0); !space) {
    signals_->low_space =
        Error(space.error().code,
              fmt::format("on member {}, {}", host_.self().short_string(), space.error().message));
  }
}

rt::Task<Result<>> Replica::watch(rt::Cx& cx) {
  rt::Timer timer(cx.executor(), [this] { work_.notify_one(); });
  const bool is_first = std::ranges::find(row_.entry.nodes, host_.self()) == row_.entry.nodes.begin();
  for (TimeNs opened_at = kNever; !retired_ && !reopens_;) {
    if (opened_ && !*opened_) co_return *opened_;
    node::Group* open = group();
    if (open == nullptr && opened_) co_return fail(Code::UNAVAILABLE, "its group was closed");
    bool campaigns = false;
    if (open != nullptr) {
      opened_at = std::min(opened_at, cx.now());
      campaigns = is_first && founder_ != raft::kNobody && cx.now() - opened_at < kCampaignTime &&
                  open->leader() == nullptr;
      if (const std::optional<Error>& failure = open->driver().failure()) co_return std::unexpected(*failure);
      if (opened_) failure_.reset();
      if (open->leads()) seize_in_ = 0;
      if (campaigns) open->driver().campaign_early();
      if (!open->leads()) changed_.notify_all();
      ASPEN_CO_CHECK(co_await tend_disk(cx, storage_));
    }
    const TimeNs next = campaigns ? cx.now() + kCampaignPeriod : next_multiple(cx.now(), kWatchPeriod);
    timer.arm(std::min(sync_due_, is_quiet() ? kNever : next));
    ASPEN_CO_CHECK(co_await work_.wait(cx));
  }
  co_return Result<>();
}

rt::Task<Result<>> Replica::tend_disk(rt::Cx& cx, StoragePtr storage) {
  for (const std::string& report : storage->take_reports()) {
    ++host_.counts.damage_found;
    log(LogLevel::error, "{} is damaged on this member: {}", title(name()), report);
  }
  const bool joins = group() != nullptr && !group()->is_voter();
  if (signals_->low_space || joins) check_space();
  storage->refuses_pages = joins && signals_->low_space;
  if (cx.now() >= export_until_) export_pin_ = nullptr;
  Result<> done;
  if (cx.now() >= sync_due_) {
    sync_due_ = kNever;
    node::Groups& groups = host_.hosting.groups();
    done = co_await host_.writes->run(cx, [&groups] { return groups.sync_journal(); });
  }
  if (done && storage->wants_checkpoint() && cx.now() >= checkpoint_after_) {
    checkpoint_after_ = cx.now() + kSecond / 2;
    const Result<raft::Index> saved =
        co_await host_.writes->run(cx, [&storage] { return storage->checkpoint(); });
    if (!saved) done = std::unexpected(saved.error());
  } else if (done && storage->unwritten_bytes() > 0 && storage->check_room()) {
    done = co_await host_.writes->run(cx, [&storage] { return storage->write_pages(); });
  } else if (done && is_quiet() && storage->holds_resources() && storage->check_room()) {
    done = co_await host_.writes->run(cx, [&storage] { return storage->release_resources(); });
  }
  co_return done || done.error().code == Code::OVERLOADED ? Result<>() : done;
}

rt::Task<Result<>> Replica::scrub(rt::Cx& cx) {
  const auto step = [storage = storage_, from = scrub_page_] {
    return Result<uint64_t>(storage->scrub(from, kScrubPages));
  };
  ASPEN_CO_TRY(scrub_page_, co_await host_.reads->run(cx, step));
  if (scrub_page_ == 0) scrub_after_ = cx.now() + kScrubPause;
  nudge();  // to repair what it has found, and to close the file
  co_return Result<>();
}

void Replica::report(module::Counters& counters) {
  ++counters["replicas"];
  node::Group* open = group();
  const bool votes = open != nullptr && open->is_voter();
  if (!votes) ++counters[failure_ ? "replicas_stopped" : "replicas_joining"];
  if (votes && open->leader() == nullptr) ++counters["replicas_leaderless"];
  if (open == nullptr) return;
  counters["damaged_pages"] += storage_->damaged().size();
  if (open->quiet()) ++counters["replicas_quiet"];
  storage_->inspect([&](const State& state) {
    counters[module::series("records", "log", name())] = state.tail.end.offset - state.first;
    counters[module::series("bytes", "log", name())] = state.tail.end.position - state.base.position;
  });
  if (!open->leads()) return;
  ++counters["leading"];
  const raft::Status status = open->driver().status();
  const auto is_current = [&](const NodeId& node) {
    const raft::Member* member = status.config.find(node);
    if (member == nullptr || member->role != raft::MemberRole::voter) return false;
    const auto progress = status.progress.find(member->peer);
    return progress == status.progress.end() || progress->second.active;
  };
  const std::vector<NodeId>& nodes = row_.entry.nodes;
  const bool few = nodes.size() < row_.entry.settings.replicas && nodes.size() < host_.placer.candidates();
  if (few || !std::ranges::all_of(nodes, is_current)) ++counters["under_replicated"];
}

}  // namespace aspen::eventlog
