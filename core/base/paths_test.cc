#include "core/base/paths.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

namespace aspen {
namespace {

class Paths : public testing::Test {
 protected:
  Paths() { std::filesystem::create_directories(root + "/real"); }
  ~Paths() override { std::filesystem::remove_all(root); }

  const std::string root = without_links(testing::TempDir() + "aspen-paths-" + std::to_string(::getpid()));
};

TEST_F(Paths, OnlyRelativeOnesChange) {
  for (const char* same : {"", "/data", "s3://bucket/x"}) EXPECT_EQ(resolve_path(same, "/app"), same);
  EXPECT_EQ(resolve_path("../data", "/app"), "/app/../data");
  EXPECT_EQ(resolve_path("a/b://c", "/"), "/a/b://c");
  EXPECT_EQ(resolve_path("data"), std::filesystem::current_path() / "data");
}

TEST_F(Paths, LinksAreFollowedAlsoToANewFolder) {
  std::filesystem::create_directory_symlink("real", root + "/current");
  EXPECT_EQ(without_links(root + "/current"), root + "/real");
  EXPECT_EQ(without_links(root + "/current/data/"), root + "/real/data");
  EXPECT_EQ(without_links(root + "/missing/data"), root + "/missing/data");
  EXPECT_EQ(without_links(""), "");
}

TEST_F(Paths, AWorkingDirectoryBehindAClosedFolderStaysUsable) {
  const auto stays_usable = [this] {
    constexpr uid_t kNobody = 65534;
    std::filesystem::current_path(root + "/real");
    std::filesystem::permissions(".", std::filesystem::perms::all);
    std::filesystem::permissions(root, std::filesystem::perms::none);
    if (::getuid() == 0 && ::setuid(kNobody) != 0) return false;
    const std::string data = without_links(resolve_path("data"));
    std::filesystem::current_path("/");
    return std::filesystem::create_directory(data);
  };
  GTEST_FLAG_SET(death_test_style, "fast");
  EXPECT_EXIT(::_exit(stays_usable() ? 0 : 1), testing::ExitedWithCode(0), "");
  std::filesystem::permissions(root, std::filesystem::perms::owner_all);
  EXPECT_TRUE(std::filesystem::exists(root + "/real/data"));
}

}  // namespace
}  // namespace aspen
