#include "core/base/fork.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <climits>
#include <cstdlib>
#include <mutex>
#include <vector>

namespace aspen {
namespace {

struct PrivateFiles {
  std::mutex mutex;
  std::vector<int> descriptors;
  std::vector<std::pair<int, std::string>> directories;  // owner (-1: the parent), canonical path
};

// Never destroyed: engine threads may outlive main().
PrivateFiles& private_files() {
  static PrivateFiles& instance = *new PrivateFiles;
  return instance;
}

std::atomic<uint32_t> forks_so_far = 0;

bool is_private_path(std::string_view path) {
  return std::ranges::any_of(private_files().directories, [path](const auto& entry) {
    const std::string& directory = entry.second;
    return entry.first >= 0 && path.starts_with(directory) &&
           (path.size() == directory.size() || path[directory.size()] == '/');
  });
}

void close_if_private(int listing, std::string_view name) {
  std::array<char, PATH_MAX> path{};
  const ssize_t size = ::readlinkat(listing, name.data(), path.data(), path.size());
  if (size <= 0 || !is_private_path({path.data(), static_cast<size_t>(size)})) return;
  int fd = -1;
  std::from_chars(name.data(), name.data() + name.size(), fd);
  ::close(fd);
}

void close_private_paths() {
  const int listing = ::open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (listing < 0) return;
  alignas(dirent64) std::array<char, 4096> entries{};
  for (ssize_t size = 0; (size = ::getdents64(listing, entries.data(), entries.size())) > 0;) {
    for (ssize_t at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
      close_if_private(listing, entry->d_name);
      at += entry->d_reclen;
    }
  }
  ::close(listing);
}

// Must not allocate or free: the allocator may still be locked.
void start_forked_child() {
  ++forks_so_far;
  PrivateFiles& files = private_files();
  for (const int fd : files.descriptors) ::close(fd);
  if (!files.directories.empty()) close_private_paths();
  files.descriptors.clear();
  for (auto& entry : files.directories) entry.first = -1;
  files.mutex.unlock();
}

[[maybe_unused]] const int kForkHandlers = [] {
  private_files();  // allocates, so that a fork takes our lock before the allocator's
  return pthread_atfork([] { private_files().mutex.lock(); }, [] { private_files().mutex.unlock(); },
                        start_forked_child);
}();

}  // namespace

uint32_t fork_generation() {
  return forks_so_far.load(std::memory_order_relaxed);
}

int open_private(const std::function<int()>& open) {
  const std::lock_guard lock(private_files().mutex);
  const int fd = open();
  if (fd >= 0) private_files().descriptors.push_back(fd);
  return fd;
}

void close_private(int fd) {
  PrivateFiles& files = private_files();
  const std::lock_guard lock(files.mutex);
  std::erase(files.descriptors, fd);
  std::erase_if(files.directories, [fd](const auto& entry) { return entry.first == fd; });
  ::close(fd);
}

void make_files_private(int owner, const std::string& path) {
  std::array<char, PATH_MAX> canonical{};
  if (::realpath(path.c_str(), canonical.data()) == nullptr) return;
  const std::lock_guard lock(private_files().mutex);
  if (!is_private_path(canonical.data())) private_files().directories.emplace_back(owner, canonical.data());
}

}  // namespace aspen
