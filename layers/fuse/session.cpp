#include "layers/fuse/session.hpp"

#include <unistd.h>

#include <cstring>
#include <filesystem>

#include "layers/fuse/request.hpp"
#include "layers/fuse/stop_signals.hpp"

namespace layers::fuse {
namespace {

constexpr unsigned kRequestThreadsMax = kLockWaitersMax + 64;
constexpr uint64_t kBlockBytes = 4096;
constexpr off_t kUncheckedAllocationBytes = 1 << 20;

using Listing = std::vector<DirectoryEntry>;

Place place_of(NodeId directory, const char* name) {
  if (std::strlen(name) > kNameBytesMax) throw Errno(ENAMETOOLONG);
  return {inode_of(directory), name};
}

double cache_seconds(const FileSystem& files) {
  return files.is_volume() ? 1 : 0;
}

fuse_entry_param entry_of(const FileSystem& files, const Stat& stat) {
  fuse_entry_param entry{};
  entry.ino = stat.st_ino;
  entry.attr = stat;
  entry.attr_timeout = cache_seconds(files);
  return entry;
}

void forget_node(Mount& mount, NodeId node, uint64_t references) {
  mount.directories.forget(node, references);
  mount.files.forget(inode_of(node), references);
}

void reply_entry(fuse_req_t request, NodeId parent, const Stat& stat) {
  Mount& mount = mount_of(request);  // a reply frees the request
  fuse_entry_param entry = entry_of(mount.files, stat);
  if (mount.files.is_volume() && S_ISDIR(stat.st_mode))
    entry.ino = mount.directories.refer(stat.st_ino, parent);
  if (fuse_reply_entry(request, &entry) != 0) forget_node(mount, entry.ino, 1);
}

void reply_attributes(fuse_req_t request, const FileSystem& files, const Stat& stat) {
  fuse_reply_attr(request, &stat, cache_seconds(files));
}

void on_lookup(fuse_req_t request, fuse_ino_t directory, const char* name) {
  answer(request, "look up", directory, name, [&](FileSystem& files) {
    if (const std::optional<Stat> found = files.lookup(caller_of(request), place_of(directory, name))) {
      reply_entry(request, directory, *found);
    } else {
      fuse_reply_err(request, ENOENT);
    }
  });
}

void on_forget(fuse_req_t request, fuse_ino_t id, uint64_t references) {
  forget_node(mount_of(request), id, references);
  fuse_reply_none(request);
}

void on_getattr(fuse_req_t request, fuse_ino_t id, fuse_file_info*) {
  answer(request, "stat", id, nullptr,
         [&](FileSystem& files) { reply_attributes(request, files, files.attributes(inode_of(id))); });
}

int64_t to_ns(const timespec& time) {
  constexpr int64_t kSecondsMax = INT64_MAX / kSecondNs - 1;
  return std::clamp<int64_t>(time.tv_sec, -kSecondsMax, kSecondsMax) * kSecondNs + time.tv_nsec;
}

void on_setattr(fuse_req_t request, fuse_ino_t id, Stat* stat, int given, fuse_file_info* info) {
  answer(request, "change", id, nullptr, [&](FileSystem& files) {
    AttributeChange change;
    change.by_descriptor = info != nullptr;
    if (info && given & FUSE_SET_ATTR_SIZE) handle_of<Handle>(info)->has_written = true;
    if (given & FUSE_SET_ATTR_MODE) change.mode = stat->st_mode & ALLPERMS;
    if (given & FUSE_SET_ATTR_UID) change.uid = stat->st_uid;
    if (given & FUSE_SET_ATTR_GID) change.gid = stat->st_gid;
    if (given & FUSE_SET_ATTR_SIZE) change.size = stat->st_size;
    if (given & FUSE_SET_ATTR_ATIME)
      change.atime_ns = given & FUSE_SET_ATTR_ATIME_NOW ? now_ns() : to_ns(stat->st_atim);
    if (given & FUSE_SET_ATTR_MTIME)
      change.mtime_ns = given & FUSE_SET_ATTR_MTIME_NOW ? now_ns() : to_ns(stat->st_mtim);
    reply_attributes(request, files, files.change(inode_of(id), change));
  });
}

void on_fallocate(fuse_req_t request, fuse_ino_t id, int mode, off_t offset, off_t length,
                  fuse_file_info* info) {
  answer(request, "extend", id, nullptr, [&](FileSystem& files) {
    if (mode != 0) throw Errno(EOPNOTSUPP);
    // Space cannot be reserved. After a refusal glibc would write zeros, which can replace another mount's
    // bytes.
    const off_t growth = std::min(length, offset + length - files.attributes(id).st_size);
    if (growth > kUncheckedAllocationBytes &&
        std::cmp_greater(growth, mount_of(request).space.measure().free_blob_bytes))
      throw Errno(ENOSPC);
    handle_of<Handle>(info)->has_written = true;
    files.extend(id, offset + length);
    fuse_reply_err(request, 0);
  });
}

void make_file(fuse_req_t request, fuse_ino_t directory, const char* name, const NewFile& file) {
  answer(request, "create", directory, name, [&](FileSystem& files) {
    reply_entry(request, directory, files.make(caller_of(request), place_of(directory, name), file));
  });
}

void on_link(fuse_req_t request, fuse_ino_t id, fuse_ino_t directory, const char* name) {
  answer(request, "link", directory, name, [&](FileSystem& files) {
    reply_entry(request, directory, files.link(id, place_of(directory, name)));
  });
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
    const Place from = place_of(directory, name), to = place_of(new_directory, new_name);
    DirectoryNodes& nodes = mount_of(request).directories;
    if (flags == RENAME_EXCHANGE) {
      const auto [first, second] = files.exchange(from, to);
      nodes.moved(first, directory, new_directory);
      nodes.moved(second, new_directory, directory);
    } else if (flags == 0 || flags == RENAME_NOREPLACE) {
      nodes.moved(files.rename(from, to, flags == 0), directory, new_directory);
    } else {
      throw Errno(EINVAL);
    }
    fuse_reply_err(request, 0);
  });
}

std::unique_ptr<Handle> new_handle(const fuse_file_info* info) {
  auto handle = std::make_unique<Handle>();
  handle->flags = info->flags;
  return handle;
}

// The page cache would split an append at the end of a page, and keep it at an offset that may be wrong.
bool bypasses_cache(const FileSystem& files, const Handle& handle) {
  return !files.is_volume() || (handle.writes() && handle.flags & O_APPEND);
}

void hand_over(Mount& mount, std::unique_ptr<Handle> handle, fuse_file_info* info) {
  info->direct_io = bypasses_cache(mount.files, *handle);
  info->keep_cache = handle->keep_cache;
  info->fh = mount.handles.add(std::move(handle));
}

void close_handle(Mount& mount, InodeId id, const fuse_file_info* info) {
  FileSystem& files = mount.files;
  try {
    files.release(id, *handle_of<Handle>(info));
  } catch (...) {
    report_failure([&] { return "cannot close " + files.describe(id); });
  }
  mount.mapped_writes.released(id, *handle_of<Handle>(info));
  mount.handles.remove(info->fh);
}

void on_open(fuse_req_t request, fuse_ino_t id, fuse_file_info* info) {
  answer(request, "open", id, nullptr, [&](FileSystem& files) {
    Mount& mount = mount_of(request);  // a reply frees the request
    std::unique_ptr<Handle> handle = new_handle(info);
    files.open(caller_of(request), id, *handle);
    hand_over(mount, std::move(handle), info);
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
    const bool append = (info->flags & O_APPEND) != 0;
    Handle& handle = *handle_of<Handle>(info);
    handle.has_written = true;
    if (info->writepage) {
      files.write_pages(id, offset, {data, size});
    } else {
      files.write(caller_of(request), id, handle, append ? std::nullopt : std::optional<uint64_t>(offset),
                  {data, size});
    }
    // The kernel sends no fsync after a write that bypasses its cache.
    if (info->flags & O_DSYNC && bypasses_cache(files, handle)) files.sync(id, handle);
    if (info->writepage && mount_of(request).mapped_writes.must_store(id)) files.write_back(id);
    fuse_reply_write(request, size);
  });
}

void on_fsync(fuse_req_t request, fuse_ino_t id, int, fuse_file_info* info) {
  answer(request, "store", id, nullptr, [&](FileSystem& files) {
    files.sync(id, *handle_of<Handle>(info));
    fuse_reply_err(request, 0);
  });
}

void on_flush(fuse_req_t request, fuse_ino_t id, fuse_file_info* info) {
  answer(request, "store", id, nullptr, [&](FileSystem& files) {
    Handle& handle = *handle_of<Handle>(info);
    if (handle.writes()) mount_of(request).mapped_writes.flushed(id, handle);
    std::exception_ptr failure;
    try {
      if (handle.writes()) files.sync(id, handle);
    } catch (...) {
      failure = std::current_exception();
    }
    files.end_locks(id, handle, info->lock_owner);
    if (failure) std::rethrow_exception(failure);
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
    if (offset == 0 || listing.empty()) listing = files.list(inode_of(id));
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

void on_statfs(fuse_req_t request, fuse_ino_t) {
  answer(request, "measure", kRoot, nullptr, [&](FileSystem&) {
    const Space space = mount_of(request).space.measure();
    struct statvfs figures = {};
    figures.f_bsize = figures.f_frsize = kBlockBytes;
    figures.f_blocks = space.size_bytes / kBlockBytes;
    figures.f_bfree = figures.f_bavail = space.free_bytes / kBlockBytes;
    figures.f_namemax = kNameBytesMax;
    fuse_reply_statfs(request, &figures);
  });
}

fuse_lowlevel_ops operations(const FileSystem& files) {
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
  on.flush = on_flush;
  on.fsync = on_fsync;
  on.release = on_release;
  on.opendir = on_opendir;
  on.readdir = on_readdir;
  on.releasedir = on_releasedir;
  on.statfs = on_statfs;
  add_xattr_requests(on);
  if (files.is_volume()) add_lock_requests(on);
  return on;
}

void maintain_until_stopped(const std::stop_token& stop, FileSystem& files) {
  block_signals();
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
  const fuse_lowlevel_ops handlers = operations(files);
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
  files.kernel = {
      .drop_attributes = [&](InodeId id) { fuse_lowlevel_notify_inval_inode(mount.session, id, -1, 0); },
      .drop_pages =
          [&](InodeId id, uint64_t from) {
            mount.mapped_writes.while_dropping(id, [&] {
              fuse_lowlevel_notify_inval_inode(mount.session, id, static_cast<off_t>(from), 0);
            });
          },
      .store_byte =
          [&](InodeId id, uint64_t offset, char byte) {
            fuse_bufvec data{};
            data.count = data.buf[0].size = 1;
            data.buf[0].mem = &byte;
            fuse_lowlevel_notify_store(mount.session, id, static_cast<off_t>(offset), &data,
                                       FUSE_BUF_NO_SPLICE);
          }};
  int status = 0;
  {
    const StopSignals signals([&] { files.prepare_to_stop(); });
    mounted();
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
