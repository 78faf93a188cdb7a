#include <sys/file.h>

#include "layers/fuse/request.hpp"

namespace layers::fuse {
namespace {

using Range = struct flock;

FileLock lock_of(InodeId id, const fuse_file_info& info, const Range& range) {
  const auto start = static_cast<uint64_t>(range.l_start);
  FileLock lock{.start = start,
                .owner = info.lock_owner,
                .pid = static_cast<uint64_t>(range.l_pid),
                .file = id,
                .handle = info.fh};
  if (range.l_len != 0) lock.end = start + range.l_len;
  if (range.l_type != F_UNLCK) lock.type = range.l_type == F_RDLCK ? FileLock::kShared : FileLock::kExclusive;
  return lock;
}

void answer_lock(fuse_req_t request, const FileLock& lock, bool wait) {
  answer(request, "lock", lock.file, nullptr, [&](FileSystem& files) {
    const Interrupted interrupted = [request] {
      // The kernel takes EINTR to mean that the caller has a signal.
      if (fuse_session_exited(mount_of(request).session) != 0) throw Errno(ENOTCONN);
      return fuse_req_interrupted(request) != 0;
    };
    files.set_lock(lock, wait ? interrupted : nullptr);
    fuse_reply_err(request, 0);
  });
}

void on_getlk(fuse_req_t request, fuse_ino_t id, fuse_file_info* info, Range* range) {
  answer(request, "test a lock of", id, nullptr, [&](FileSystem& files) {
    const std::optional<FileLock> found = files.test_lock(lock_of(id, *info, *range));
    range->l_type = F_UNLCK;
    if (found) {
      range->l_type = found->type == FileLock::kShared ? F_RDLCK : F_WRLCK;
      range->l_start = static_cast<off_t>(found->start);
      range->l_len = found->end == FileLock::kNoEnd ? 0 : static_cast<off_t>(found->end - found->start);
      range->l_pid = static_cast<pid_t>(found->pid);
    }
    fuse_reply_lock(request, range);
  });
}

void on_setlk(fuse_req_t request, fuse_ino_t id, fuse_file_info* info, Range* range, int wait) {
  answer_lock(request, lock_of(id, *info, *range), wait != 0);
}

void on_flock(fuse_req_t request, fuse_ino_t id, fuse_file_info* info, int operation) {
  FileLock lock{.bsd = true, .owner = info->fh, .file = id, .handle = info->fh};
  if (operation & LOCK_SH) lock.type = FileLock::kShared;
  if (operation & LOCK_EX) lock.type = FileLock::kExclusive;
  answer_lock(request, lock, (operation & LOCK_NB) == 0);
}

}  // namespace

void add_lock_requests(fuse_lowlevel_ops& on) {
  on.getlk = on_getlk;
  on.setlk = on_setlk;
  on.flock = on_flock;
}

}  // namespace layers::fuse
