#include "core/lab/operations/backup_step.h"

#include "core/modules/restore/restores.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kOneState = "a backup is one state";
constexpr const char* kBackupFolder = "backup";
constexpr uint64_t kFirstRestoredMachine = 200;
constexpr DurationNs kRestoreTime = 60 * kSecond;
constexpr uint32_t kSiteMembers = 3;
constexpr int kCrashesMax = 3;
constexpr DurationNs kCrashTime = 400 * kMillisecond;
constexpr DurationNs kRushLead = 10 * kMillisecond;

Result<> write_backup(Disk& disk, const MadeBackup& backup) {
  ASPEN_TRY(const auto directory, disk.mount()->open_directory(kBackupFolder));
  for (const auto& [name, bytes] : backup.files) {
    ASPEN_TRY(const auto file, directory->create(name));
    ASPEN_CHECK(file->write_synced(0, bytes));
  }
  return directory->sync();
}

// The machines that a backup is restored onto.
class Site {
 public:
  Site(Console& console, uint64_t number, size_t members) : console_(console) {
    for (uint64_t i = number * kSiteMembers; machines.size() < members; ++i)
      machines.emplace_back(console.world, kFirstRestoredMachine + i, fmt::format("10.0.2.{}:7000", i + 1));
  }

  // Members crash while they take the backup.
  bool restore() {
    if (!start(0)) return false;
    if (machines.size() == 1) return true;
    const auto invite = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(ticket_, co_await at.engine->ticket(cx, {.roles = crypto::kRolesAll}));
      co_return Result<>();
    };
    if (!console_.insist(kOneState, "a ticket", invite, &machines.front()) || !start(1) || !start(2))
      return false;
    const auto is_whole = [this] {
      return machines.front()
          .engine()
          ->modules()
          .get<restore::Restores>()
          .founding()
          .value_or(restore::Founding())
          .done;
    };
    for (int crashes = 0; crashes < kCrashesMax; ++crashes) {
      if (console_.world.run_until(is_whole, console_.random.between(1, kCrashTime))) return true;
      const size_t victim = console_.random.below(machines.size());
      machines[victim].crash(DiskCrash::power_cut);
      if (!start(victim)) return false;
    }
    if (console_.world.run_until(is_whole, 2 * kRestoreTime)) return true;
    console_.world.violate(kOneState, "the restore does not end");
    return false;
  }

  void close() {
    for (Machine& machine : machines) {
      machine.stop();
      if (!console_.world.run_until([&] { return machine.state() == Machine::State::off; }, kRestoreTime))
        console_.world.violate("quiescence", "the restored node does not close: " + machine.pending());
    }
  }

  std::deque<Machine> machines;

 private:
  bool start(size_t i) {
    Machine& machine = machines[i];
    node::NodeOptions options{
        .mode = node::Mode::found, .listen = machine.address(), .journal_segment_bytes = 32u << 10};
    if (i == 0) {
      options.restore_from = kBackupFolder;
      options.expect = machines.size() > 1 ? kSiteMembers : 0;
    } else {
      options.mode = node::Mode::join;
      options.ticket = ticket_;
    }
    machine.start(options);
    console_.world.run_until(
        [&] { return machine.engine() != nullptr || machine.state() == Machine::State::off; }, kRestoreTime);
    if (machine.engine() != nullptr) return true;
    console_.world.violate(kOneState, "the restored node does not open: " +
                                          (machine.failure() ? machine.failure()->to_string() : "it hangs"));
    return false;
  }

  Console& console_;
  std::string ticket_;
};

}  // namespace

std::optional<MadeBackup> back_up(Console& console) {
  console.begin_faults(console.any_expendable());
  MadeBackup backup;
  const auto make = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    backup.begun = console.application.now();
    const std::string folder = fmt::format("{}{}", kBackupFolder, backup.begun);
    console.world.events().after(0, [&application = console.application] { application.rush(); });
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.between(0, kRushLead)));
    ASPEN_CO_CHECK(co_await at.engine->backups().make(cx, {.dir = folder}));
    if (at.dead()) co_return Result<>();
    backup.ended = console.application.now();
    Disk& disk = at.machine->disk();
    backup.files = disk.files_in(folder);
    if (disk.mounted()) std::ignore = disk.look()->remove(folder);
    co_return Result<>();
  };
  return console.insist(kOneState, "backup", make) ? std::optional(std::move(backup)) : std::nullopt;
}

void check_restore(Console& console, const MadeBackup& backup, uint64_t number) {
  Site site(console, number, (console.world.seed() + number) % 2 == 0 ? 1 : kSiteMembers);
  Machine& machine = site.machines.front();
  ASPEN_ASSERT(write_backup(machine.disk(), backup));
  if (!site.restore()) return;
  console.application.deploy_on(machine);
  const auto audit = [&](rt::Cx& cx, Visit at) {
    return console.application.audit(cx, at, backup.begun, backup.ended);
  };
  if (!console.insist(kOneState, "the restored state", audit, &machine) ||
      !console.insist(kHealthIsTrue, "health after a restore", require_health, &machine))
    return;
  site.close();
}

}  // namespace aspen::lab::operations
