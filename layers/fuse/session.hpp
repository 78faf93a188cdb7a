// Connects a FileSystem to the kernel, through the low-level API of libfuse.
#pragma once

#include "layers/fuse/file_system.hpp"

namespace layers::fuse {

struct MountOptions {
  std::string directory;
  std::string prefix;  // of the keys, for the quota that `df` shows
  bool read_only{};
  bool allow_other{};
};

// Throws if the directory cannot be mounted on, or FUSE is not usable.
void check_mount_point(const std::string& directory);

// Mounts, calls `mounted`, and serves until an unmount, SIGINT, SIGTERM or SIGHUP. False if changes were
// lost.
bool serve(FileSystem& files, Store& store, const MountOptions& options,
           const std::function<void()>& mounted);

}  // namespace layers::fuse
