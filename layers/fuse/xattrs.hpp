// Extended attributes, one row each. Nothing is cached.
#pragma once

#include "layers/fuse/context.hpp"

namespace layers::fuse {

std::string read_xattr(VolumeContext& volume, InodeId id, const std::string& name);
aspen::Strings xattr_names(VolumeContext& volume, InodeId id);
// Without a value it removes the attribute. `flags` are those of setxattr(2).
void write_xattr(VolumeContext& volume, InodeId id, const std::string& name,
                 std::optional<std::string_view> value, int flags);

}  // namespace layers::fuse
