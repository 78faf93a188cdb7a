// A store on a disk that it fills.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/mount.h>

#include <filesystem>
#include <thread>

#include "core/store/reserve.h"
#include "core/store/store.h"
#include "core/store/store_test_dir.h"

namespace aspen::store {
namespace {

using namespace std::chrono_literals;

constexpr size_t kRowBytes = 256u << 10;
constexpr size_t kRowsOfFile = 12;

class SmallDisk : public testing::Test {
 protected:
  void SetUp() override {
    std::filesystem::create_directory(disk_);
    if (::mount("tmpfs", disk_.c_str(), "tmpfs", 0, "") != 0) GTEST_SKIP() << "mounting is for root";
    open();
  }
  void TearDown() override {
    store_.reset();
    ::umount2(disk_.c_str(), MNT_DETACH);
  }

  void open(const char* size = "size=300m") {
    store_.reset();
    ASSERT_EQ(::mount("tmpfs", disk_.c_str(), "tmpfs", MS_REMOUNT, size), 0);
    store_ = open_rocksdb({.path = disk_ + "/store"}).value();
  }

  static Bytes key(size_t row) { return fmt::format("k{:05}", row); }

  Result<> add_file() {
    Batch batch;
    for (size_t i = 0; i < kRowsOfFile; ++i) batch.put(key(rows_++), Bytes(kRowBytes, 'v'));
    return store_->write(std::move(batch), Sync::yes);
  }

  // With 70% of the disk, all in the last level: a store that starts with little room merges everything.
  void fill() {
    while (rows_ * kRowBytes < 210u << 20) {
      ASSERT_TRUE(room_comes(kRowsOfFile * kRowBytes));
      ASSERT_TRUE(add_file());
    }
    open();
    auto changed = [this] { return std::filesystem::last_write_time(disk_ + "/store"); };
    for (std::filesystem::file_time_type seen; seen != changed(); std::this_thread::sleep_for(300ms))
      seen = changed();
  }

  // One small file that reaches from the first key to the last.
  void erase_every_fourth() {
    Batch batch;
    for (size_t row = 0; row < rows_; row += 4) batch.erase(key(row));
    ASSERT_TRUE(store_->write(std::move(batch), Sync::yes));
  }

  bool room_comes(size_t bytes) {
    for (int i = 0; i < 3000; ++i) {
      if (store_->check_room_for_data(bytes)) return true;
      std::this_thread::sleep_for(10ms);
    }
    return false;
  }

  TestDir dir_;
  const std::string disk_ = dir_.path("disk");
  std::unique_ptr<Store> store_;
  size_t rows_ = 0;
};

TEST_F(SmallDisk, WhatIsErasedAllOverGivesItsRoomBack) {
  ASSERT_NO_FATAL_FAILURE(fill());
  constexpr size_t kRoom = 36u << 20;  // from an eighth of the disk on, no new pass of merges begins
  ASSERT_FALSE(store_->check_room_for_data(kRoom));
  erase_every_fourth();
  EXPECT_TRUE(room_comes(kRoom));
  for (size_t row = 0; row < rows_; ++row) EXPECT_EQ(store_->get(key(row))->has_value(), row % 4 != 0) << row;
}

TEST_F(SmallDisk, WhatWasErasedBeforeTheStartGivesItsRoomBack) {
  ASSERT_NO_FATAL_FAILURE(fill());
  open("size=500m");
  erase_every_fourth();
  open();
  EXPECT_TRUE(room_comes(50u << 20));
}

// As a snapshot is of which only a part has found room.
TEST_F(SmallDisk, ARangeIsErasedBehindRowsThatFindNoRoom) {
  ASSERT_NO_FATAL_FAILURE(fill());
  Batch too_much;
  too_much.put("a", "first");
  too_much.put("b", "first");
  for (int i = 0; i < 200; ++i) too_much.put(key(rows_++), Bytes(kRowBytes, 'v'));
  ASSERT_FALSE(store_->write(std::move(too_much), Sync::yes));
  Batch erasing;
  erasing.erase_range("k", "l");
  erasing.put("b", "second");
  erasing.put(key(1), "again");
  ASSERT_TRUE(store_->write(std::move(erasing), Sync::no));
  ASSERT_TRUE(room_comes(200u << 20));
  EXPECT_TRUE(store_->flush());
  open();
  EXPECT_EQ(store_->get("a").value(), "first");
  EXPECT_EQ(store_->get("b").value(), "second");
  EXPECT_EQ(store_->get(key(1)).value(), "again");
  for (size_t row : {size_t{0}, rows_ - 1}) EXPECT_FALSE(store_->get(key(row))->has_value());
}

TEST_F(SmallDisk, ALargeStoreTakesDataWithItsReserveFree) {
  ASSERT_NO_FATAL_FAILURE(fill());
  const std::filesystem::space_info space = std::filesystem::space(disk_);
  const uint64_t size = space.capacity - space.available + reserve_bytes(space.capacity);
  open(fmt::format("size={}", size).c_str());
  EXPECT_TRUE(store_->check_room_for_data(kLayersUnwritten * layer_share(size)));
}

TEST_F(SmallDisk, AFullDiskGetsRoomBackFromValueFiles) {
  open("size=150m");
  store_->separate_values([](BytesView) { return std::optional<Bytes>(); });
  while (store_->check_room_for_data(0)) ASSERT_TRUE(add_file());
  EXPECT_GT(rows_ * kRowBytes, 90u << 20);
  erase_every_fourth();
  EXPECT_TRUE(room_comes(15u << 20));
  EXPECT_TRUE(store_->get(key(1)).value() == Bytes(kRowBytes, 'v'));
}

TEST_F(SmallDisk, ANewFileCountsAtOnce) {
  size_t room = 0;
  while (store_->check_room_for_data(room + kRowBytes)) room += kRowBytes;
  std::this_thread::sleep_for(50ms);  // its thread has had a first look, and takes the next in a second
  ASSERT_TRUE(add_file());
  EXPECT_FALSE(store_->check_room_for_data(room));
}

}  // namespace
}  // namespace aspen::store
