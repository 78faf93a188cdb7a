#include "core/store/scratch.h"

#include <gtest/gtest.h>

#include <random>

namespace aspen::store {

TEST(ScratchStore, BehavesLikeACopyAndLeavesItsBaseAlone) {
  std::mt19937 random(1);  // NOLINT: the same run each time
  const auto key = [&] { return Bytes(1, static_cast<char>('a' + random() % 20)); };
  for (int round = 0; round < 200; ++round) {
    const std::unique_ptr<Store> base = open_memory();
    const std::unique_ptr<Store> copy = open_memory();
    Batch first;
    for (int i = 0; i < 10; ++i) first.put(key(), "base");
    first.put("m", "base");
    ASSERT_TRUE(base->write(first, Sync::no) && copy->write(first, Sync::no));
    const std::unique_ptr<Store> scratch = open_scratch(base->snapshot());
    Batch changes;
    for (int i = 0; i < round % 20; ++i) {
      const Bytes start = key();
      const auto kind = random() % 7;
      if (kind < 4) changes.put(start, std::to_string(i));
      if (kind == 4 || kind == 5) changes.erase(start);
      if (kind == 6) changes.erase_range(start, Bytes(1, static_cast<char>(start[0] + 3)));
    }
    ASSERT_TRUE(scratch->write(changes, Sync::no) && copy->write(changes, Sync::no));
    ASSERT_EQ(*base->get("m"), "base");
    const std::unique_ptr<Iterator> both[] = {scratch->iterate(), copy->iterate()};
    for (int step = 0; step < 100; ++step) {
      const Bytes sought = key();
      ASSERT_EQ(*scratch->get(sought), *copy->get(sought));
      const auto move = random() % (step > 0 && both[1]->valid() ? 12 : 3);
      for (const auto& one : both) {
        if (move == 0) one->seek(sought);
        if (move == 1) one->seek_for_prev(sought);
        if (move == 2) one->seek_to_last();
        if (move > 2) move % 2 == 0 ? one->next() : one->prev();
      }
      ASSERT_EQ(both[0]->valid(), both[1]->valid());
      if (!both[1]->valid()) continue;
      ASSERT_EQ(both[0]->key(), both[1]->key());
      ASSERT_EQ(both[0]->value(), both[1]->value());
    }
  }
}

}  // namespace aspen::store
