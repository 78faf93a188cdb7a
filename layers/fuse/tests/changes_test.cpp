#include "layers/fuse/changes.hpp"

#include <gtest/gtest.h>

#include <random>

#include "layers/fuse/key_name.hpp"

namespace layers::fuse {
namespace {

std::string applied(const Changes& changes, std::string stored) {
  stored.resize(changes.size(stored.size()));
  changes.overlay(0, stored);
  return stored;
}

TEST(Changes, MatchAStringUnderRandomEdits) {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  for (int round = 0; round < 500; ++round) {
    const std::string stored(random() % 60, 's');
    std::string model = stored;
    Changes changes;
    for (char letter = 'A'; letter < 'M'; ++letter) {
      const size_t at = random() % 80;
      const std::string data(1 + random() % 20, letter);
      if (const auto kind = random() % 6; kind == 0) {
        changes.truncate(at), model.resize(at);
      } else if (kind == 1) {
        changes.append(stored.size(), data), model += data;
      } else if (kind == 2) {
        changes.extend(at), model.resize(std::max(model.size(), at));
      } else {
        changes.write(at, data);
        model.resize(std::max(model.size(), at + data.size()));
        model.replace(at, data.size(), data);
      }
      ASSERT_EQ(applied(changes, stored), model);
    }
  }
}

TEST(Changes, OnlyOlderWritesYield) {
  constexpr int64_t kStepNs = 1'000'000;
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  for (int round = 0; round < 500; ++round) {
    const std::string stored(100, 's');
    std::string model = stored;
    Changes changes;
    for (char letter = 'A'; letter < 'Z'; ++letter) {
      const size_t at = random() % 80, count = 1 + random() % 20;
      if (random() % 3 == 0) {
        const int time = letter - static_cast<int>(random() % 8);
        changes.drop_older(at, at + count, time * kStepNs);
        std::ranges::replace_if(std::span(model).subspan(at, count), [&](char c) { return c < time; }, 's');
      } else {
        changes.write(at, std::string(count, letter), letter * kStepNs);
        model.replace(at, count, count, letter);
      }
      ASSERT_EQ(applied(changes, stored), model);
      ASSERT_EQ(changes.data_bytes(), model.size() - std::ranges::count(model, 's'));
    }
  }
}

TEST(Changes, AppendsFollowTheEnd) {
  Changes changes;
  changes.append(1, "x");
  changes.append(1, "y");
  changes.rebase(3);
  EXPECT_EQ(applied(changes, "abc"), "abcxy");
  changes.drop_appended(1);
  changes.rebase(5);
  EXPECT_EQ(applied(changes, "abcxd"), "abcxdy");
}

TEST(KeyName, EveryPartHasOneValidName) {
  for (const std::string& bytes :
       std::vector<std::string>{{"a\0b", 3}, "", ".", "..", "%", "%25", "%00", "a%"}) {
    for (const bool beside_directory : {false, true}) {
      const std::string name = name_of({bytes, beside_directory});
      EXPECT_TRUE(!name.empty() && name != "." && name != ".." && name.find('\0') == std::string::npos);
      const KeyPart part = part_of(name).value_or(KeyPart{"refused"});
      EXPECT_EQ(part.bytes, bytes);
      EXPECT_EQ(part.beside_directory, beside_directory);
    }
  }
  for (const char* name : {"%a", "%%2", "%%%"}) EXPECT_FALSE(part_of(name)) << name;
}

}  // namespace
}  // namespace layers::fuse
