// The keys under a prefix as files: a file is a value, and a directory is a prefix that ends in a slash.
#pragma once

#include "layers/fuse/file_system.hpp"

namespace layers::fuse {

std::unique_ptr<FileSystem> make_key_view(Store& store, const std::string& prefix);

}  // namespace layers::fuse
