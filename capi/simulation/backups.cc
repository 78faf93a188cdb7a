#include "capi/simulation/backups.h"

#include "capi/simulation/run.h"

namespace aspen::simulation {
namespace {

std::map<std::string, Bytes> find_backup(Run& run, const std::string& path) {
  for (const Host& host : run.hosts()) {
    for (const Host::Slot& slot : host.slots) {
      if (auto files = slot.machine->disk().files_in(path); !files.empty()) return files;
    }
  }
  return {};
}

}  // namespace

Result<node::VerifyReport> verify_backup(Run& run, const std::string& path) {
  const std::lock_guard lock(run.mutex);
  const std::map<std::string, Bytes> files = find_backup(run, path);
  const auto never = [] { return false; };
  if (files.empty()) return node::verify_directory(path, never);
  return node::verify_backup(
      path, [&](const std::string&) { return std::make_unique<journal::MemoryDirectory>(files); }, never);
}

Result<> bring_backup(Run& run, const std::string& path, lab::Disk& disk) {
  if (!disk.files_in(path).empty()) return {};
  const std::map<std::string, Bytes> files = find_backup(run, path);
  if (files.empty()) {
    return fail(Code::NOT_FOUND,
                "this run has made no backup at {}; a simulated node reads no real directory", path);
  }
  ASPEN_TRY(const auto folder, disk.look()->open_directory(path));
  for (const auto& [name, bytes] : files) {
    ASPEN_TRY(const auto file, folder->create(name));
    ASPEN_CHECK(file->write_synced(0, bytes));
  }
  return folder->sync();
}

}  // namespace aspen::simulation
