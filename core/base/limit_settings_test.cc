#include "core/base/limit_settings.h"

#include <gtest/gtest.h>

namespace aspen {
namespace {

TEST(LimitSettings, AreReplacedTogetherOrNotAtAll) {
  ASSERT_TRUE(set_limits(" operations = 5000 ,history_free_mib=0,\r\n"));
  for (const char* bad : {"operation=5000", "operations", "operations=5k", "operations=-1", "operations=1",
                          "operations=70,logs=1,000", "operations=99999999999999999999"})
    EXPECT_FALSE(set_limits(bad)) << bad;
  EXPECT_EQ(limit_setting(LimitSetting::operations, 7), 5000U);
  EXPECT_EQ(limit_setting(LimitSetting::history_free_mib, 7), 0U);
  ASSERT_TRUE(set_limits(""));
  EXPECT_EQ(limit_setting(LimitSetting::operations, 7), 7U);
}

}  // namespace
}  // namespace aspen
