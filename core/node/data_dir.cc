#include "core/node/data_dir.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "core/base/fork.h"
#include "core/base/memory_budget.h"
#include "core/journal/posix_directory.h"

namespace aspen::node {
namespace {

namespace fs = std::filesystem;

constexpr const char* kState = "/state";
constexpr const char* kStateCopy = "/state.copy";
constexpr const char* kDamagedState = "/state.damaged";

Result<> remove_folder(const std::string& path) {
  std::error_code error;
  fs::remove_all(path, error);
  if (error) return fail(Code::IO, "cannot remove {}: {}", path, error.message());
  return {};
}

std::unexpected<Error> io_error(const char* what, const std::string& path) {
  return fail(Code::IO, "{} {}: {}", what, path, std::strerror(errno));
}

Result<> sync_directory(const std::string& path) {
  int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return io_error("cannot open", path);
  int result = ::fsync(fd);
  ::close(fd);
  if (result != 0) return io_error("cannot sync", path);
  return {};
}

Result<> write_file(const std::string& path, BytesView bytes) {
  int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return io_error("cannot create", path);
  Result<> result;
  if (::write(fd, bytes.data(), bytes.size()) != static_cast<ssize_t>(bytes.size()) || ::fsync(fd) != 0) {
    result = io_error("cannot write", path);
  }
  ::close(fd);
  return result;
}

// A directory that holds files but no node of ours is somebody else's.
Result<> refuse_foreign(const std::string& path) {
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(path, error)) {
    std::string name = entry.path().filename();
    if (name == "lock" || name == "node.new" || name == "last-run" || name == "lost+found") continue;
    return fail(Code::WRONG_NODE, "{} holds '{}' but no aspen node; choose an empty directory", path, name);
  }
  if (error) return fail(Code::IO, "cannot list {}: {}", path, error.message());
  return {};
}

// Replaces `path` durably: after a crash it is the old or the new file.
Result<> replace_file(const std::string& path, BytesView bytes, const std::string& directory) {
  ASPEN_CHECK(write_file(path + ".new", bytes));
  if (::rename((path + ".new").c_str(), path.c_str()) != 0) return io_error("cannot replace", path);
  return sync_directory(directory);
}

// The locked descriptor of `path`/lock, with our pid in it.
Result<int> lock(const std::string& path) {
  std::string lock_path = path + "/lock";
  for (;;) {
    int fd = open_private([&] { return ::open(lock_path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600); });
    if (fd < 0) return io_error("cannot open", lock_path);
    if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
      char holder[32] = {};
      ssize_t size = ::read(fd, holder, sizeof holder - 1);
      close_private(fd);
      return fail(Code::IN_USE, "the data directory {} is in use by process {}{}", path,
                  size > 0 ? holder : "(unknown)",
                  holder == std::to_string(::getpid())
                      ? ", the id of this process; use the node that is open, or close it first"
                      : "");
    }
    // The holder before us may have removed the file: a lock on it would keep nobody out.
    struct stat held{};
    struct stat named{};
    if (::fstat(fd, &held) != 0 || ::stat(lock_path.c_str(), &named) != 0 || held.st_ino != named.st_ino) {
      close_private(fd);
      continue;
    }
    std::string pid = std::to_string(::getpid());
    // The pid only serves the error above, so a full disk does not stop a start or a check.
    const bool written = ::ftruncate(fd, 0) == 0 && ::pwrite(fd, pid.data(), pid.size(), 0) > 0;
    if (written || errno == ENOSPC || errno == EDQUOT) return fd;
    auto error = io_error("cannot write", lock_path);
    close_private(fd);
    return error;
  }
}

// The journal overwrites segments that it allocated earlier, so that it can go on when the disk is full. With
// copy-on-write that needs new space. Files inherit the flag when they are created; only btrfs has it.
void disable_copy_on_write(const std::string& directory) {
  const int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return;
  int flags = 0;
  if (::ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL) == 0) {
    flags = (flags | FS_NOCOW_FL) & ~(FS_COMPR_FL | FS_NOCOMP_FL);
    (void)::ioctl(fd, FS_IOC_SETFLAGS, &flags);
  }
  ::close(fd);
}

}  // namespace

Result<std::unique_ptr<DataDir>> DataDir::open(const std::string& path) {
  struct stat info{};
  bool exists = ::stat(path.c_str(), &info) == 0;
  if (exists && !S_ISDIR(info.st_mode)) return fail(Code::INVALID_ARGUMENT, "{} is not a directory", path);
  if (exists && ::access((path + "/node").c_str(), F_OK) != 0) {
    if (errno != ENOENT) return io_error("cannot read", path);
    ASPEN_CHECK(refuse_foreign(path));
  }
  bool created = !exists && ::mkdir(path.c_str(), 0700) == 0;
  if (!exists && !created && errno != EEXIST) return io_error("cannot create the data directory", path);
  // Else a power failure could take the whole directory back. Not every parent may be read, and so synced.
  if (created) (void)sync_directory(fs::absolute(path).lexically_normal().parent_path());
  ASPEN_TRY(int fd, lock(path));
  std::unique_ptr<DataDir> dir(new DataDir(path, fd, created));
  ASPEN_CHECK(dir->load());
  return dir;
}

// A directory in which nothing was saved is left as it was found.
DataDir::~DataDir() {
  if (unsaved_) {
    ::unlink((path_ + "/lock").c_str());
    ::unlink((path_ + "/node.new").c_str());
    if (created_) ::rmdir(path_.c_str());
  }
  ::flock(lock_fd_, LOCK_UN);  // a child that is just starting may still share the descriptor
  close_private(lock_fd_);
}

Result<> DataDir::load() {
  std::string path = path_ + "/node";
  int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) {
    unsaved_ = errno == ENOENT;
    return unsaved_ ? Result<>() : io_error("cannot open", path);
  }
  Bytes bytes(kNodeFileBytesMax, '\0');
  ssize_t size = ::read(fd, bytes.data(), bytes.size());
  ::close(fd);
  if (size < 0) return io_error("cannot read", path);
  bytes.resize(static_cast<size_t>(size));
  ASPEN_TRY(node_, decode_node_file(bytes, path));
  return {};
}

Result<> DataDir::save(NodeFile node) {
  ASPEN_CHECK(replace_file(path_ + "/node", encode_node_file(node), path_));
  unsaved_ = false;
  node_ = std::move(node);
  return {};
}

Result<std::unique_ptr<journal::Directory>> DataDir::open_journal() {
  std::string path = path_ + "/journal";
  ASPEN_CHECK(claim(path));
  disable_copy_on_write(path);
  return journal::PosixDirectory::at(path);
}

Result<std::unique_ptr<journal::Directory>> DataDir::open_groups() {
  std::string path = path_ + "/groups";
  ASPEN_CHECK(claim(path));
  return journal::PosixDirectory::at(path);
}

Result<std::unique_ptr<journal::Directory>> DataDir::open_files(const std::string& name) {
  const std::string path = path_ + "/" + name;
  ASPEN_CHECK(claim(path));
  return journal::PosixDirectory::at(path);
}

Result<std::unique_ptr<store::Store>> DataDir::open_state_in(const std::string& path,
                                                             size_t cache_bytes) const {
  ASPEN_CHECK(claim(path));
  store::RocksOptions options{.path = path};
  options.cache_bytes =
      cache_bytes > 0 ? cache_bytes : fit_memory(MemoryPart::store_cache, options.cache_bytes);
  options.memtable_bytes = fit_memory(MemoryPart::buffer, options.memtable_bytes);
  return store::open_rocksdb(options);
}

Result<std::unique_ptr<store::Store>> DataDir::open_state(size_t cache_bytes) {
  return open_state_in(path_ + kState, cache_bytes);
}

Result<std::unique_ptr<store::Store>> DataDir::open_state_copy() {
  constexpr size_t kCacheBytes = 4U << 20U;
  ASPEN_CHECK(remove_folder(path_ + kStateCopy));
  return open_state_in(path_ + kStateCopy, kCacheBytes);
}

// A crash between the two renames leaves no state, which is mended as a damaged one is.
Result<> DataDir::replace_state() {
  const std::string state = path_ + kState;
  ASPEN_CHECK(remove_folder(path_ + kDamagedState));
  if (::rename(state.c_str(), (path_ + kDamagedState).c_str()) != 0)
    return io_error("cannot set aside", state);
  if (::rename((path_ + kStateCopy).c_str(), state.c_str()) != 0) return io_error("cannot replace", state);
  return sync_directory(path_);
}

Result<> DataDir::erase_spare_states(bool also_damaged) {
  ASPEN_CHECK(remove_folder(path_ + kStateCopy));
  return also_damaged ? remove_folder(path_ + kDamagedState) : Result<>();
}

Result<std::unique_ptr<store::Store>> DataDir::open_store(uint64_t id, size_t cache_bytes) {
  const std::string folder = path_ + "/stores";
  ASPEN_CHECK(claim(folder));
  ASPEN_TRY(auto state,
            store::open_rocksdb({fmt::format("{}/{}", folder, id), cache_bytes / 2, cache_bytes}));
  ASPEN_CHECK(sync_directory(folder));
  return state;
}

// Renamed first, so that a crash leaves no part of a state under its id.
Result<> DataDir::erase_store(uint64_t id) {
  const std::string folder = path_ + "/stores", erased = folder + "/erased";
  (void)remove_folder(erased);
  if (::rename(fmt::format("{}/{}", folder, id).c_str(), erased.c_str()) != 0)
    return errno == ENOENT ? Result<>() : io_error("cannot erase a store in", folder);
  ASPEN_CHECK(sync_directory(folder));
  return remove_folder(erased);
}

Result<std::vector<uint64_t>> DataDir::stores() {
  const std::string folder = path_ + "/stores";
  std::vector<uint64_t> ids;
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(folder, error)) {
    if (const uint64_t id = std::strtoull(entry.path().filename().c_str(), nullptr, 10)) ids.push_back(id);
  }
  if (error && error != std::errc::no_such_file_or_directory)
    return fail(Code::IO, "cannot list {}: {}", folder, error.message());
  return ids;
}

uint64_t DataDir::disk_bytes() const {
  return store::volume_bytes(path_);
}

uint64_t DataDir::free_bytes() const {
  struct statvfs volume{};
  return ::statvfs(path_.c_str(), &volume) == 0 ? uint64_t{volume.f_bavail} * volume.f_frsize : 0;
}

Result<> DataDir::claim(const std::string& path) const {
  std::string owner =
      fmt::format("node {} of network {}", crypto::KeyPair::from_seed(node_->node_seed).id().to_string(),
                  node_->network.to_string());
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return io_error("cannot create", path);
  make_files_private(lock_fd_, path);
  std::string owner_path = path + "/OWNER";
  std::string found(2 * owner.size(), '\0');
  int fd = ::open(owner_path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0 && errno != ENOENT) return io_error("cannot open", owner_path);
  if (fd >= 0) {
    ssize_t size = ::read(fd, found.data(), found.size());
    ::close(fd);
    if (size < 0) return io_error("cannot read", owner_path);
    found.resize(static_cast<size_t>(size));
    if (found == owner) return {};
    return fail(Code::WRONG_NODE,
                "{} belongs to {}, not to {}; if only its file OWNER is damaged, copy that from another "
                "folder of this node",
                path, found, owner);
  }
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(path, error)) {
    std::string name = entry.path().filename();
    if (name != "OWNER.new" && name != "lost+found")
      return fail(Code::WRONG_NODE, "{} holds '{}' but does not say whose it is", path, name);
  }
  if (error) return fail(Code::IO, "cannot list {}: {}", path, error.message());
  ASPEN_CHECK(replace_file(owner_path, owner, path));
  return sync_directory(path_);
}

}  // namespace aspen::node
