#include "core/lab/operations/backup_step.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kOneState = "a backup is one state";
constexpr const char* kBackupFolder = "backup";
constexpr uint64_t kFirstRestoredMachine = 200;
constexpr DurationNs kRestoreTime = 60 * kSecond;
constexpr DurationNs kRushLead = 10 * kMillisecond;

Result<> write_backup(Disk& disk, const MadeBackup& backup) {
  ASPEN_TRY(const auto directory, disk.mount()->open_directory(kBackupFolder));
  for (const auto& [name, bytes] : backup.files) {
    ASPEN_TRY(const auto file, directory->create(name));
    ASPEN_CHECK(file->write_synced(0, bytes));
  }
  return directory->sync();
}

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
  World& world = console.world;
  Machine machine(world, kFirstRestoredMachine + number, fmt::format("10.0.2.{}:7000", number + 1));
  ASPEN_ASSERT(write_backup(machine.disk(), backup));
  machine.start({.mode = node::Mode::found,
                 .listen = machine.address(),
                 .journal_segment_bytes = 32u << 10,
                 .restore_from = kBackupFolder});
  const auto is_off = [&] { return machine.state() == Machine::State::off; };
  world.run_until([&] { return machine.engine() != nullptr || is_off(); }, kRestoreTime);
  if (machine.engine() == nullptr) {
    return world.violate(kOneState, "the restored node does not open: " +
                                        (machine.failure() ? machine.failure()->to_string() : "it hangs"));
  }
  console.application.deploy_on(machine);
  const auto audit = [&](rt::Cx& cx, Visit at) {
    return console.application.audit(cx, at, backup.begun, backup.ended);
  };
  if (!console.insist(kOneState, "the restored state", audit, &machine) ||
      !console.insist(kHealthIsTrue, "health after a restore", require_health, &machine))
    return;
  machine.stop();
  if (!world.run_until(is_off, kRestoreTime))
    world.violate("quiescence", "the restored node does not close: " + machine.pending());
}

}  // namespace aspen::lab::operations
