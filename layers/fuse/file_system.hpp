// What the kernel asks of a mount. Operations throw Errno or aspen::Error, and run concurrently.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>

#include "layers/fuse/lock_set.hpp"
#include "layers/fuse/store.hpp"

namespace layers::fuse {

using InodeId = uint64_t;
inline constexpr InodeId kRoot = 1;
inline constexpr size_t kNameBytesMax = 255;
inline constexpr uint64_t kUnstoredBytesMax = 256 << 20;  // of a mount
inline constexpr unsigned kLockWaitersMax = 256;

using Stat = struct stat;
// Whether the caller no longer waits for its request.
using Interrupted = std::function<bool()>;

struct Caller {
  uid_t uid;
  gid_t gid;
  pid_t pid;
};

// A name in a directory.
struct Place {
  InodeId directory;
  std::string name;
};

struct NewFile {
  mode_t mode;
  dev_t device{};
  std::string target{};  // of a symbolic link
};

struct AttributeChange {
  std::optional<uint64_t> mode, uid, gid, size;
  std::optional<int64_t> atime_ns, mtime_ns;
  bool by_descriptor{};  // a close follows
};

struct DirectoryEntry {
  std::string name;
  InodeId id;
  mode_t type;
};

// An open file.
struct Handle {
  uint64_t number() const { return reinterpret_cast<uint64_t>(this); }
  bool writes() const { return (flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY; }

  int flags{};
  std::atomic<bool> has_written{};
  uint64_t losses_reported{};                // of the file's abandoned writes
  bool keep_cache{};                         // set by open: the kernel's cached pages are still valid
  std::atomic<uint64_t> read_end{};          // of the previous read
  std::shared_ptr<const std::string> value;  // of a key, as this handle reads it
};

struct Bytes {
  static Bytes of(std::string data) {
    const auto owned = std::make_shared<const std::string>(std::move(data));
    return {owned, *owned};
  }
  std::shared_ptr<const void> owner;
  std::string_view view;
};

struct KernelCache {
  std::function<void(InodeId)> drop_attributes;
  // Also drops the pages from an offset on, and first writes those that a mapping has changed. It waits for
  // other requests, so the caller must hold nothing that a read or a write needs.
  std::function<void(InodeId, uint64_t)> drop_pages;
  // Puts a byte into a page, and raises the file's size to include it. It waits as drop_pages does.
  std::function<void(InodeId, uint64_t, char)> store_byte;
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;

  // A volume has its own locks, and lets the kernel cache file contents, and attributes for a second.
  virtual bool is_volume() const = 0;
  // For messages.
  virtual std::string describe(InodeId id) = 0;

  // Each Stat that lookup, make, create and link return is a reference, which forget gives back.
  virtual std::optional<Stat> lookup(const Caller& caller, const Place& place) = 0;
  virtual void forget(InodeId id, uint64_t references) = 0;
  virtual Stat attributes(InodeId id) = 0;
  virtual Stat change(InodeId id, const AttributeChange& change) = 0;
  virtual std::vector<DirectoryEntry> list(InodeId directory) = 0;

  virtual Stat make(const Caller& caller, const Place& place, const NewFile& file) = 0;
  virtual Stat create(const Caller& caller, const Place& place, mode_t mode, Handle& handle) = 0;
  virtual Stat link(InodeId, const Place&) { throw Errno(EPERM); }
  virtual std::string link_target(InodeId) { throw Errno(EINVAL); }
  virtual void remove(const Place& place, bool directory) = 0;
  // In a volume, these return what they have moved.
  virtual InodeId rename(const Place& from, const Place& to, bool replace) = 0;
  virtual std::pair<InodeId, InodeId> exchange(const Place&, const Place&) { throw Errno(EINVAL); }

  // After ENOSYS the kernel answers EOPNOTSUPP itself. Without a value, set_xattr removes.
  virtual std::string get_xattr(InodeId, const std::string&) { throw Errno(ENOSYS); }
  virtual aspen::Strings list_xattrs(InodeId) { throw Errno(ENOSYS); }
  virtual void set_xattr(InodeId, const std::string&, std::optional<std::string_view>, int) {
    throw Errno(ENOSYS);
  }

  virtual std::optional<FileLock> test_lock(const FileLock&) { throw Errno(ENOLCK); }
  // It waits only if it can be interrupted.
  virtual void set_lock(const FileLock&, const Interrupted&) { throw Errno(ENOLCK); }
  // The process with this lock owner has closed a descriptor.
  virtual void end_locks(InodeId, const Handle&, uint64_t) {}

  virtual void open(const Caller& caller, InodeId id, Handle& handle) = 0;
  virtual Bytes read(InodeId id, Handle& handle, uint64_t offset, size_t size) = 0;
  // Without an offset, it appends.
  virtual void write(const Caller& caller, InodeId id, const Handle& handle, std::optional<uint64_t> offset,
                     std::string_view data) = 0;
  // Takes the pages that a shared mapping has changed. They never extend the file.
  virtual void write_pages(InodeId, uint64_t, std::string_view) { throw Errno(ENODEV); }
  // Makes the file at least this long.
  virtual void extend(InodeId id, uint64_t size) = 0;
  // Stores a file's changes. After a failure they are kept, so each later sync tries again.
  virtual void sync(InodeId id, Handle& handle) = 0;
  // Likewise, but leaves it to a later sync to report a failure.
  virtual void write_back(InodeId) {}
  virtual void release(InodeId id, const Handle& handle) = 0;

  // Once a second.
  virtual void maintain() {}
  // A signal is about to end the mount. Requests are still served.
  virtual void prepare_to_stop() {}
  // After the last request. False if changes could not be stored.
  virtual bool finish() = 0;

  KernelCache kernel;  // set before the first request
};

inline constexpr int64_t kSecondNs = 1'000'000'000;

inline int64_t now_ns() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

inline timespec to_timespec(int64_t ns) {
  const int64_t fraction = (ns % kSecondNs + kSecondNs) % kSecondNs;
  return {.tv_sec = ns / kSecondNs - (ns % kSecondNs < 0 ? 1 : 0), .tv_nsec = fraction};
}

}  // namespace layers::fuse
