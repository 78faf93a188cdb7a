#include "core/base/paths.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

namespace aspen {
namespace {

std::string descriptor_path(int fd) {
  return "/proc/self/fd/" + std::to_string(fd);
}

// As after `sudo -u` in another user's home. The descriptor is never closed, because paths refer to it.
std::string unreachable_working_directory() {
  static std::atomic<int> latest = -1;
  std::error_code ignored;
  if (std::string known = descriptor_path(latest); std::filesystem::equivalent(known, ".", ignored))
    return known;
  if (::access("/proc/self/fd", X_OK) != 0) return ".";
  const int fd = ::open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
  return fd >= 0 ? descriptor_path(latest = fd) : ".";
}

std::string real_directory(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::canonical(path, ignored);
}

std::string find_library_directory() {
  Dl_info self{};
  if (::dladdr(reinterpret_cast<void*>(&find_library_directory), &self) == 0) return {};
  return real_directory(std::filesystem::path(self.dli_fname).parent_path());
}

[[maybe_unused]] const size_t kFoundAtLoad = library_directory().size() + initial_directory().size();

}  // namespace

std::string working_directory() {
  std::error_code error;
  std::string path = std::filesystem::current_path(error);
  return !error && std::filesystem::is_directory(path, error) ? path : unreachable_working_directory();
}

std::string resolve_path(const std::string& path, const std::string& directory) {
  if (path.empty() || path.find("://") < path.find('/')) return path;
  return std::filesystem::path(directory) / path;
}

std::string without_links(const std::string& path) {
  std::error_code ignored;
  std::filesystem::path given = path;
  if (!given.has_filename()) given = given.parent_path();
  const bool exists = std::filesystem::exists(given, ignored);
  const std::filesystem::path known = exists ? given : given.parent_path();
  const std::filesystem::path real = real_directory(known);
  // A link in /proc can lead elsewhere than its text says.
  if (!std::filesystem::equivalent(known, real, ignored)) return path;
  return exists ? real : real / given.filename();
}

const std::string& library_directory() {
  static const std::string& found = *new std::string(find_library_directory());
  return found;
}

const std::string& initial_directory() {
  static const std::string& found = *new std::string(real_directory("."));
  return found;
}

}  // namespace aspen
