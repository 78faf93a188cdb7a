// Creating, listing and deleting volumes, and freeing what crashes have left in them. All of it is safe while
// the volume is mounted.
#pragma once

#include "layers/fuse/rows.hpp"

namespace layers::fuse {

// PREFIX/NAME/. Throws if the name is not valid.
std::string volume_home(const std::string& prefix, const std::string& name);
std::optional<Layout> find_volume(Store& store, const std::string& home);
// Its root belongs to this process's user. If the volume exists by now, returns that one.
Layout create_volume(Store& store, const std::string& home);
aspen::Strings list_volumes(Store& store, const std::string& prefix);
// False if there was nothing to delete.
bool delete_volume(Store& store, const std::string& home);

// Deletes the rows and pins of an inode without links. False if its chunks stay for a mount that reads them.
bool purge_orphan(Store& store, const Layout& layout, InodeId id);
// Purges the orphans that no mount holds, and returns their number. One whose mount may only be paused is
// kept for `grace`.
uint64_t sweep_orphans(Store& store, const Layout& layout, std::chrono::nanoseconds grace);
// Deletes a row of locks, unless its mount's lease is alive.
bool erase_dead_locks(Store& store, const Layout& layout, const std::string& key);
void sweep_locks(Store& store, const Layout& layout);

struct Swept {
  uint64_t files{};
  uint64_t blobs{};
};
// Also reads all rows, to find chunks without an inode and pins without a chunk.
Swept sweep_volume(Store& store, const Layout& layout);

}  // namespace layers::fuse
