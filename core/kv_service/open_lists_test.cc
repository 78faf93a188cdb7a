#include "core/kv_service/open_lists.h"

#include <gtest/gtest.h>

namespace aspen::node {
namespace {

TEST(OpenLists, EachReaderHoldsItsRevisionUntilItReadsOnOrExpires) {
  OpenLists lists;
  for (const uint64_t revision : {7u, 5u, 5u}) lists.put({revision, "a"}, nullptr, 0);
  lists.take({5, "a"});
  lists.take({5, "another list"});
  EXPECT_EQ(lists.oldest(0), 5u);
  lists.take({5, "a"});
  EXPECT_EQ(lists.oldest(OpenLists::kPauseMax - 1), 7u);
  EXPECT_EQ(lists.oldest(OpenLists::kPauseMax), std::nullopt);
}

TEST(OpenLists, TheLeastRecentlyReadGoesFirst) {
  OpenLists lists;
  for (uint64_t i = 0; i <= OpenLists::kListsMax; ++i) lists.put({i + 1}, nullptr, 0);
  EXPECT_EQ(lists.oldest(0), 2u);
}

}  // namespace
}  // namespace aspen::node
