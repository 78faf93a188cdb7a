// What the kernel asks of a mount. Operations throw Errno or aspen::Error, and run concurrently.
#pragma once

#include <sys/stat.h>

#include "layers/fuse/store.hpp"

namespace layers::fuse {

using InodeId = uint64_t;
inline constexpr InodeId kRoot = 1;
inline constexpr size_t kNameBytesMax = 255;
inline constexpr uint64_t kUnstoredBytesMax = 256 << 20;  // of a mount

using Stat = struct stat;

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
  int flags{};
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

class FileSystem {
 public:
  virtual ~FileSystem() = default;

  // Whether the kernel may cache names and attributes for a second, and file contents.
  virtual bool cacheable() const = 0;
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
  virtual void rename(const Place& from, const Place& to, bool replace) = 0;

  virtual void open(const Caller& caller, InodeId id, Handle& handle) = 0;
  virtual Bytes read(InodeId id, Handle& handle, uint64_t offset, size_t size) = 0;
  // Without an offset, it appends.
  virtual void write(InodeId id, std::optional<uint64_t> offset, std::string_view data) = 0;
  // Stores a file's changes. After a failure they are kept, so each later sync tries again.
  virtual void sync(InodeId id) = 0;
  virtual void release(InodeId id) = 0;

  // Once a second.
  virtual void maintain() {}
  // After the last request. False if changes could not be stored.
  virtual bool finish() = 0;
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
