#include "core/store/gaps.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace aspen::store {
namespace {

TEST(Gaps, AreJoinedAndFilled) {
  Gaps gaps;
  gaps.add({"b", "d"});
  gaps.add({"f", "h"});
  EXPECT_EQ(gaps.find("a"), nullptr);
  EXPECT_EQ(gaps.find("b")->end, "d");
  EXPECT_EQ(gaps.find("d"), nullptr);
  gaps.add({"d", "f"});
  EXPECT_EQ(gaps.size(), 1u);
  EXPECT_EQ(gaps.find("c")->end, "h");
  gaps.put("x");
  EXPECT_EQ(gaps.size(), 1u);
  gaps.put("e");
  EXPECT_EQ(gaps.find("e"), nullptr);
  EXPECT_EQ(gaps.find("d")->end, "e");
  EXPECT_EQ(gaps.find("f")->end, "h");
  for (const char* key : {"b", "d", "g"}) gaps.put(key);
  gaps.put(Bytes("e\0", 2));
  EXPECT_EQ(gaps.size(), 4u);
}

// Who was told to ask again relies on it.
TEST(Gaps, RememberTheNewestOneWhereverItIs) {
  for (const char* place : {"a", "z"}) {
    Gaps gaps;
    for (size_t i = 0; i < Gaps::kMax; ++i) gaps.add({fmt::format("m{:04}a", i), fmt::format("m{:04}b", i)});
    gaps.add({place, Bytes(place) + "z"});
    EXPECT_EQ(gaps.size(), Gaps::kMax);
    EXPECT_NE(gaps.find(place), nullptr);
  }
}

TEST(Gaps, BehindAKeyIsOneThatBeginsRightAfterIt) {
  Gaps gaps;
  gaps.add({Bytes("b\0", 2), "d"});
  EXPECT_EQ(gaps.behind("b")->end, "d");
  EXPECT_EQ(gaps.behind("a"), nullptr) << "there may be rows between the two";
}

TEST(Gaps, AreOnlySoMany) {
  Gaps gaps;
  for (char a = 'a'; a <= 'z'; ++a) {
    for (char b = 'a'; b < 'z'; ++b) gaps.add({Bytes{a, b, 'x'}, Bytes{a, b, 'y'}});
  }
  EXPECT_EQ(gaps.size(), Gaps::kMax);
  EXPECT_NE(gaps.find("zyx"), nullptr);
}

// Rows of which many are erased, as a store has them.
class GappyRows {
 public:
  std::unique_ptr<Iterator> iterate() {
    auto passed = std::make_shared<size_t>(0);
    auto rows = iterate_over(layer_, open_memory()->iterate(), passed.get());
    auto count = [this, passed, before = size_t{0}]() mutable {
      passed_ += *passed - std::exchange(before, *passed);
      return *passed;
    };
    return std::make_unique<GapIterator>(std::move(rows), count, SIZE_MAX, gaps_,
                                         [this](KeyRange gap, size_t) {
                                           auto more = std::make_shared<Gaps>(*gaps_);
                                           more->add(std::move(gap));
                                           gaps_ = std::move(more);
                                         });
  }
  static Bytes key(int number) { return fmt::format("{:05}", number); }
  void put(int number) {
    Batch batch;
    batch.put(key(number), "v");
    layer_.apply(batch);
    live_.insert(key(number));
    auto left = std::make_shared<Gaps>(*gaps_);
    left->put(key(number));
    gaps_ = std::move(left);
  }
  void erase(int number) {
    Batch batch;
    batch.erase(key(number));
    layer_.apply(batch);
    live_.erase(key(number));
  }
  const std::set<Bytes>& live() const { return live_; }
  size_t take_passed() { return std::exchange(passed_, 0); }

 private:
  Layer layer_;
  std::set<Bytes> live_;
  std::shared_ptr<const Gaps> gaps_ = std::make_shared<const Gaps>();
  size_t passed_ = 0;
};

TEST(GapIterator, PassesOverWhatIsErasedOnce) {
  GappyRows rows;
  for (int i = 0; i < 2000; ++i) i == 0 || i == 1500 ? rows.put(i) : rows.erase(i);
  auto moves = [&](auto move) {
    auto it = rows.iterate();
    move(*it);
    EXPECT_TRUE(it->valid());
    return rows.take_passed();
  };
  auto seek = [](Iterator& it) { it.seek(GappyRows::key(100)); };
  auto back = [](Iterator& it) { it.seek_for_prev(GappyRows::key(1400)); };
  auto next = [](Iterator& it) {
    it.seek(GappyRows::key(0));
    it.next();
  };
  EXPECT_EQ(moves(seek), 1400u);
  EXPECT_EQ(moves(seek), 0u);
  EXPECT_EQ(moves(next), 1499u);
  EXPECT_EQ(moves(next), 0u);
  EXPECT_LE(moves(back), 1u);
}

TEST(GapIterator, TellsWhatIsThereWhateverItHasLearnt) {
  GappyRows rows;
  std::mt19937 random(7);
  auto any = [&random](int below) { return static_cast<int>(random() % static_cast<unsigned>(below)); };
  for (int round = 0; round < 300; ++round) {
    const int from = any(3000);
    for (int i = from; i < from + any(600); ++i) rows.erase(i);
    for (int i = 0; i < 3; ++i) rows.put(any(3000));
    auto it = rows.iterate();
    const Bytes start = GappyRows::key(any(3000));
    it->seek(start);
    auto expected = rows.live().lower_bound(start);
    for (int i = 0; i < 5 && expected != rows.live().end(); ++i, ++expected, it->next()) {
      ASSERT_TRUE(it->valid());
      ASSERT_EQ(it->key(), *expected);
    }
    it->seek_for_prev(start);
    auto before = rows.live().upper_bound(start);
    ASSERT_EQ(it->valid(), before != rows.live().begin());
    if (it->valid()) {
      ASSERT_EQ(it->key(), *std::prev(before));
    }
  }
}

}  // namespace
}  // namespace aspen::store
