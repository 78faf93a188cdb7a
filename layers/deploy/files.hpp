// Files that must survive a crash. Failures are thrown as aspen::Error with kIo, and name the file.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "layers/support/process.hpp"

namespace deploy {

namespace fs = std::filesystem;

// With the cause that errno has.
[[noreturn]] void throw_io(const std::string& verb, const fs::path& path);
layers::Fd open_file(const fs::path& path, int flags, int mode = 0600);
// After a crash the file is the old one or the new one.
void replace_file(const fs::path& path, std::string_view bytes, int mode = 0600);
void sync_directory(const fs::path& path);
// Empty if the file cannot be read.
std::string text_of(const fs::path& path);

}  // namespace deploy
