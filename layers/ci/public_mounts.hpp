// Shows folders with the rights of the user nobody, to a process that has root's.
//
// A step has its runner's user, so the steps of a root runner own the system's files. Running them as nobody
// would take away what the runner grants with --read. An overlay file system also checks each access against
// the user who has mounted it. So a read-only overlay that nobody has mounted opens only public files, also
// among those that are written later.
//
// Thread safety: none. It gives its thread a mount namespace, so use it on a thread that ends afterwards.
// Only that thread and its child processes see the mounts.
#pragma once

#include "layers/ci/common.hpp"

namespace ci {

class PublicMounts {
 public:
  // The mounts will be below the folder `place`, which this makes.
  explicit PublicMounts(string place);

  // Where the folder is shown, with the mounts below it. Nothing if the kernel refuses, as it does in a
  // container without CAP_SYS_ADMIN. Requires: the path has no links.
  std::optional<string> add(const string& folder);

 private:
  const string place_;
  bool usable_ = false;
  size_t count_ = 0;
};

}  // namespace ci
