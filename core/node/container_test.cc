#include "core/node/container.h"

#include <cmath>
#include <filesystem>
#include <fstream>

#include "core/node/test_cluster.h"

namespace aspen::node {
namespace {

class ContainerTest : public ClusterTest {
 protected:
  ContainerLimits limits_with(const std::map<std::string, std::string>& files) {
    for (const auto& [name, text] : files) {
      const std::filesystem::path file = root_.path(name);
      std::filesystem::create_directories(file.parent_path());
      std::ofstream(file) << text << '\n';
    }
    return read_container_limits(root_.path("own"), root_.path("fs"));
  }
};

TEST_F(ContainerTest, TheLowestLimitAboveTheProcessCounts) {
  EXPECT_TRUE(std::isinf(limits_with({}).memory_bytes));
  const ContainerLimits limits = limits_with({{"own", "0::/pod/app"},
                                              {"fs/pod/memory.max", "1024"},
                                              {"fs/pod/cpu.max", "max 100000"},
                                              {"fs/pod/app/memory.max", "max"},
                                              {"fs/pod/app/cpu.max", "150000 100000"}});
  EXPECT_EQ(limits.memory_bytes, 1024);
  EXPECT_EQ(limits.cpus, 1.5);
}

TEST_F(ContainerTest, AGroupOfVersion1MayBeMountedAsTheRoot) {
  const ContainerLimits limits = limits_with({{"own", "4:memory:/docker/1\n3:cpu,cpuacct:/docker/1"},
                                              {"fs/memory/memory.limit_in_bytes", "2048"},
                                              {"fs/cpu,cpuacct/cpu.cfs_quota_us", "-1"},
                                              {"fs/cpu,cpuacct/cpu.cfs_period_us", "100000"}});
  EXPECT_EQ(limits.memory_bytes, 2048);
  EXPECT_TRUE(std::isinf(limits.cpus));
}

}  // namespace
}  // namespace aspen::node
