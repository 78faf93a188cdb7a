#include "layers/fuse/row_cache.hpp"

#include <gtest/gtest.h>

namespace layers::fuse {
namespace {

void insert_range(RowCache& cache, const std::string& start, const std::string& end, size_t bytes = 0) {
  RowCache::Range range{start, end};
  range.add({.key = start, .value = std::string(bytes, 'x')});
  cache.insert(std::make_shared<const RowCache::Range>(std::move(range)));
}

TEST(RowCache, AKeyDropsTheRangesThatIncludeIt) {
  RowCache cache;
  insert_range(cache, "i/", "i0");
  insert_range(cache, "i/1", "i/1/");
  insert_range(cache, "i/1", "i/2");
  insert_range(cache, "i/2", "i/3");
  cache.drop("i/1/0");
  EXPECT_FALSE(cache.find("i/", "i0"));
  EXPECT_TRUE(cache.find("i/1", "i/1/"));
  EXPECT_FALSE(cache.find("i/1", "i/2"));
  EXPECT_TRUE(cache.find("i/2", "i/3"));
}

TEST(RowCache, KeepsItsLimits) {
  RowCache cache;
  insert_range(cache, "large", "z", RowCache::kRangeBytesMax);
  EXPECT_TRUE(cache.empty());
  for (int number = 0; number < 64; ++number) {
    insert_range(cache, std::to_string(number), "z", RowCache::kBytesMax / 64);
    EXPECT_TRUE(cache.find("0", "z"));
  }
  EXPECT_FALSE(cache.find("1", "z"));
  EXPECT_TRUE(cache.find("2", "z"));
}

}  // namespace
}  // namespace layers::fuse
