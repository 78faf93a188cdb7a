#include "core/modules/blob/erasure.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <bit>
#include <fstream>

#include "core/modules/blob/entry.h"

namespace aspen::blob {
namespace {

// As cross_lang_tests/reedsolomon makes it.
Bytes coding_input(size_t size) {
  Bytes bytes(size, 0);
  uint32_t state = 1;
  for (char& byte : bytes) byte = static_cast<char>((state = state * 1664525 + 1013904223) >> 24);
  return bytes;
}

void expect_every_choice_restores(ErasureCode code, size_t size) {
  const Bytes chunk = coding_input(size);
  std::vector<Bytes> all;
  for (uint32_t i = 0; i < code.shards(); ++i) all.push_back(code.piece(chunk, i));
  for (uint32_t chosen = 0; chosen < 1u << code.shards(); ++chosen) {
    if (std::popcount(chosen) != static_cast<int>(code.data)) continue;
    std::map<uint32_t, Bytes> pieces;
    for (uint32_t i = 0; i < code.shards(); ++i) {
      if ((chosen >> i & 1) != 0) pieces[i] = all[i];
    }
    ASSERT_TRUE(code.join(pieces, size) == chunk) << code.text() << ", " << size << " bytes, " << chosen;
  }
}

TEST(Erasure, EveryChoiceOfKShardsRestoresTheExactBytes) {
  for (uint32_t parity = 1; parity <= module::kParityMax; ++parity) {
    for (ErasureCode code{2, parity}; code.valid(); ++code.data) {
      const size_t stripe = size_t{70} * code.data;  // long enough for ISA-L's vector code
      expect_every_choice_restores(code, stripe + 1);
      if (code.shards() > 10) continue;
      for (const size_t size : {size_t{1}, size_t{code.data} + 1, stripe - 1, stripe})
        expect_every_choice_restores(code, size);
    }
  }
  expect_every_choice_restores({4, 2}, kChunkBytes);
}

TEST(Erasure, ParityIsThatOfAnIndependentLibrary) {
  std::ifstream lines(ASPEN_SOURCE_DIR "/cross_lang_tests/reedsolomon/parity.txt");
  size_t compared = 0, size = 0;
  uint32_t number = 0;
  for (std::string code, expected; lines >> code >> size >> number >> expected; ++compared) {
    const Bytes piece = ErasureCode::parse(code)->piece(coding_input(size), number);
    const std::span bytes(byte_data(piece), piece.size());
    EXPECT_EQ(fmt::format("{:02x}", fmt::join(bytes, "")), expected) << code << " " << size << " " << number;
  }
  EXPECT_EQ(compared, 72u);
}

TEST(Erasure, RefusesWhatIsNoCodeAndPiecesThatDoNotFit) {
  for (const char* text :
       {"", "4", "4+", "+2", "1+1", "4+0", "4+7", "11+6", "4+2+1", "-4+2", "260+2", "4 + 2"})
    EXPECT_EQ(ErasureCode::parse(text).error().code, Code::INVALID_ARGUMENT) << text;
  const ErasureCode code{2, 1};
  EXPECT_EQ(code.join({{0, "ab"}}, 4).error().code, Code::CORRUPT);
  EXPECT_EQ(code.join({{0, "ab"}, {1, "c"}}, 4).error().code, Code::CORRUPT);
  EXPECT_EQ(code.join({{0, "ab"}, {3, "cd"}}, 4).error().code, Code::CORRUPT);
}

TEST(Erasure, APieceMatchesOnlyItsOwnPlace) {
  const Layout blob{std::string(kDigestSize, 'a'), 8, 4};
  const Shard shard{{2, 1}, 1};
  EXPECT_EQ(Shard::of_file(shard.file(blob.digest)), shard);
  for (const char* suffix : {"", ".2+1", ".2+1.3", ".2+1.01", ".2+1.1.part"})
    EXPECT_FALSE(Shard::of_file(blob.digest + suffix)) << suffix;
  const Bytes piece = "cd" + shard.layout(blob).seal(0, "cd");
  EXPECT_TRUE(shard.layout(blob).matches(0, piece));
  EXPECT_FALSE(shard.layout(blob).matches(1, piece));
  EXPECT_FALSE(shard.layout({std::string(kDigestSize, 'b'), 8, 4}).matches(0, piece));
  for (const Shard& other : {Shard{{2, 1}, 2}, Shard{{2, 2}, 1}})
    EXPECT_FALSE(other.layout(blob).matches(0, piece));
}

}  // namespace
}  // namespace aspen::blob
