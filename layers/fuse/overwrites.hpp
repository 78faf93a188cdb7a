// Finds out what other mounts' commits have overwritten in a file, so that older unstored writes can yield.
// Each version of the inode's row describes its own commit; the store's history has the versions in between.
//
// Thread safety: none.
#pragma once

#include "layers/fuse/rows.hpp"

namespace layers::fuse {

class OverwriteReader {
 public:
  // The commits that led to `row` from `content_version`, which was current at `revision`. Nothing if the
  // history is compacted, or if a mirror has replaced the file.
  std::optional<std::vector<Overwrite>> read(Store& store, const aspen::Entry& row, uint64_t content_version,
                                             uint64_t revision);

 private:
  aspen::WatchEvent next(Store& store, const std::string& key, uint64_t revision);

  // It stays open, because a commit that had to open it for each attempt would always lose to a busy writer.
  std::optional<aspen::Watch> watch_;
};

}  // namespace layers::fuse
