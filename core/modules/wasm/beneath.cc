#include "core/modules/wasm/beneath.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <vector>

namespace aspen::wasm {
namespace {

constexpr int kWalkLinksMax = 40;  // as in Linux
constexpr size_t kWalkDepthMax = 128;

// Returns a descriptor or a negative error number. `entered` starts with the root, and the caller closes the
// rest.
int walk_names(std::vector<int>& entered, std::string path, int flags) {
  const bool follows_last = (flags & O_NOFOLLOW) == 0 && (~flags & (O_CREAT | O_EXCL)) != 0;
  for (int links = 0;;) {
    if (path.starts_with('/')) return -EXDEV;
    std::string name = path.substr(0, path.find('/'));
    path.erase(0, name.size());
    const size_t next = path.find_first_not_of('/');
    const bool last = next == std::string::npos, slash = !path.empty();
    if (name == "..") {
      if (entered.size() == 1) return -EXDEV;
      ::close(entered.back());
      entered.pop_back();
      name = ".";
    }
    if (last && slash && name != "." && (flags & O_CREAT) != 0) return -EISDIR;
    char target[PATH_MAX];
    const ssize_t size =
        slash || follows_last ? ::readlinkat(entered.back(), name.c_str(), target, sizeof target) : -1;
    if (size > 0) {
      if (++links > kWalkLinksMax) return -ELOOP;
      path.insert(0, target, static_cast<size_t>(size));
      continue;
    }
    path.erase(0, next);
    if (name == "." && !last) continue;
    if (!last && entered.size() > kWalkDepthMax) return -ENAMETOOLONG;
    const int how = (last ? flags : O_PATH) | (slash && name != "." ? O_DIRECTORY : 0);
    const int fd = ::openat(entered.back(), name.c_str(), how | O_NOFOLLOW | O_CLOEXEC, 0666);
    if (fd < 0) return -errno;
    if (last) return fd;
    entered.push_back(fd);
  }
}

}  // namespace

int walk_beneath(int directory, std::string path, int flags) {
  std::vector<int> entered{directory};
  const int result = walk_names(entered, std::move(path), flags);
  for (size_t level = 1; level < entered.size(); ++level) ::close(entered[level]);
  if (result >= 0) return result;
  errno = -result;
  return -1;
}

}  // namespace aspen::wasm
