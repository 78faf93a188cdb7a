// A POSIX file system on the rows of rows.hpp, with close-to-open consistency. Each change of names is one
// batch. The kernel checks permissions, and caches names and attributes for a second; an open checks both
// against the store.
#pragma once

#include "layers/fuse/rows.hpp"

namespace layers::fuse {

// Unless it is `read_only`, it also sweeps the volume's orphans once a minute.
std::unique_ptr<FileSystem> make_volume(Store& store, const Layout& layout, bool read_only);

}  // namespace layers::fuse
