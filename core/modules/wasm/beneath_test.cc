#include "core/modules/wasm/beneath.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <fstream>
#include <random>

namespace aspen::wasm {
namespace {

// The path of what was opened, or the error. A file that the call has created is removed.
std::string what_was_opened(int fd) {
  if (fd < 0) return std::strerror(errno);
  const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd));
  ::close(fd);
  if (is_regular_file(symlink_status(path)) && file_size(path) == 0) remove(path);
  return path;
}

TEST(WalkBeneath, AgreesWithOpenat2) {
  namespace fs = std::filesystem;
  if (::syscall(SYS_openat2, -1, "", nullptr, 0) < 0 && errno == ENOSYS) GTEST_SKIP() << "needs Linux 5.6";
  std::string outside = testing::TempDir() + "beneath.XXXXXX";
  ASSERT_NE(::mkdtemp(outside.data()), nullptr);
  const fs::path root = outside + "/d";
  const std::vector<std::string> targets{"..", "../f", "../d", "d/d", "d/",   "f",
                                         "f/", "new",  "8",    "0/3", outside};
  std::vector<std::string> names{"d", "d", "d", "f", "new", ".", "..", ""};
  for (size_t i = 0; i < targets.size(); ++i) names.push_back(std::to_string(i));
  for (const fs::path& folder : {root.parent_path(), root, root / "d", root / "d/d"}) {
    fs::create_directory(folder);
    std::ofstream(folder / "f") << "x";
    for (size_t i = 0; i < targets.size(); ++i) fs::create_symlink(targets[i], folder / std::to_string(i));
  }
  const int directory = ::open(root.c_str(), O_PATH | O_CLOEXEC);
  const int kinds[] = {O_RDONLY,         O_PATH,          O_DIRECTORY, O_PATH | O_DIRECTORY,
                       O_RDWR | O_CREAT, O_CREAT | O_EXCL};
  std::mt19937 random(1);
  for (int round = 0; round < 20000 && !HasFailure(); ++round) {
    std::string path = names[random() % names.size()];
    for (auto more = random() % 4; more > 0; --more) path += "/" + names[random() % names.size()];
    const int flags = kinds[random() % std::size(kinds)] | (round % 2 * O_NOFOLLOW);
    const open_how how{static_cast<unsigned>(flags), (flags & O_CREAT) != 0 ? 0666U : 0, RESOLVE_BENEATH};
    int fd = -1;
    do {
      fd = static_cast<int>(::syscall(SYS_openat2, directory, path.c_str(), &how, sizeof how));
    } while (fd < 0 && errno == EAGAIN);
    const std::string expected = what_was_opened(fd);
    EXPECT_EQ(what_was_opened(walk_beneath(directory, path, flags)), expected) << path << " " << flags;
  }
  ::close(directory);
  fs::remove_all(outside);
}

}  // namespace
}  // namespace aspen::wasm
