#include "core/net/train.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace aspen::net {
namespace {

class TrainTest : public testing::Test {
 protected:
  Bytes random_packet(size_t size) {
    Bytes packet(size, '\0');
    std::ranges::generate(packet, [this] { return static_cast<char>(random_()); });
    return packet;
  }
  std::vector<Bytes> cut(const Bytes& packet, size_t datagram_bytes = 1200) {
    std::vector<Bytes> parts;
    std::vector<uint8_t> room(datagram_bytes);
    for (TrainCutter cutter(packet, datagram_bytes, {1, 2, 3, 4}, ++number_); !cutter.done();)
      parts.emplace_back(as_bytes(room.data(), cutter.write_next(room.data())));
    return parts;
  }
  std::vector<Bytes> join(const std::vector<Bytes>& parts) {
    std::vector<Bytes> packets;
    for (const Bytes& part : parts) {
      if (const std::optional<Bytes> packet = joiner_.add(part, 0)) packets.push_back(*packet);
      EXPECT_LE(joiner_.held_bytes(), TrainJoiner::kBytesMax);
    }
    return packets;
  }

  std::mt19937 random_{1};
  uint16_t number_ = 65'500;
  TrainJoiner joiner_;
};

TEST_F(TrainTest, JoinsMixedTrainsInAnyOrder) {
  for (const size_t datagram_bytes : {1200, 1444, 8952}) {
    const size_t largest = train_packet_bytes(SIZE_MAX, datagram_bytes);
    std::vector<Bytes> packets;
    std::vector<Bytes> parts;
    for (const size_t size : {largest, largest - 1, datagram_bytes - kPartHeaderBytes + 1}) {
      packets.push_back(random_packet(size));
      std::ranges::copy(cut(packets.back(), datagram_bytes), std::back_inserter(parts));
    }
    std::ranges::shuffle(parts, random_);
    EXPECT_TRUE(std::ranges::is_permutation(join(parts), packets));
    EXPECT_EQ(joiner_.held_bytes(), 0U);
  }
}

TEST_F(TrainTest, ADamagedHeaderCostsOnlyItsTrain) {
  const Bytes packet = random_packet(3000);
  for (size_t at = 15; at < kPartHeaderBytes; ++at) {
    for (int value = 0; value < 256; ++value) {
      std::vector<Bytes> damaged = cut(Bytes(3000, 'd'));
      damaged[1][at] = static_cast<char>(value);
      std::vector<Bytes> parts = cut(packet);
      parts.insert(parts.begin() + 1, damaged.begin(), damaged.end());
      ASSERT_EQ(std::ranges::count(join(parts), packet), 1) << at << " " << value;
    }
  }
}

TEST_F(TrainTest, IncompleteTrainsAreBoundedAndExpire) {
  for (int i = 0; i < 100; ++i) join({cut(Bytes(60'000, 'x')).back()});
  for (int i = 0; i < 100; ++i) join({cut(Bytes(2000, 'x')).back()});
  EXPECT_EQ(joiner_.held_bytes(), TrainJoiner::kTrainsMax * 2000);
  joiner_.expire(TrainJoiner::kPatience + 1);
  EXPECT_EQ(joiner_.held_bytes(), 0U);
}

}  // namespace
}  // namespace aspen::net
