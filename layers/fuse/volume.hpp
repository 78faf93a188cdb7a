// A POSIX file system on the rows of rows.hpp, with close-to-open consistency. Each change of names is one
// batch. The kernel checks permissions, and caches attributes for a second. It caches no names, so a path
// always leads to the file that has that name now. The mount itself caches rows under a lease.
#pragma once

#include "layers/fuse/rows.hpp"

namespace layers::fuse {

// Unless it is `read_only`, it also sweeps the volume's orphans once a minute.
std::unique_ptr<FileSystem> make_volume(Store& store, const Layout& layout, bool read_only);

}  // namespace layers::fuse
