#include "core/group/kept_file.h"

#include <gtest/gtest.h>

#include <random>

#include "core/journal/memory_directory.h"

namespace aspen::node {
namespace {

TEST(KeptFile, HasTheOldOrTheNewContentAfterACrashAtAnyStep) {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    std::mt19937_64 random(seed);
    journal::MemoryDirectory directory;
    Bytes content;
    for (int round = 0; round < 6; ++round) {
      const Bytes next(700, static_cast<char>('a' + round));
      directory.before = [left = random() % 12](journal::Operation, const std::string&) mutable {
        return left-- == 0 ? journal::Fault::die : journal::Fault::none;
      };
      const bool written = write_kept_file(directory, "f", next).has_value();
      directory.before = nullptr;
      directory.crash([&](uint64_t below) { return random() % below; });
      const Result<Bytes> read = read_kept_file(directory, "f");
      ASSERT_TRUE(read && (*read == next || (!written && *read == content))) << "seed " << seed;
      content = *read;
    }
  }
}

TEST(KeptFile, DamageIsReported) {
  journal::MemoryDirectory directory;
  ASSERT_TRUE(write_kept_file(directory, "f", "content"));
  directory.flip("f", 34, 1);
  EXPECT_EQ(read_kept_file(directory, "f").error().code, Code::CORRUPT);
}

}  // namespace
}  // namespace aspen::node
