// Large values in files of their own. The rows follow the key-value state: "r/K" is a record, and "h/K/N" its
// value before write N.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <thread>

#include "core/store/store.h"
#include "core/store/store_test_dir.h"

namespace aspen::store {
namespace {

class ValueFilesTest : public testing::Test {
 protected:
  using Rows = std::map<Bytes, Bytes>;
  static constexpr size_t kValueBytes = 50'000;

  void SetUp() override { reopen(); }
  void reopen(bool separate = true) {
    store_.reset();
    store_ = open_rocksdb({.path = path_, .memtable_bytes = 1U << 20U, .cache_bytes = 1U << 20U}).value();
    store_->drop([this](BytesView key, BytesView value) { return is_obsolete(key, value); });
    if (!separate) return;
    store_->separate_values([](BytesView key) {
      return key[0] == 'h' ? std::optional("r" + Bytes(key.substr(1, 2))) : std::nullopt;
    });
  }
  bool is_obsolete(BytesView key, BytesView value) const {
    return key[0] == 'h' && std::stoi(Bytes(value.substr(0, 6))) <= compacted_;
  }
  // A size of 0 erases the record.
  void write(char key, size_t size = kValueBytes) {
    const Bytes number = fmt::format("{:06}", ++writes_);
    const Bytes record = fmt::format("r/{}", key);
    Batch batch;
    const auto put = [&](const Bytes& name, const Bytes& value) { batch.put(name, model_[name] = value); };
    if (const auto before = model_.extract(record))
      put(fmt::format("h/{}/{}", key, number), number + before.mapped());
    size > 0 ? put(record, number + Bytes(size, static_cast<char>(writes_))) : batch.erase(record);
    ASSERT_TRUE(store_->write(std::move(batch), Sync::no));
  }
  void write_all(size_t size = kValueBytes) {
    for (char key = 'a'; key < 'k'; ++key) write(key, size);
    ASSERT_TRUE(store_->flush());
  }
  void expect_rows(const Reader& reader, Rows expected) const {
    std::erase_if(expected, [this](const auto& row) { return is_obsolete(row.first, row.second); });
    Rows found;
    const std::unique_ptr<Iterator> row = reader.iterate();
    for (row->seek({}); row->valid(); row->next()) {
      if (!is_obsolete(row->key(), row->value())) found.emplace(row->key(), row->value());
    }
    ASSERT_TRUE(row->status()) << row->status().error().message;
    EXPECT_TRUE(found == expected);
    for (const auto& [key, value] : expected) EXPECT_TRUE(reader.get(key).value() == value) << key;
  }
  // In values.
  size_t used_by(const char* extension) const {
    size_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(path_)) {
      struct stat facts{};
      if (file.path().extension() == extension && stat(file.path().c_str(), &facts) == 0)
        bytes += facts.st_blocks * S_BLKSIZE;
    }
    return bytes / kValueBytes;
  }
  bool shrinks_to(size_t values) const {
    for (int tries = 0; tries < 6000 && used_by(".values") > values; ++tries)
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    return used_by(".values") <= values;
  }
  Code verify() const {
    Result<uint64_t> next = store_->verify(0);
    while (next && *next != 0) next = store_->verify(*next);
    return next ? Code::OK : next.error().code;
  }

  TestDir dir_;
  std::string path_ = dir_.path("s");
  int writes_ = 0;
  std::atomic<int> compacted_ = 0;
  Rows model_;
  std::unique_ptr<Store> store_;
};

TEST_F(ValueFilesTest, AValueIsWrittenOnceHoweverLongItsHistoryIsKept) {
  for (int round = 0; round < 10; ++round) write_all();
  EXPECT_NEAR(used_by(".values"), 100, 1);
  EXPECT_LE(used_by(".sst"), 3U);
  EXPECT_GE(store_->stored_bytes(), 99 * kValueBytes);
  expect_rows(*store_, model_);
}

TEST_F(ValueFilesTest, ThereAreNoneUntilTheyAreAllowed) {
  reopen(false);
  write_all();
  EXPECT_FALSE(std::filesystem::exists(path_ + "/VALUES"));
  reopen();
  write_all();
  reopen(false);
  expect_rows(*store_, model_);
}

TEST_F(ValueFilesTest, DeadValuesAreFreedAroundLiveOnesButNotUnderAReader) {
  write('z');
  write_all();
  const Rows then = model_;
  std::unique_ptr<Reader> snapshot = store_->snapshot();
  write_all();
  compacted_ = 1000;
  write_all();
  EXPECT_TRUE(shrinks_to(21));
  expect_rows(*snapshot, then);
  snapshot.reset();
  EXPECT_TRUE(shrinks_to(11));
  store_.reset();
  const auto checked = check_rocksdb(path_);
  ASSERT_TRUE(checked) << checked.error().message;
  expect_rows(**checked, model_);
}

TEST_F(ValueFilesTest, AStartFreesWhatACrashLeft) {
  write_all();
  store_.reset();
  std::ofstream(path_ + "/000002.values") << Bytes(10 * kValueBytes, 'x');
  reopen();
  write_all();
  EXPECT_TRUE(shrinks_to(20));
  expect_rows(*store_, model_);
}

TEST_F(ValueFilesTest, DamageIsReportedAndNeverReturned) {
  write_all();
  EXPECT_EQ(verify(), Code::OK);
  const std::string file = path_ + "/000001.values";
  const std::function<void()> harms[] = {[&] { std::fstream(file).seekp(5) << "rot"; },
                                         [&] { std::filesystem::resize_file(file, 1); },
                                         [&] { std::filesystem::remove(file); }};
  for (const auto& harm : harms) {
    store_.reset();
    harm();
    EXPECT_EQ(check_rocksdb(path_).value()->get("r/a").error().code, Code::CORRUPT);
    reopen();
    EXPECT_EQ(store_->get("r/a").error().code, Code::CORRUPT);
    EXPECT_TRUE(store_->find_outline("r/a").value()->value().starts_with("000001"));
    EXPECT_EQ(verify(), Code::CORRUPT);
  }
  write('z');
  for (const char* name : {"/VALUES", "/VALUES.copy", "/VALUES"}) {
    store_.reset();
    std::filesystem::remove(path_ + name);
    reopen();
    EXPECT_TRUE(store_->get("r/z").value() == model_.at("r/z"));
  }
  store_.reset();
  for (const char* name : {"/VALUES", "/VALUES.copy"}) std::filesystem::remove(path_ + name);
  EXPECT_EQ(open_rocksdb({.path = path_}).error().code, Code::CORRUPT);
}

TEST_F(ValueFilesTest, RandomWorkMatchesTheModel) {
  std::mt19937 random(1);
  for (int round = 0; round < 60 && !HasFailure(); ++round) {
    const Rows then = model_;
    std::unique_ptr<Reader> snapshot = store_->snapshot();
    constexpr size_t kSizes[] = {0, 100, 16'375, 16'378, kValueBytes, kValueBytes, 200'000};
    for (size_t left = random() % 30; left > 0; --left)
      write(static_cast<char>('a' + (random() % 10)), kSizes[random() % 7]);
    if (random() % 2 == 0) ASSERT_TRUE(store_->flush());
    if (random() % 3 == 0) compacted_ = writes_ - 20;
    expect_rows(*snapshot, then);
    snapshot.reset();
    if (random() % 10 == 0) reopen();
    expect_rows(*store_->prefetch({"r/a", "r/b", "r/c"}), model_);
    std::erase_if(model_, [this](const auto& row) { return is_obsolete(row.first, row.second); });
  }
}

}  // namespace
}  // namespace aspen::store
