// Scans with bounds, over files and layers that are full of marks of erased rows.
#include <gtest/gtest.h>

#include <random>
#include <set>

#include "core/store/rocks_files.h"
#include "core/store/store_test_dir.h"

namespace aspen::store {
namespace {

class Scans : public testing::Test {
 protected:
  static Bytes key(size_t number) { return fmt::format("{:06}", number); }
  void write(size_t from, size_t to, bool erases, Sync sync) {
    Batch batch;
    for (size_t i = from; i < to; ++i) {
      erases ? batch.erase(key(i)) : batch.put(key(i), "v");
      erases ? (void)live.erase(key(i)) : (void)live.insert(key(i));
    }
    ASSERT_TRUE(store->write(std::move(batch), sync));
  }
  std::vector<Bytes> read(const KeyRange& range, bool back, size_t most = SIZE_MAX) const {
    const std::unique_ptr<Iterator> rows = store->iterate_range(range.start, range.end);
    back ? rows->seek_for_prev(range.end) : rows->seek(range.start);
    if (back && rows->valid() && rows->key() >= range.end) rows->prev();
    std::vector<Bytes> found;
    for (; rows->valid() && range.contains(rows->key()) && found.size() < most;
         back ? rows->prev() : rows->next())
      found.emplace_back(rows->key());
    EXPECT_TRUE(rows->status() && !rows->stopped_at());
    return found;
  }
  // In the files.
  size_t marks_passed(const KeyRange& range, bool back) const {
    const auto count = RocksFiles::count_passed(std::make_shared<size_t>());
    const size_t before = count();
    read(range, back);
    return count() - before;
  }

  TestDir dir;
  std::unique_ptr<Store> store = open_rocksdb({.path = dir.path("db")}).value();
  std::set<Bytes> live;
};

TEST_F(Scans, SeeExactlyTheRowsOfTheirRange) {
  std::mt19937 random(1);
  const auto any = [&] { return (random() % 16 * 400) + (random() % 3); };
  for (int round = 0; round < 150; ++round) {
    const size_t from = any();
    const bool erases = random() % 2 == 0;
    write(from, from + (random() % 3 == 0 ? 1 : random() % (erases ? 4000 : 1500)), erases,
          random() % 5 == 0 ? Sync::yes : Sync::no);
    for (int i = 0; i < 20; ++i) {
      const KeyRange range{key(any()), key(any())};
      const bool back = i % 2 == 1;
      std::vector<Bytes> expected(live.lower_bound(range.start),
                                  live.lower_bound(std::max(range.start, range.end)));
      if (back) std::ranges::reverse(expected);
      const size_t most = i < 4 ? SIZE_MAX : 3;
      expected.resize(std::min(expected.size(), most));
      ASSERT_EQ(read(range, back, most), expected) << round << ": " << range.start << " to " << range.end;
    }
  }
}

TEST_F(Scans, PassNoMarksOutsideTheirRangeAndThoseInsideOnce) {
  write(0, 30'000, false, Sync::yes);
  write(0, 30'000, true, Sync::yes);
  for (const bool back : {false, true}) EXPECT_LT(marks_passed({key(15'000), key(15'010)}, back), 50U);
  const KeyRange all{key(0), key(30'000)};
  EXPECT_GT(marks_passed(all, false), 25'000U);
  // A row that comes and goes divides what is known to be empty.
  for (const size_t number : {5, 29'990, 15'000, 20}) {
    for (const bool erases : {false, true}) write(number, number + 1, erases, Sync::no);
    EXPECT_LT(marks_passed(all, number > 100), 1000U) << number;
  }
}

TEST_F(Scans, RowsThatCameAndWentLeaveNoMarksInTheFiles) {
  write(0, 10'000, false, Sync::no);
  write(0, 10'000, true, Sync::yes);
  EXPECT_LT(marks_passed({key(0), key(10'000)}, false), 10U);
}

}  // namespace
}  // namespace aspen::store
