// What the handlers of libfuse's requests share.
#pragma once

#define FUSE_USE_VERSION 312
#include <fuse3/fuse_lowlevel.h>

#include <mutex>
#include <unordered_map>

#include "layers/fuse/directory_nodes.hpp"
#include "layers/fuse/mapped_writes.hpp"
#include "layers/fuse/session.hpp"
#include "layers/fuse/space.hpp"

namespace layers::fuse {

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
  DirectoryNodes directories = {};
  MappedWrites mapped_writes = {};
  SpaceMeter space{store, options.prefix, files.is_volume()};
};

inline Mount& mount_of(fuse_req_t request) {
  return *static_cast<Mount*>(fuse_req_userdata(request));
}

template <class T>
T* handle_of(const fuse_file_info* info) {
  return reinterpret_cast<T*>(info->fh);  // NOLINT(performance-no-int-to-ptr)
}

inline Caller caller_of(fuse_req_t request) {
  const fuse_ctx* context = fuse_req_ctx(request);
  return {context->uid, context->gid, context->pid};
}

// `body` replies, or throws. The request is about the node `id`, or about a name in it.
template <class Body>
void answer(fuse_req_t request, const char* verb, NodeId id, const char* name, Body body) {
  FileSystem& files = mount_of(request).files;
  try {
    body(files);
  } catch (...) {
    fuse_reply_err(request, report_failure([&] {
                     return std::string("cannot ") + verb + " " +
                            (name ? "`" + std::string(name) + "` in " : "") + files.describe(inode_of(id));
                   }));
  }
}

void add_xattr_requests(fuse_lowlevel_ops& on);
// Without these, the kernel keeps the locks of a mount itself.
void add_lock_requests(fuse_lowlevel_ops& on);

}  // namespace layers::fuse
