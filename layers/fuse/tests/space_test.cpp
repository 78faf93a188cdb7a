#include "layers/fuse/space.hpp"

#include <gtest/gtest.h>

namespace layers::fuse {
namespace {

TEST(Space, EachCopyNeedsAnotherDisk) {
  EXPECT_EQ(usable_bytes({70}, 3), 70U);
  EXPECT_EQ(usable_bytes({900, 10, 50}, 3), 10U);
  EXPECT_EQ(usable_bytes({30, 30, 30, 30, 30}, 3), 50U);
  EXPECT_EQ(usable_bytes({900, 20, 20, 20}, 3), 30U);
}

}  // namespace
}  // namespace layers::fuse
