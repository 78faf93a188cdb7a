#include "core/modules/monitor/network_checks.h"

#include <gmock/gmock.h>

namespace aspen::monitor {
namespace {

using testing::HasSubstr;

module::Diagnosis of_socket(uint64_t bytes, uint64_t drops) {
  return diagnose_network({{"net_socket_receive_buffer_bytes", "", "", bytes},
                           {"net_socket_send_buffer_bytes", "", "", bytes},
                           {"net_socket_receive_drops_total", "", "", drops}})
      .at(0);
}

TEST(NetworkChecks, SmallBuffersAreNamedAndWarnOnceTheyDrop) {
  constexpr uint64_t kStock = 425'984;
  EXPECT_TRUE(diagnose_network({}).empty());
  EXPECT_THAT(of_socket(kStock, 0).summary, HasSubstr("raise net.core.rmem_max and net.core.wmem_max"));
  EXPECT_TRUE(of_socket(kStock, 0).problems.empty());
  EXPECT_THAT(of_socket(kStock, 700).problems.at(0).detail, HasSubstr("dropped 700 packets"));
  EXPECT_EQ(of_socket(8U << 20U, 700).summary, "the smallest has 8192 KiB; 700 packets were dropped");
  EXPECT_TRUE(of_socket(8U << 20U, 700).problems.empty());
}

}  // namespace
}  // namespace aspen::monitor
