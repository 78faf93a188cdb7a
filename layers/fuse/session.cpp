#include "layers/fuse/session.hpp"

#define FUSE_USE_VERSION 312
#include <fuse3/fuse_lowlevel.h>
#include <signal.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <mutex>
#include <unordered_map>

namespace layers::fuse {
namespace {

constexpr unsigned kRequestThreadsMax = 64;
constexpr uint64_t kBlockBytes = 4096;
constexpr uint64_t kNominalCapacityBytes = uint64_t{1} << 40;

// Owns what the kernel has open, which it does not release if a signal ends the session.
class OpenHandles {
 public:
  uint64_t add(std::shared_ptr<void> handle) {
    const auto number = reinterpret_cast<uint64_t>(handle.get());
    const std::scoped_lock lock(mutex_);
    handles_.emplace(number, std::move(handle));
    return number;
  }
  void remove(uint64_t number) {
    const std::scoped_lock lock(mutex_);
    handles_.erase(number);
  }

 private:
  std::mutex mutex_;
  std::unordered_map<uint64_t, std::shared_ptr<void>> handles_;
};

struct Mount {
  FileSystem& files;
  Store& store;
  const MountOptions& options;
  fuse_session* session = nullptr;
  OpenHandles handles = {};
};
using Listing = std::vector<DirectoryEntry>;

Mount& mount_of(fuse_req_t request) {
  return *static_cast<Mount*>(fuse_req_userdata(request));
}

template <class T>
T* handle_of(const fuse_file_info* info) {
  return reinterpret_cast<T*>(info->fh);  // NOLINT(performance-no-int-to-ptr)
}

Caller caller_of(fuse_req_t request) {
  const fuse_ctx* context = fuse_req_ctx(request);
  return {context->uid, context->gid, context->pid};
}

Place place_of(InodeId directory, const char* name) {
  if (std::strlen(name) > kNameBytesMax) throw Errno(ENAMETOOLONG);
  return {directory, name};
}

double cache_seconds(const FileSystem& files) {
  return files.cacheable() ? 1 : 0;
}

// `body` replies, or throws. The request is about the inode `id`, or about a name in it.
template <class Body>
void answer(fuse_req_t request, const char* verb, InodeId id, const char* name, Body body) {
  FileSystem& files = mount_of(request).files;
  try {
    body(files);
  } catch (...) {
    fuse_reply_err(request, report_failure([&] {
                     return std::string("cannot ") + verb + " " +
                            (name ? "`" + std::string(name) + "` in " : "") + files.describe(id);
                   }));
  }
}

fuse_entry_param entry_of(const FileSystem& files, const Stat& stat) {
  fuse_entry_param entry{};
  entry.ino = stat.st_ino;
  entry.attr = stat;
  entry.attr_timeout = entry.entry_timeout = cache_seconds(files);
  return entry;
}

void reply_entry(fuse_req_t request, FileSystem& files, const Stat& stat) {
  const fuse_entry_param entry = entry_of(files, stat);
  if (fuse_reply_entry(request, &entry) != 0) files.forget(stat.st_ino, 1);
}

void reply_attributes(fuse_req_t request, const FileSystem& files, const Stat& stat) {
  fuse_reply_attr(request, &stat, cache_seconds(files));
}

void on_lookup(fuse_req_t request, fuse_ino_t directory, const char* name) {
  answer(request, "look up", directory, name, [&](FileSystem& files) {
    if (const std::optional<Stat> found = files.lookup(caller_of(request), place_of(directory, name))) {
      reply_entry(request, files, *found);
    } else {
      fuse_reply_err(request, ENOENT);
    }
  });
}

void on_forget(fuse_req_t request, fuse_ino_t id, uint64_t references) {
  mount_of(request).files.forget(id, references);
  fuse_reply_none(request);
}

void on_getattr(fuse_req_t request, fuse_ino_t id, fuse_file_info*) {
  answer(request, "stat", id, nullptr,
         [&](FileSystem& files) { reply_attributes(request, files, files.attributes(id)); });
}

int64_t to_ns(const timespec& time) {
  constexpr int64_t kSecondsMax = INT64_MAX / kSecondNs - 1;
  return std::clamp<int64_t>(time.tv_sec, -kSecondsMax, kSecondsMax) * kSecondNs + time.tv_nsec;
}

void on_setattr(fuse_req_t request, fuse_ino_t id, Stat* stat, int given, fuse_file_info* info) {
  answer(request, "change", id, nullptr, [&](FileSystem& files) {
    AttributeChange change;
    change.by_descriptor = info != nullptr;
    if (given & FUSE_SET_ATTR_MODE) change.mode = stat->st_mode & ALLPERMS;
    if (given & FUSE_SET_ATTR_UID) change.uid = stat->st_uid;
    if (given & FUSE_SET_ATTR_GID) change.gid = stat->st_gid;
    if (given & FUSE_SET_ATTR_SIZE) change.size = stat->st_size;
    if (given & FUSE_SET_ATTR_ATIME)
      change.atime_ns = given & FUSE_SET_ATTR_ATIME_NOW ? now_ns() : to_ns(stat->st_atim);
    if (given & FUSE_SET_ATTR_MTIME && !change.size)
      change.mtime_ns = given & FUSE_SET_ATTR_MTIME_NOW ? now_ns() : to_ns(stat->st_mtim);
    reply_attributes(request, files, files.change(id, change));
  });
}

void on_fallocate(fuse_req_t request, fuse_ino_t id, int mode, off_t offset, off_t length, fuse_file_info*) {
  answer(request, "extend", id, nullptr, [&](FileSystem& files) {
    if (mode != 0) throw Errno(EOPNOTSUPP);
    AttributeChange change;
    change.by_descriptor = true;
    change.size = offset + length;
    if (files.attributes(id).st_size < offset + length) files.change(id, change);
    fuse_reply_err(request, 0);
  });
}

void make_file(fuse_req_t request, fuse_ino_t directory, const char* name, const NewFile& file) {
  answer(request, "create", directory, name, [&](FileSystem& files) {
    reply_entry(request, files, files.make(caller_of(request), place_of(directory, name), file));
  });
}

void on_link(fuse_req_t request, fuse_ino_t id, fuse_ino_t directory, const char* name) {
  answer(request, "link", directory, name,
         [&](FileSystem& files) { reply_entry(request, files, files.link(id, place_of(directory, name))); });
}

void on_readlink(fuse_req_t request, fuse_ino_t id) {
  answer(request, "read", id, nullptr,
         [&](FileSystem& files) { fuse_reply_readlink(request, files.link_target(id).c_str()); });
}

template <bool kDirectory>
void on_remove(fuse_req_t request, fuse_ino_t directory, const char* name) {
  answer(request, "remove", directory, name, [&](FileSystem& files) {
    files.remove(place_of(directory, name), kDirectory);
    fuse_reply_err(request, 0);
  });
}

void on_rename(fuse_req_t request, fuse_ino_t directory, const char* name, fuse_ino_t new_directory,
               const char* new_name, unsigned flags) {
  answer(request, "rename", directory, name, [&](FileSystem& files) {
    if (flags != 0 && flags != RENAME_NOREPLACE) throw Errno(EINVAL);
    files.rename(place_of(directory, name), place_of(new_directory, new_name), flags == 0);
    fuse_reply_err(request, 0);
  });
}

std::unique_ptr<Handle> new_handle(const fuse_file_info* info) {
  auto handle = std::make_unique<Handle>();
  handle->flags = info->flags;
  return handle;
}

void hand_over(Mount& mount, std::unique_ptr<Handle> handle, fuse_file_info* info) {
  info->direct_io = !mount.files.cacheable();
  info->keep_cache = handle->keep_cache;
  info->noflush = (handle->flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY;
  info->fh = mount.handles.add(std::move(handle));
}

void close_handle(Mount& mount, InodeId id, const fuse_file_info* info) {
  FileSystem& files = mount.files;
  mount.handles.remove(info->fh);
  try {
    files.release(id);
  } catch (...) {
    report_failure([&] { return "cannot close " + files.describe(id); });
  }
}

void on_open(fuse_req_t request, fuse_ino_t id, fuse_file_info* info) {
  answer(request, "open", id, nullptr, [&](FileSystem& files) {
    Mount& mount = mount_of(request);  // a reply frees the request
    std::unique_ptr<Handle> handle = new_handle(info);
    files.open(caller_of(request), id, *handle);
    hand_over(mount, std::move(handle), info);
    // Otherwise the kernel would keep a size from before the open for up to a second.
    if (files.cacheable()) fuse_lowlevel_notify_inval_inode(mount.session, id, -1, 0);
    if (fuse_reply_open(request, info) != 0) close_handle(mount, id, info);
  });
}

void on_create(fuse_req_t request, fuse_ino_t directory, const char* name, mode_t mode,
               fuse_file_info* info) {
  answer(request, "create", directory, name, [&](FileSystem& files) {
    Mount& mount = mount_of(request);  // a reply frees the request
    std::unique_ptr<Handle> handle = new_handle(info);
    const fuse_entry_param entry =
        entry_of(files, files.create(caller_of(request), place_of(directory, name), mode, *handle));
    hand_over(mount, std::move(handle), info);
    if (fuse_reply_create(request, &entry, info) == 0) return;
    close_handle(mount, entry.ino, info);
    files.forget(entry.ino, 1);
  });
}

void on_read(fuse_req_t request, fuse_ino_t id, size_t size, off_t offset, fuse_file_info* info) {
  answer(request, "read", id, nullptr, [&](FileSystem& files) {
    const Bytes bytes = files.read(id, *handle_of<Handle>(info), offset, size);
    fuse_reply_buf(request, bytes.view.data(), bytes.view.size());
  });
}

void on_write(fuse_req_t request, fuse_ino_t id, const char* data, size_t size, off_t offset,
              fuse_file_info* info) {
  answer(request, "write", id, nullptr, [&](FileSystem& files) {
    // The kernel's offset of an append comes from its cached size.
    const bool append = (info->flags & O_APPEND) != 0 && !info->writepage;
    files.write(id, append ? std::nullopt : std::optional<uint64_t>(offset), {data, size});
    fuse_reply_write(request, size);
  });
}

void on_sync(fuse_req_t request, fuse_ino_t id) {
  answer(request, "store", id, nullptr, [&](FileSystem& files) {
    files.sync(id);
    fuse_reply_err(request, 0);
  });
}

void on_release(fuse_req_t request, fuse_ino_t id, fuse_file_info* info) {
  close_handle(mount_of(request), id, info);
  fuse_reply_err(request, 0);
}

void on_opendir(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  OpenHandles& handles = mount_of(request).handles;
  info->fh = handles.add(std::make_shared<Listing>());
  if (fuse_reply_open(request, info) != 0) handles.remove(info->fh);
}

void on_readdir(fuse_req_t request, fuse_ino_t id, size_t size, off_t offset, fuse_file_info* info) {
  answer(request, "list", id, nullptr, [&](FileSystem& files) {
    Listing& listing = *handle_of<Listing>(info);
    if (offset == 0 || listing.empty()) listing = files.list(id);
    std::string reply(size, '\0');
    size_t used = 0;
    for (size_t i = offset; i < listing.size(); ++i) {
      Stat stat{};
      stat.st_ino = listing[i].id;
      stat.st_mode = listing[i].type;
      const size_t needed = fuse_add_direntry(request, reply.data() + used, size - used,
                                              listing[i].name.c_str(), &stat, static_cast<off_t>(i + 1));
      if (needed > size - used) break;
      used += needed;
    }
    fuse_reply_buf(request, reply.data(), used);
  });
}

void on_releasedir(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  mount_of(request).handles.remove(info->fh);
  fuse_reply_err(request, 0);
}

// Shows the quota with the least free space among those that cover the mount.
void on_statfs(fuse_req_t request, fuse_ino_t) {
  answer(request, "measure", kRoot, nullptr, [&](FileSystem&) {
    const Mount& mount = mount_of(request);
    uint64_t capacity = kNominalCapacityBytes, free = capacity;
    for (const aspen::Quota& quota : mount.store.wait(mount.store.node.quota_list(mount.store.options()))) {
      if (quota.bytes_max == 0 || !mount.options.prefix.starts_with(quota.prefix)) continue;
      uint64_t used = 0;
      for (const auto& kind : quota.use) used += kind.second;
      const uint64_t left = quota.bytes_max - std::min(quota.bytes_max, std::max(used, quota.bytes));
      if (left < free) capacity = quota.bytes_max, free = left;
    }
    struct statvfs figures = {};
    figures.f_bsize = figures.f_frsize = kBlockBytes;
    figures.f_blocks = capacity / kBlockBytes;
    figures.f_bfree = figures.f_bavail = free / kBlockBytes;
    figures.f_namemax = kNameBytesMax;
    fuse_reply_statfs(request, &figures);
  });
}

fuse_lowlevel_ops operations() {
  fuse_lowlevel_ops on{};
  // The kernel then clears the set-user-ID bit itself when a file is written.
  on.init = [](void*, fuse_conn_info* connection) { connection->want &= ~FUSE_CAP_HANDLE_KILLPRIV; };
  on.lookup = on_lookup;
  on.forget = on_forget;
  on.getattr = on_getattr;
  on.setattr = on_setattr;
  on.fallocate = on_fallocate;
  on.mknod = [](fuse_req_t request, fuse_ino_t directory, const char* name, mode_t mode, dev_t device) {
    make_file(request, directory, name, {.mode = mode, .device = device});
  };
  on.mkdir = [](fuse_req_t request, fuse_ino_t directory, const char* name, mode_t mode) {
    make_file(request, directory, name, {.mode = mode | S_IFDIR});
  };
  on.symlink = [](fuse_req_t request, const char* target, fuse_ino_t directory, const char* name) {
    make_file(request, directory, name, {.mode = S_IFLNK | ACCESSPERMS, .target = target});
  };
  on.link = on_link;
  on.readlink = on_readlink;
  on.unlink = on_remove<false>;
  on.rmdir = on_remove<true>;
  on.rename = on_rename;
  on.open = on_open;
  on.create = on_create;
  on.read = on_read;
  on.write = on_write;
  on.flush = [](fuse_req_t request, fuse_ino_t id, fuse_file_info*) { on_sync(request, id); };
  on.fsync =
      on.fsyncdir = [](fuse_req_t request, fuse_ino_t id, int, fuse_file_info*) { on_sync(request, id); };
  on.release = on_release;
  on.opendir = on_opendir;
  on.readdir = on_readdir;
  on.releasedir = on_releasedir;
  on.statfs = on_statfs;
  return on;
}

void maintain_until_stopped(const std::stop_token& stop, FileSystem& files) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all,
                  nullptr);  // libfuse's loop ends only if a signal interrupts its own thread
  while (!aspen::Cancellable(stop).wait_cancelled(1s)) files.maintain();
}

}  // namespace

void check_mount_point(const std::string& directory) {
  const auto refuse = [&](const std::string& cause) {
    throw aspen::Error(aspen::Code::kIo, "cannot mount on `" + directory + "`: " + cause);
  };
  std::error_code error;
  const bool empty =
      std::filesystem::directory_iterator(directory, error) == std::filesystem::directory_iterator();
  if (error == std::errc::not_connected)
    refuse("an earlier mount was killed; remove it with `fusermount3 -u`");
  if (error) refuse(error.message() + "; it must be an empty directory");
  if (!empty) refuse("it is not empty, and the mount would hide its files");
  Stat here{}, above{};
  if (stat(directory.c_str(), &here) == 0 && stat((directory + "/..").c_str(), &above) == 0 &&
      here.st_dev != above.st_dev && here.st_ino == kRoot)
    refuse("something is mounted there already");
  if (access("/dev/fuse", F_OK) != 0)
    refuse("/dev/fuse is missing; run `modprobe fuse`, or start the container with `--device /dev/fuse`");
  if (access("/dev/fuse", R_OK | W_OK) != 0)
    refuse("this user may not open /dev/fuse; run as root, or change its mode");
}

bool serve(FileSystem& files, Store& store, const MountOptions& options,
           const std::function<void()>& mounted) {
  std::string program = "aspen", flags = "-odefault_permissions,noatime,fsname=aspen,subtype=aspen";
  if (options.read_only) flags += ",ro";
  if (options.allow_other) flags += ",allow_other";
  char* words[] = {program.data(), flags.data()};
  fuse_args arguments = FUSE_ARGS_INIT(2, words);
  const fuse_lowlevel_ops handlers = operations();
  Mount mount{files, store, options};
  const std::unique_ptr<fuse_session, void (*)(fuse_session*)> session(
      fuse_session_new(&arguments, &handlers, sizeof handlers, &mount), [](fuse_session* ended) {
        fuse_session_unmount(ended);
        fuse_remove_signal_handlers(ended);
        fuse_session_destroy(ended);
      });
  fuse_opt_free_args(&arguments);
  mount.session = session.get();
  if (!session || fuse_set_signal_handlers(session.get()) != 0 ||
      fuse_session_mount(session.get(), std::filesystem::canonical(options.directory).c_str()) != 0) {
    throw aspen::Error(aspen::Code::kIo,
                       "cannot mount on `" + options.directory +
                           "`; mounting needs CAP_SYS_ADMIN, or fusermount3 of the package fuse3");
  }
  mounted();
  int status = 0;
  {
    const std::jthread maintenance(maintain_until_stopped, std::ref(files));
    fuse_loop_config* config = fuse_loop_cfg_create();
    fuse_loop_cfg_set_max_threads(config, kRequestThreadsMax);
    status = fuse_session_loop_mt(session.get(), config);
    fuse_loop_cfg_destroy(config);
  }
  if (status < 0) warn("the connection to the kernel failed: " + std::generic_category().message(-status));
  return files.finish() && status >= 0;
}

}  // namespace layers::fuse
