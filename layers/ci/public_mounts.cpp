#include "layers/ci/public_mounts.hpp"

#include <linux/capability.h>
#include <mntent.h>
#include <sched.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <filesystem>
#include <set>

namespace ci {
namespace {

constexpr int kNobodyId = 65534;

// Of this thread alone, for files. It keeps only the right to mount.
bool become_nobody() {
  setfsgid(kNobodyId);
  setfsuid(kNobodyId);
  // These two report no error, but return the previous id.
  if (setfsgid(kNobodyId) != kNobodyId || setfsuid(kNobodyId) != kNobodyId) return false;
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> capabilities{};
  capabilities[0].effective = capabilities[0].permitted = 1U << unsigned{CAP_SYS_ADMIN};
  return syscall(SYS_setgroups, 0, nullptr) == 0 && syscall(SYS_capset, &header, capabilities.data()) == 0;
}

// Its own paths are relative, because nobody cannot pass the folders above them. An overlay needs two layers.
bool mount_overlay(const string& folder, const string& target) {
  static const int kDumpable = prctl(PR_GET_DUMPABLE);
  if (folder.find_first_of(":,\\") != folder.npos) return false;
  const string options = "lowerdir=" + folder + ":empty,xino=auto";
  bool mounted = false;
  std::thread([&] {
    mounted = become_nobody() && mount("overlay", target.c_str(), "overlay", MS_RDONLY, options.c_str()) == 0;
  }).join();
  prctl(PR_SET_DUMPABLE, kDumpable);  // a thread's change of user turns the process's core dumps off
  return mounted;
}

// Each comes after those above it.
std::set<string> mount_points_below(const string& folder) {
  std::set<string> points;
  const std::unique_ptr<FILE, int (*)(FILE*)> table(setmntent("/proc/self/mounts", "re"), endmntent);
  mntent entry{};
  std::vector<char> line(16 << 10);
  while (table && getmntent_r(table.get(), &entry, line.data(), static_cast<int>(line.size())) != nullptr) {
    if (string_view(entry.mnt_dir).starts_with(folder + "/")) points.insert(entry.mnt_dir);
  }
  return points;
}

}  // namespace

PublicMounts::PublicMounts(string place) : place_(std::move(place)) {
  mkdir(place_.c_str(), 0700);
  usable_ = unshare(CLONE_NEWNS) == 0 && mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) == 0 &&
            mount("tmpfs", place_.c_str(), "tmpfs", 0, "mode=755") == 0 && chdir(place_.c_str()) == 0 &&
            mkdir("empty", 0755) == 0 && chmod("empty", 0755) == 0;
}

std::optional<string> PublicMounts::add(const string& folder) {
  const string name = std::to_string(++count_);
  if (!usable_ || mkdir(name.c_str(), 0755) != 0 || !mount_overlay(folder, name)) return std::nullopt;
  for (const string& point : mount_points_below(folder)) {
    const string target = name + point.substr(folder.size());
    struct stat found = {};
    if (stat(target.c_str(), &found) != 0 || stat(point.c_str(), &found) != 0) continue;
    const char* file = (found.st_mode & S_IROTH) != 0 ? point.c_str() : "/dev/null";
    const bool mounted = S_ISDIR(found.st_mode) ? mount_overlay(point, target)
                                                : mount(file, target.c_str(), nullptr, MS_BIND, nullptr) == 0;
    if (!mounted) return std::nullopt;
  }
  return place_ + "/" + name;
}

}  // namespace ci
