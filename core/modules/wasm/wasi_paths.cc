// The functions of Files that take a path or list a directory.
#include <dirent.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>

#include "core/modules/wasm/beneath.h"
#include "core/modules/wasm/wasi_files.h"

namespace aspen::wasm {
namespace {

constexpr uint64_t kOpenCreate = 1, kOpenDirectory = 2, kOpenExclusive = 4, kOpenTruncate = 8;
constexpr int kResolveAttempts = 8;  // a rename anywhere on the host can make a look-up of `..` fail

int follow_flag(uint64_t lookup_flags) {
  return (lookup_flags & 1U) != 0 ? 0 : O_NOFOLLOW;
}

}  // namespace

std::expected<std::string, Errno> Files::read_path(WasiCall& call, Where where, bool changes) {
  const Open* directory = find(call.at[where.directory]);
  if (directory == nullptr) return std::unexpected(Errno::bad_descriptor);
  if (directory->stream >= 0) return std::unexpected(Errno::not_directory);
  if (changes && !directory->writable) return std::unexpected(Errno::read_only);
  if (call.at[where.path + 1] >= PATH_MAX) return std::unexpected(Errno::name_too_long);
  const std::span<char> bytes = call.view(call.at[where.path], call.at[where.path + 1]);
  call.bytes += bytes.size();
  std::string path(bytes.begin(), bytes.end());
  if (path.contains('\0')) return std::unexpected(Errno::invalid);
  return path;
}

std::expected<Files::Fd, Errno> Files::open_beneath(uint64_t directory, const std::string& path, int flags) {
  open_how how = {};
  how.flags = static_cast<unsigned>(flags | O_CLOEXEC);
  how.mode = (flags & O_CREAT) != 0 ? 0666 : 0;
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS;
  for (int attempt = 1;; ++attempt) {
    int64_t fd = ::syscall(SYS_openat2, find(directory)->fd.get(), path.c_str(), &how, sizeof how);
    // Old container runtimes answer EPERM to a call that they do not know.
    if (fd < 0 && (errno == ENOSYS || errno == EPERM))
      fd = walk_beneath(find(directory)->fd.get(), path, flags);
    if (fd >= 0) return Fd(static_cast<int>(fd));
    if (errno != EAGAIN || attempt == kResolveAttempts)
      return std::unexpected(errno == EXDEV ? Errno::not_capable : outcome(fd));
  }
}

std::expected<Files::Fd, Errno> Files::open_path(WasiCall& call, Where where, int flags, bool changes) {
  const auto path = read_path(call, where, changes);
  if (!path) return std::unexpected(path.error());
  return open_beneath(call.at[where.directory], *path, flags);
}

// The calls that take a Place do not follow a link at its name.
std::expected<Files::Place, Errno> Files::open_place(WasiCall& call, Where where) {
  auto path = read_path(call, where, true);
  if (!path) return std::unexpected(path.error());
  path->erase(path->find_last_not_of('/') + 1);
  const size_t name_begin = path->rfind('/') + 1;
  std::string name = path->substr(name_begin);
  if (name == "." || name == "..") return std::unexpected(Errno::invalid);
  auto parent =
      open_beneath(call.at[where.directory], path->substr(0, name_begin) + ".", O_PATH | O_DIRECTORY);
  if (!parent) return std::unexpected(parent.error());
  return Place{*std::move(parent), std::move(name)};
}

Errno Files::path_open(WasiCall& call) {
  if (open_.size() >= kOpenFilesMax) return Errno::too_many_files;
  const uint64_t how = call.at[4], rights = call.at[5];
  const bool writes = (rights & kRightToWrite) != 0 && (how & kOpenDirectory) == 0;
  // Without O_NONBLOCK, opening a pipe would hold the thread.
  int flags = O_NONBLOCK | O_NOCTTY | follow_flag(call.at[1]);
  if (writes) flags |= (rights & kRightToRead) != 0 ? O_RDWR : O_WRONLY;
  if ((how & kOpenCreate) != 0) flags |= O_CREAT;
  if ((how & kOpenDirectory) != 0) flags |= O_DIRECTORY;
  if ((how & kOpenExclusive) != 0) flags |= O_EXCL;
  if ((how & kOpenTruncate) != 0) flags |= O_TRUNC;
  if ((call.at[7] & kFlagAppend) != 0) flags |= O_APPEND;
  auto fd = open_path(call, {0, 2}, flags, writes || (how & (kOpenCreate | kOpenTruncate)) != 0);
  if (!fd) return fd.error();
  struct stat status = {};
  if (::fstat(fd->get(), &status) != 0) return outcome(-1);
  if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode)) return Errno::unsupported;
  uint32_t number = 0;
  while (open_.contains(number)) ++number;
  open_.emplace(number, Open{*std::move(fd), -1, find(call.at[0])->writable});
  return call.store(call.at[8], number);
}

Errno Files::path_filestat_get(WasiCall& call) {
  const auto fd = open_path(call, {0, 2}, O_PATH | follow_flag(call.at[1]), false);
  return fd ? store_status(call, call.at[4], fd->get()) : fd.error();
}

Errno Files::path_filestat_set_times(WasiCall& call) {
  const auto fd = open_path(call, {0, 2}, O_PATH | follow_flag(call.at[1]), true);
  return fd ? set_times(call, 4, fd->get()) : fd.error();
}

Errno Files::path_readlink(WasiCall& call) {
  const auto fd = open_path(call, {0, 1}, O_PATH | O_NOFOLLOW, false);
  if (!fd) return fd.error();
  std::string target(PATH_MAX, '\0');
  const ssize_t size = ::readlinkat(fd->get(), "", target.data(), target.size());
  if (size < 0) return errno == ENOENT ? Errno::invalid : outcome(size);  // it exists, so it is no link
  target.resize(std::min(static_cast<uint64_t>(size), call.at[4]));
  call.copy(call.at[3], target);
  return call.store(call.at[5], static_cast<uint32_t>(target.size()));
}

Errno Files::path_create_directory(WasiCall& call) {
  const auto place = open_place(call, {0, 1});
  // Making all directories of a path includes the granted one.
  if (!place) return open_path(call, {0, 1}, O_PATH, false) ? Errno::exists : place.error();
  return outcome(::mkdirat(place->parent.get(), place->name.c_str(), 0777));
}

Errno Files::path_remove_directory(WasiCall& call) {
  const auto place = open_place(call, {0, 1});
  return place ? outcome(::unlinkat(place->parent.get(), place->name.c_str(), AT_REMOVEDIR)) : place.error();
}

Errno Files::path_unlink_file(WasiCall& call) {
  const auto place = open_place(call, {0, 1});
  return place ? outcome(::unlinkat(place->parent.get(), place->name.c_str(), 0)) : place.error();
}

Errno Files::path_rename(WasiCall& call) {
  const auto from = open_place(call, {0, 1}), to = open_place(call, {3, 4});
  if (!from || !to) return from ? to.error() : from.error();
  return outcome(::renameat(from->parent.get(), from->name.c_str(), to->parent.get(), to->name.c_str()));
}

// The cookies are the kernel's offsets, which stay valid while the guest removes entries.
Errno Files::fd_readdir(WasiCall& call) {
  const Open* directory = find(call.at[0]);
  if (directory == nullptr) return Errno::bad_descriptor;
  if (::lseek(directory->fd.get(), static_cast<off_t>(call.at[3]), SEEK_SET) < 0) return outcome(-1);
  const size_t capacity = call.view(call.at[1], call.at[2]).size();
  Bytes listed, batch(4096, '\0');
  while (listed.size() < capacity) {
    const int64_t size = ::syscall(SYS_getdents64, directory->fd.get(), batch.data(), batch.size());
    if (size < 0) return outcome(size);
    if (size == 0) break;
    dirent64 entry = {};
    for (size_t at = 0; std::cmp_less(at, size); at += entry.d_reclen) {
      std::memcpy(&entry, &batch[at], offsetof(dirent64, d_name));
      const BytesView name(&batch[at + offsetof(dirent64, d_name)]);
      const std::array<uint64_t, 3> head{static_cast<uint64_t>(entry.d_off), entry.d_ino,
                                         name.size() | file_type(DTTOIF(entry.d_type)) << 32U};
      listed.append(reinterpret_cast<const char*>(head.data()), sizeof head).append(name);
    }
  }
  listed.resize(std::min(listed.size(), capacity));
  call.copy(call.at[1], listed);
  return call.store(call.at[4], static_cast<uint32_t>(listed.size()));
}

}  // namespace aspen::wasm
