#include "core/modules/wasm/wasi_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <system_error>

namespace aspen::wasm {
namespace {

constexpr std::pair<int, Errno> kErrnos[] = {
    {EACCES, Errno::access},         {EBADF, Errno::bad_descriptor},  {EBUSY, Errno::busy},
    {EDQUOT, Errno::quota},          {EEXIST, Errno::exists},         {EFBIG, Errno::too_large},
    {EINVAL, Errno::invalid},        {EISDIR, Errno::is_directory},   {ELOOP, Errno::loop},
    {EMFILE, Errno::too_many_files}, {ENFILE, Errno::too_many_files}, {ENAMETOOLONG, Errno::name_too_long},
    {ENOENT, Errno::missing},        {ENOSPC, Errno::no_space},       {ENOSYS, Errno::no_system_call},
    {ENOTDIR, Errno::not_directory}, {ENOTEMPTY, Errno::not_empty},   {EPERM, Errno::not_permitted},
    {EROFS, Errno::read_only},       {ESPIPE, Errno::not_seekable},   {EXDEV, Errno::other_device},
};
constexpr uint64_t kAllRights = (1U << 28) - 1;  // without those of sockets
constexpr uint64_t kSyncFuel = kSliceFuel;       // so that a loop of syncs gives its thread up

uint64_t to_wasi_time(const timespec& time) {
  return static_cast<uint64_t>(time.tv_sec) * kSecond + static_cast<uint64_t>(time.tv_nsec);
}

}  // namespace

void Streams::write_error(BytesView text) {
  for (const char byte : text) {
    if (byte == '\n') {
      end_line();
    } else if (line.size() < kTextBytesMax) {
      line += byte;
    }
  }
}

void Streams::end_line() {
  if (line.empty()) return;
  last_line = std::exchange(line, {});
  if (++line_count <= kLogLinesMax) lines.push_back(last_line);
}

Files::Fd::~Fd() {
  if (number_ >= 0) ::close(number_);
}

Result<> Files::prepare(const std::vector<Directory>& directories) {
  if (std::exchange(prepared_, true)) return {};
  for (int stream = 0; stream < 3; ++stream) open_.emplace(open_.size(), Open{Fd(), stream});
  for (const Directory& directory : directories) {
    Fd fd(::open(directory.path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (fd.get() < 0) {
      return fail(Code::IO, "the host cannot open its directory {}: {}", directory.name,
                  std::generic_category().message(errno));
    }
    open_.emplace(open_.size(), Open{std::move(fd), -1, directory.writable, directory.name});
  }
  return {};
}

void Files::close_all() {
  open_.clear();
  prepared_ = false;
}

Errno Files::outcome(int64_t result) {
  if (result >= 0) return Errno::ok;
  const auto* found = std::ranges::find(kErrnos, errno, &std::pair<int, Errno>::first);
  return found != std::end(kErrnos) ? found->second : Errno::io;
}

uint64_t Files::file_type(uint32_t mode) {
  constexpr uint64_t kUnknown = 0, kDirectory = 3, kRegular = 4, kLink = 7;
  if (S_ISDIR(mode)) return kDirectory;
  if (S_ISREG(mode)) return kRegular;
  return S_ISLNK(mode) ? kLink : kUnknown;
}

Errno Files::store_status(WasiCall& call, uint64_t address, int fd) {
  struct stat status = {};
  if (fd >= 0 && ::fstat(fd, &status) != 0) return outcome(-1);
  return call.store(address, std::array<uint64_t, 8>{
                                 status.st_dev, status.st_ino, file_type(status.st_mode), status.st_nlink,
                                 static_cast<uint64_t>(status.st_size), to_wasi_time(status.st_atim),
                                 to_wasi_time(status.st_mtim), to_wasi_time(status.st_ctim)});
}

Errno Files::set_times(const WasiCall& call, size_t first, int fd) {
  std::array<timespec, 2> times = {};
  for (size_t i = 0; i < times.size(); ++i) {
    const uint64_t flags = call.at[first + 2] >> (2 * i), time = call.at[first + i];
    times[i].tv_sec = static_cast<time_t>(time / kSecond);
    times[i].tv_nsec = static_cast<int64_t>(time % kSecond);
    if ((flags & 1U) == 0) times[i].tv_nsec = (flags & 2U) != 0 ? UTIME_NOW : UTIME_OMIT;
  }
  const int result = ::utimensat(fd, "", times.data(), AT_EMPTY_PATH);
  if (result == 0 || errno != EINVAL) return outcome(result);
  // Linux before 5.8 lacks that flag.
  return outcome(::utimensat(AT_FDCWD, ("/proc/self/fd/" + std::to_string(fd)).c_str(), times.data(), 0));
}

Files::Open* Files::find(uint64_t number) {
  const auto found = open_.find(number);
  return found != open_.end() ? &found->second : nullptr;
}

Errno Files::transfer(WasiCall& call, bool writes, bool positioned) {
  const Open* file = find(call.at[0]);
  if (file == nullptr || (file->stream >= 0 && writes == (file->stream == 0))) return Errno::bad_descriptor;
  if (file->stream >= 0 && positioned) return Errno::not_seekable;
  const int fd = file->fd.get();
  uint32_t total = 0;
  for (uint64_t i = 0; i < std::min(call.at[2], kWasiListMax); ++i) {
    const auto [address, size] = call.load<std::array<uint32_t, 2>>(call.at[1] + 8 * i);
    const std::span<char> data = call.view(address, std::min<uint64_t>(size, kTransferBytesMax - total));
    if (data.empty()) continue;
    const auto offset = static_cast<off_t>(call.at[3] + total);
    int64_t moved = 0;
    if (file->stream >= 0) {
      moved = transfer_stream(file->stream, writes, data);
    } else if (writes) {
      moved =
          positioned ? ::pwrite(fd, data.data(), data.size(), offset) : ::write(fd, data.data(), data.size());
    } else {
      moved =
          positioned ? ::pread(fd, data.data(), data.size(), offset) : ::read(fd, data.data(), data.size());
    }
    if (moved < 0 && total == 0) return outcome(moved);
    total += static_cast<uint32_t>(std::max<int64_t>(moved, 0));
    if (std::cmp_less(moved, size)) break;
  }
  call.bytes += total;
  return call.store(call.at[positioned ? 4 : 3], total);
}

int64_t Files::transfer_stream(int stream, bool writes, std::span<char> data) {
  if (!writes) {
    const size_t size = streams_.input.copy(data.data(), data.size());
    streams_.input.remove_prefix(size);
    return static_cast<int64_t>(size);
  }
  if (stream == STDOUT_FILENO) streams_.output->append(data.data(), data.size());
  if (stream == STDERR_FILENO) streams_.write_error({data.data(), data.size()});
  return std::ssize(data);
}

Errno Files::fd_seek(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr) return Errno::bad_descriptor;
  if (file->stream >= 0) return Errno::not_seekable;
  if (call.at[2] > SEEK_END) return Errno::invalid;
  const int64_t position =
      ::lseek(file->fd.get(), static_cast<off_t>(call.at[1]), static_cast<int>(call.at[2]));
  return position < 0 ? outcome(position) : call.store(call.at[3], position);
}

Errno Files::fd_tell(WasiCall& call) {
  call.at = {call.at[0], 0, SEEK_CUR, call.at[1]};
  return fd_seek(call);
}

Errno Files::fd_close(WasiCall& call) {
  return open_.erase(call.at[0]) > 0 ? Errno::ok : Errno::bad_descriptor;
}

Errno Files::fd_renumber(WasiCall& call) {
  Open *from = find(call.at[0]), *to = find(call.at[1]);
  if (from == nullptr || to == nullptr) return Errno::bad_descriptor;
  if (from == to) return Errno::ok;
  *to = std::move(*from);
  return fd_close(call);
}

Errno Files::fd_sync(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr) return Errno::bad_descriptor;
  if (file->stream >= 0) return Errno::invalid;
  call.bytes += kSyncFuel;
  return outcome(::fsync(file->fd.get()));
}

Errno Files::fd_fdstat_get(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr) return Errno::bad_descriptor;
  if (file->stream >= 0)
    return call.store(call.at[1],
                      std::array<uint64_t, 3>{0, file->stream == 0 ? kRightToRead : kRightToWrite});
  struct stat status = {};
  const int flags = ::fcntl(file->fd.get(), F_GETFL);
  if (flags < 0 || ::fstat(file->fd.get(), &status) != 0) return outcome(-1);
  uint64_t rights = kAllRights;
  if ((flags & O_ACCMODE) == O_RDONLY) rights &= ~kRightToWrite;
  if ((flags & O_ACCMODE) == O_WRONLY) rights &= ~kRightToRead;
  const uint64_t kind = file_type(status.st_mode) | ((flags & O_APPEND) != 0 ? kFlagAppend << 16U : 0);
  return call.store(call.at[1], std::array{kind, rights, kAllRights});
}

Errno Files::fd_fdstat_set_flags(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr) return Errno::bad_descriptor;
  if (file->stream >= 0) return Errno::unsupported;
  return outcome(::fcntl(file->fd.get(), F_SETFL, (call.at[1] & kFlagAppend) != 0 ? O_APPEND : 0));
}

Errno Files::fd_filestat_get(WasiCall& call) {
  const Open* file = find(call.at[0]);
  return file == nullptr ? Errno::bad_descriptor : store_status(call, call.at[1], file->fd.get());
}

Errno Files::fd_filestat_set_size(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr) return Errno::bad_descriptor;
  return outcome(::ftruncate(file->fd.get(), static_cast<off_t>(call.at[1])));
}

Errno Files::fd_filestat_set_times(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr) return Errno::bad_descriptor;
  return file->writable ? set_times(call, 1, file->fd.get()) : Errno::read_only;
}

Errno Files::fd_prestat_get(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr || file->granted.empty()) return Errno::bad_descriptor;
  return call.store(call.at[1], std::array<uint32_t, 2>{0, static_cast<uint32_t>(file->granted.size())});
}

Errno Files::fd_prestat_dir_name(WasiCall& call) {
  const Open* file = find(call.at[0]);
  if (file == nullptr || file->granted.empty()) return Errno::bad_descriptor;
  return file->granted.size() > call.at[2] ? Errno::name_too_long : call.copy(call.at[1], file->granted);
}

}  // namespace aspen::wasm
