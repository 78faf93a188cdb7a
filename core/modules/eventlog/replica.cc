// Opening and watching a replica.
#include "core/modules/eventlog/replica.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/journal/volatile_directory.h"
#include "core/module/usage.h"
#include "core/modules/eventlog/host.h"
#include "core/rt/idle_time.h"
#include "core/rt/timeout.h"
#include "core/store/reserve.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kWatchPeriod = 100 * kMillisecond;
constexpr DurationNs kCampaignPeriod = 5 * kMillisecond;  // of the first founder, while the others open
constexpr DurationNs kCampaignTime = 500 * kMillisecond;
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
  if (anew && !founds && files->has_pages()) {
    return fail(Code::CORRUPT,
                "it has lost its journal; the pages are kept in {}/. If it is the only replica, run `aspen "
                "log recover`, or restore a backup",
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

Replica::Replica(Host& host, const replicas::Entry& entry)
    : replicas::Replica(host, entry), host_(host), log_(log_of(entry)) {}

node::Group* Replica::group() {
  node::Group* group = node_.groups()->find(entry_.group);
  return group != nullptr && &group->machine() == machine_ ? group : nullptr;
}

void Replica::on_update() {
  log_ = log_of(entry_);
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

std::optional<Mark> Replica::end_as_leader() {
  if (!leads()) return std::nullopt;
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

bool Replica::is_sealed() {
  return group() != nullptr && storage_->inspect([](const State& state) { return state.sealed; });
}

rt::Task<Result<>> Replica::forbid_founding(rt::Cx& cx) {
  return host_.with_files(cx, id(), &Files::mark_left);
}

rt::Task<Result<>> Replica::serve(rt::Cx& cx, node::GroupSpec spec) {
  signals_ = std::make_shared<MachineSignals>([this] { on_applied(); }, [this] { nudge(); });
  opened_.reset();
  rt::Region tasks(cx);
  tasks.spawn("open log", [&](rt::Cx& task) -> rt::Task<Result<>> {
    opened_ = co_await open(task, std::move(spec));
    work_.notify_one();
    co_return Result<>();
  });
  Result<> ended = co_await watch(cx);
  tasks.cancel({rt::CancelKind::user, "the replica is closing"});
  co_await tasks.close();
  signals_->applied = signals_->woken = [] {};
  // A replica that has only lost its unsynced entries can catch up with a new leader.
  if (ended.error().code == Code::CORRUPT && durability() == Durability::interval && !changed_leader_ &&
      group() != nullptr) {
    const auto ask = [this](rt::Cx& task) { return host_.router.call(task, name(), Leave{id(), true}); };
    changed_leader_ = (co_await rt::timeout(cx, kLeaveTime, ask)).has_value();
    ended.error().code = Code::UNAVAILABLE;
  }
  co_return ended;
}

rt::Task<Result<>> Replica::close(rt::Cx& cx) {
  if (group() != nullptr) (void)co_await node_.groups()->close(cx, entry_.group);
  machine_ = nullptr;
  storage_ = nullptr;
  originals_.clear();
  export_pin_ = nullptr;
  sync_due_ = kNever;  // closing the group has synced the journal
  changed_.notify_all();
  co_return Result<>();
}

rt::Task<Result<>> Replica::open(rt::Cx& cx, node::GroupSpec spec) {
  ASPEN_CO_CHECK(co_await host_.open_folder(cx));
  const Entry entry = log_;
  const raft::PeerId self = node_.incarnation();
  const bool founder = entry_.founders.find(self) != nullptr;
  node::Groups& groups = *node_.groups();
  spec.log_entries_max =
      node_.options().log_entries_max > 0 ? node_.options().log_entries_max : kRaftLogEntriesMax;
  spec.log_bytes_max = kRaftLogBytesMax;
  spec.first_peer = [this] { return founder_; };
  spec.lazy_sync = durability() == Durability::interval;
  spec.in_memory = durability() == Durability::memory;
  spec.on_wake = [signals = signals_] { signals->woken(); };
  const Host::OpenFiles open_own_files = host_.files_of(id());
  spec.make = [&, signals = signals_,
               lazy = spec.lazy_sync](bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    ASPEN_TRY(std::unique_ptr<Files> files, open_own_files());
    ASPEN_TRY(Opening opening, open_files(std::move(files), entry, founder, anew));
    std::function<Result<>()> sync_journal;
    if (lazy) sync_journal = [&groups] { return groups.sync_journal(); };
    storage_ = std::make_shared<Storage>(std::move(opening.files), std::move(opening.state),
                                         std::move(sync_journal));
    founder_ = opening.founds ? self : raft::kNobody;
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
  if (storage_->unwritten_bytes() >= std::min(kWriteAtBytes, unwritten_bytes_max())) work_.notify_one();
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

// The leader refuses appends for a follower that it needs. Any other gets them all, and has to stop by
// itself. Half of the reserve is for the appends that are under way, which a trim has to follow.
bool Replica::must_spare_disk() {
  const node::Group* open = group();
  if (open == nullptr) return false;
  if (signals_->low_space || !open->is_voter() || storage_->received_bytes > 0) check_space();
  if (!signals_->low_space || open->leads()) return false;
  if (!open->is_voter()) return true;
  const module::Disk& disk = *host_.context.disk;
  return disk.free_bytes() < store::reserve_bytes(disk.disk_bytes()) / 2 &&
         !ASPEN_MUTANT("eventlog-follower-takes-the-reserve");
}

rt::Task<Result<>> Replica::watch(rt::Cx& cx) {
  rt::Timer timer(cx.executor(), [this] { work_.notify_one(); });
  const rt::IdleWait idle = rt::idle_wait(
      cx.executor(), "log sync",
      [&](DurationNs) { return sync_due_ == kNever ? kNever : sync_due_ - cx.env().now(); },
      [&](DurationNs time) {
        if (sync_due_ == kNever) return;
        sync_due_ -= time;
        timer.arm(cx.now());
      });
  const bool is_first = std::ranges::find(log_.nodes, host_.self()) == log_.nodes.begin();
  for (TimeNs opened_at = kNever;;) {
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
      if (campaigns) open->driver().campaign_early();
      if (!open->leads()) changed_.notify_all();
      ASPEN_CO_CHECK(co_await tend_disk(cx, storage_));
    }
    const TimeNs next = campaigns ? cx.now() + kCampaignPeriod : next_multiple(cx.now(), kWatchPeriod);
    timer.arm(std::min(sync_due_, is_quiet() ? kNever : next));
    ASPEN_CO_CHECK(co_await work_.wait(cx));
  }
}

rt::Task<Result<>> Replica::tend_disk(rt::Cx& cx, StoragePtr storage) {
  for (const std::string& report : storage->take_reports()) {
    ++host_.counts.damage_found;
    log(LogLevel::error, "{} is damaged on this member: {}", title(name()), report);
  }
  storage->refuses_pages = must_spare_disk();
  if (cx.now() >= export_until_) export_pin_ = nullptr;
  Result<> done;
  if (cx.now() >= sync_due_) {
    sync_due_ = kNever;
    node::Groups& groups = *node_.groups();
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
  replicas::Replica::report(counters);
  if (open == nullptr) return;
  counters["damaged_pages"] += storage_->damaged().size();
  if (open->quiet()) ++counters["replicas_quiet"];
  storage_->inspect([&](const State& state) {
    module::note_use(counters, "log_cursors", state.cursors.size(), kCursorsMax, name());
    // The table never shrinks, but producers whose records are gone are forgotten first.
    const auto producers =
        std::ranges::count_if(state.producers, [&](const ProducerRow& row) { return row.end > state.first; });
    module::note_use(counters, "log_producers", static_cast<uint64_t>(producers), kProducersMax, name());
    counters[module::series("records", "log", name())] = state.tail.end.offset - state.first;
    counters[module::series("bytes", "log", name())] = state.tail.end.position - state.base.position;
  });
  if (!open->leads()) return;
  const raft::Status status = open->driver().status();
  const auto is_current = [&](const NodeId& node) {
    const raft::Member* member = status.config.find(node);
    if (member == nullptr || member->role != raft::MemberRole::voter) return false;
    const auto progress = status.progress.find(member->peer);
    return progress == status.progress.end() || progress->second.active;
  };
  const std::vector<NodeId>& nodes = log_.nodes;
  const bool few = nodes.size() < log_.settings.replicas && nodes.size() < host_.placer.candidates();
  if (few || !std::ranges::all_of(nodes, is_current)) ++counters["under_replicated"];
}

}  // namespace aspen::eventlog
