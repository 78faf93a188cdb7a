// What only a store on disk can do: come back, after a close or a crash, and refuse what it cannot open.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <random>
#include <set>
#include <thread>

#include "core/base/buggify.h"
#include "core/store/rocks_env.h"
#include "core/store/store.h"
#include "core/store/store_test_dir.h"

namespace aspen::store {
namespace {

namespace fs = std::filesystem;

constexpr int kFlushed = 300;  // what the child makes durable, of what it writes
constexpr int kWritten = 1000;
constexpr const char* kChildPath = "ASPEN_STORE_TEST_PATH";

template <typename T>
Code code_of(const Result<T>& result) {
  return result ? Code::OK : result.error().code;
}

RocksOptions options(const std::string& path) {
  return {.path = path, .memtable_bytes = 1u << 16, .cache_bytes = 2u << 20};
}

std::unique_ptr<Store> open(const std::string& path) {
  auto store = open_rocksdb(options(path));
  EXPECT_TRUE(store) << store.error().to_string();
  return store ? *std::move(store) : nullptr;
}

Code refusal(const std::string& path) {
  auto store = open_rocksdb(options(path));
  if (store) return Code::OK;
  EXPECT_NE(store.error().message.find(path), std::string::npos) << store.error().message;
  return store.error().code;
}

// Write i puts a key of its own and moves the counter "n": a prefix of the writes is told from anything else.
void write_numbered(Store& store, int from, int to, Sync sync = Sync::no) {
  for (int i = from; i < to; ++i) {
    Batch batch;
    batch.put("k" + std::to_string(i), Bytes(1000, 'v'));
    batch.put("n", std::to_string(i + 1));
    ASSERT_TRUE(store.write(std::move(batch), sync));
  }
}

// How many of the numbered writes are there; -1 when it is not a prefix.
int prefix_of_writes(const Store& store) {
  int n = std::stoi(store.get("n")->value_or("0"));
  for (int i = 0; i < kWritten; ++i) {
    if (store.get("k" + std::to_string(i))->has_value() != (i < n)) return -1;
  }
  return n;
}

// The newer row is in its file, and gone from memory, when the older one comes.
TEST(RocksStore, ARowThatWasReadBeforeAWriteIsNotKept) {
  TestDir dir;
  static std::unique_ptr<Store> store;
  store = open(dir.path("s"));
  static auto put = [](BytesView value) {
    Batch batch;
    batch.put("k", value);
    ASSERT_TRUE(store->write(std::move(batch), Sync::yes));
  };
  put("old");
  buggify_hook = [](const char*) {
    buggify_hook = nullptr;
    put("new");
    return false;
  };
  EXPECT_EQ(store->get("k").value(), "old");
  EXPECT_EQ(buggify_hook, nullptr);
  EXPECT_EQ(store->get("k").value(), "new");
  store.reset();
}

TEST(RocksStore, VerifyingFindsDamageThatTheCacheHides) {
  TestDir dir;
  const std::unique_ptr<Store> store = open(dir.path("s"));
  write_numbered(*store, 0, kFlushed);
  EXPECT_GT(store->stored_bytes(), 0u);
  ASSERT_TRUE(store->flush());
  EXPECT_GT(store->stored_bytes(), 0u);
  const auto verify = [&] {
    Result<uint64_t> next = store->verify(0);
    while (next && *next != 0) next = store->verify(*next);
    return next ? Code::OK : next.error().code;
  };
  EXPECT_EQ(verify(), Code::OK);
  for (const auto& file : std::filesystem::directory_iterator(dir.path("s"))) {
    if (file.path().extension() == ".sst") std::fstream(file.path()).seekp(5) << "rot";
  }
  EXPECT_EQ(verify(), Code::CORRUPT);
}

// Run by the tests below in a process of its own: fills a store and waits to be killed.
TEST(RocksChild, DISABLED_FillsAndWaits) {
  const char* path = std::getenv(kChildPath);
  ASSERT_NE(path, nullptr);
  std::unique_ptr<Store> store = open(path);
  ASSERT_NE(store, nullptr);
  write_numbered(*store, 0, kFlushed);
  ASSERT_TRUE(store->flush());
  write_numbered(*store, kFlushed, kWritten);
  std::ofstream(std::string(path) + ".ready").put('\n');
  std::this_thread::sleep_for(std::chrono::seconds(60));
}

class Child {
 public:
  explicit Child(const std::string& path) {
    pid_ = ::fork();
    if (pid_ == 0) {
      ::setenv(kChildPath, path.c_str(), 1);
      int null = ::open("/dev/null", O_WRONLY);
      ::dup2(null, STDOUT_FILENO);
      ::execl("/proc/self/exe", "store_test", "--gtest_filter=RocksChild.*",
              "--gtest_also_run_disabled_tests", nullptr);
      ::_exit(1);
    }
    for (int i = 0; i < 3000 && !fs::exists(path + ".ready"); ++i) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    EXPECT_TRUE(fs::exists(path + ".ready"));
  }
  ~Child() { kill(); }
  void kill() {
    if (pid_ <= 0) return;
    ::kill(pid_, SIGKILL);
    ::waitpid(pid_, nullptr, 0);
    pid_ = -1;
  }

 private:
  pid_t pid_;
};

class Rocks : public testing::Test {
 protected:
  std::string filled() {
    std::string path = dir_.path("filled");
    std::unique_ptr<Store> store = open(path);
    write_numbered(*store, 0, kWritten, Sync::no);
    return path;
  }
  std::vector<fs::path> files(const std::string& path, const std::string& part) {
    std::vector<fs::path> found;
    for (const auto& entry : fs::directory_iterator(path)) {
      if (entry.path().filename().string().find(part) != std::string::npos) found.push_back(entry.path());
    }
    EXPECT_FALSE(found.empty()) << part;
    return found;
  }
  static void flip_middle(const fs::path& file) {
    auto middle = static_cast<std::streamoff>(fs::file_size(file) / 2);
    std::fstream stream(file, std::ios::in | std::ios::out | std::ios::binary);
    stream.seekg(middle);
    char byte = static_cast<char>(stream.get() ^ 0x40);
    stream.seekp(middle);
    stream.put(byte);
  }
  // In the middle of a small file are no rows, but what is read when it is opened.
  void damage_rows(const std::string& path) {
    for (const fs::path& file : files(path, ".sst")) {
      if (fs::file_size(file) > 4096) flip_middle(file);
    }
  }

  TestDir dir_;
};

TEST_F(Rocks, Reopens) {
  std::string path = dir_.path("s");
  write_numbered(*open(path), 0, kWritten);
  EXPECT_EQ(prefix_of_writes(*open(path)), kWritten);
}

// Reads are told what is there, whatever those before have learnt about where there is nothing.
TEST_F(Rocks, RowsThatComeBackWhereManyWereErasedAreSeen) {
  auto store = open(dir_.path("db"));
  auto key = [](int i) { return fmt::format("{:05}", i); };
  auto first_from = [&](int i) {
    auto it = store->iterate();
    it->seek(key(i));
    return it->valid() ? Bytes(it->key()) : Bytes();
  };
  for (int round = 0; round < 3; ++round) {
    Batch puts, erases;
    for (int i = 0; i < 2000; ++i) puts.put(key(i), "v");
    for (int i = 0; i < 1999; ++i) erases.erase(key(i));
    ASSERT_TRUE(store->write(std::move(puts), Sync::no));
    if (round == 1) ASSERT_TRUE(store->flush());
    ASSERT_TRUE(store->write(std::move(erases), Sync::no));
    if (round > 0) ASSERT_TRUE(store->flush());
    EXPECT_EQ(first_from(0), key(1999));
    EXPECT_EQ(first_from(500), key(1999));
    Batch back;
    back.put(key(700), "v");
    ASSERT_TRUE(store->write(std::move(back), Sync::no));
    EXPECT_EQ(first_from(0), key(700));
    EXPECT_EQ(first_from(500), key(700));
    EXPECT_EQ(first_from(701), key(1999));
  }
}

TEST_F(Rocks, WhoStopsAmongErasedRowsAndAsksAgainSeesWhatThereIs) {
  constexpr size_t kPatience = 100;
  constexpr unsigned kKeys = 5000;
  auto store = open(dir_.path("db"));
  std::set<Bytes> live;
  std::mt19937 random(3);
  auto any_key = [&] { return fmt::format("{:04}", random() % kKeys); };
  int stops = 0;
  // The first key from `from` on, and the one after it.
  auto read = [&](const Bytes& from, bool back) {
    std::vector<Bytes> found;
    for (int tries = 0; tries < 1000; ++tries) {
      found.clear();
      auto it = store->scan({}, kPatience);
      back ? it->seek_for_prev(from) : it->seek(from);
      for (; it->valid() && found.size() < 2; back ? it->prev() : it->next()) found.emplace_back(it->key());
      EXPECT_TRUE(it->status());
      if (!it->stopped_at()) return found;
      ++stops;
    }
    ADD_FAILURE() << "no end from " << from;
    return found;
  };
  for (int round = 0; round < 60; ++round) {
    Batch batch;
    const Bytes start = any_key(), end = any_key();
    for (auto it = live.lower_bound(start); it != live.end() && *it < end; it = live.erase(it)) {
      batch.erase(*it);
    }
    for (int i = 0; i < (round % 8 == 0 ? 3000 : 3); ++i) {
      batch.put(*live.insert(any_key()).first, "v");
    }
    ASSERT_TRUE(store->write(std::move(batch), round % 5 == 0 ? Sync::yes : Sync::no));
    for (int i = 0; i < 5; ++i) {
      const Bytes from = any_key();
      std::vector<Bytes> ahead, behind;
      for (auto it = live.lower_bound(from); it != live.end() && ahead.size() < 2; ++it) ahead.push_back(*it);
      for (auto it = live.upper_bound(from); it != live.begin() && behind.size() < 2;) {
        behind.push_back(*--it);
      }
      ASSERT_EQ(read(from, false), ahead) << from;
      ASSERT_EQ(read(from, true), behind) << from;
    }
  }
  EXPECT_GT(stops, 10);
}

TEST_F(Rocks, WritesNoObsoleteRowsToItsFiles) {
  std::unique_ptr<Store> store = open(dir_.path("dropping"));
  write_numbered(*store, 0, 10);
  ASSERT_TRUE(store->flush());
  write_numbered(*store, 10, 20);
  store->drop([](BytesView key, BytesView) { return key.starts_with("k") && key.size() <= 3; });
  ASSERT_TRUE(store->flush());
  EXPECT_EQ(store->get("k15").value(), std::nullopt) << "not flushed";
  EXPECT_TRUE(store->get("k5").value().has_value()) << "in a file already";
  EXPECT_TRUE(store->get("n").value().has_value());
  // Further files, until they are merged. What was read may stay in memory, which iterators do not look at.
  auto in_a_file = [&store](BytesView key) {
    std::unique_ptr<Iterator> it = store->iterate();
    it->seek(key);
    return it->valid() && it->key() == key;
  };
  int next = 100;
  for (; next < 100'000 && in_a_file("k5"); next += 1000) {
    write_numbered(*store, next, next + 1000);
    ASSERT_TRUE(store->flush());
  }
  EXPECT_FALSE(in_a_file("k5"));
  for (int i = 100; i < next; ++i) ASSERT_TRUE(store->get("k" + std::to_string(i)).value().has_value());
}

TEST_F(Rocks, LeavesNoLogFilesBehind) {
  std::string path = filled();
  for (const auto& entry : fs::directory_iterator(path)) {
    EXPECT_NE(entry.path().filename().string().substr(0, 3), "LOG") << "RocksDB's information log";
  }
  EXPECT_EQ(fs::status(path).permissions() & fs::perms::others_all, fs::perms::none);
}

TEST_F(Rocks, StartsLeaveNoFilesBehind) {
  std::string path = filled();
  auto count = [&path] { return std::distance(fs::directory_iterator(path), fs::directory_iterator()); };
  for (int i = 0; i < 3; ++i) open(path);
  const auto before = count();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(prefix_of_writes(*open(path)), kWritten);
  EXPECT_LE(count(), before);  // some may have been merged
}

TEST_F(Rocks, ACopyOfALiveStoreIsWhatACrashLeaves) {
  std::string path = dir_.path("s");
  std::unique_ptr<Store> store = open_rocksdb({.path = path}).value();
  write_numbered(*store, 0, 10);
  ASSERT_TRUE(store->flush());
  write_numbered(*store, 10, 20, Sync::yes);
  write_numbered(*store, 20, 30);
  // Not of one moment: RocksDB removes files that it no longer needs a little later, and then one that was
  // listed is not there to be copied.
  std::error_code gone = std::make_error_code(std::errc::no_such_file_or_directory);
  while (gone == std::errc::no_such_file_or_directory) {
    fs::remove_all(path + ".copy");
    fs::copy(path, path + ".copy", gone);
  }
  ASSERT_FALSE(gone) << gone.message();
  EXPECT_EQ(prefix_of_writes(*open(path + ".copy")), 20);
}

TEST_F(Rocks, AKilledProcessLosesAtMostASuffix) {
  std::string path = dir_.path("s");
  Child child(path);
  EXPECT_EQ(refusal(path), Code::IN_USE);
  child.kill();
  EXPECT_GE(prefix_of_writes(*open(path)), kFlushed);
}

TEST_F(Rocks, RefusesASecondOpenInTheSameProcess) {
  std::string path = dir_.path("s");
  std::unique_ptr<Store> store = open(path);
  EXPECT_EQ(refusal(path), Code::IN_USE);
  store.reset();
  EXPECT_EQ(refusal(path), Code::OK);
}

TEST_F(Rocks, RefusesBadPaths) {
  EXPECT_EQ(code_of(open_rocksdb({.path = ""})), Code::INVALID_ARGUMENT);
  EXPECT_EQ(refusal(dir_.path("absent/s")), Code::IO);
  EXPECT_FALSE(fs::exists(dir_.path("absent")));
  std::ofstream(dir_.path("file")).put('x');
  EXPECT_EQ(refusal(dir_.path("file")), Code::IO);
  EXPECT_EQ(refusal(dir_.path("file/s")), Code::IO);
}

TEST_F(Rocks, RefusesDamage) {
  struct Case {
    const char* file;
    std::function<void(const fs::path&)> damage;
  };
  const std::vector<Case> cases = {
      {"MANIFEST", flip_middle},
      {"MANIFEST", [](const fs::path& file) { fs::remove(file); }},
      {".sst", [](const fs::path& file) { fs::remove(file); }},
      {".sst", [](const fs::path& file) { fs::resize_file(file, fs::file_size(file) / 2); }},
  };
  std::string path = filled();
  for (size_t i = 0; i < cases.size(); ++i) {
    std::string copy = dir_.path("copy" + std::to_string(i));
    fs::copy(path, copy);
    for (const fs::path& file : files(copy, cases[i].file)) cases[i].damage(file);
    EXPECT_EQ(refusal(copy), Code::CORRUPT) << cases[i].file << ", case " << i;
  }
  EXPECT_EQ(prefix_of_writes(*open(path)), kWritten);
}

TEST_F(Rocks, WritesADamagedCurrentFileAgain) {
  std::string path = filled();
  for (const char* content : {"nonsense", "", "MANIFEST-000999\n"}) {
    std::ofstream(path + "/CURRENT") << content;
    EXPECT_EQ(prefix_of_writes(*open(path)), kWritten);
  }
  fs::remove(path + "/CURRENT");
  EXPECT_EQ(prefix_of_writes(*open(path)), kWritten);
}

// It must not be taken for a new store, also when it holds nothing yet.
TEST_F(Rocks, RefusesAStoreWithoutItsCurrentFile) {
  std::string path = dir_.path("s");
  open(path);
  EXPECT_EQ(refusal(path), Code::OK);
  fs::remove(path + "/CURRENT");
  EXPECT_EQ(refusal(path), Code::CORRUPT);
}

// Tables are checked as they are read: not opening, but reading fails.
TEST_F(Rocks, ReportsADamagedBlockWhenItIsRead) {
  std::string path = filled();
  damage_rows(path);
  auto store = open_rocksdb(options(path));
  if (!store) {
    EXPECT_EQ(code_of(store), Code::CORRUPT);
    return;
  }
  std::unique_ptr<Iterator> it = (*store)->iterate();
  for (it->seek(""); it->valid(); it->next()) continue;
  ASSERT_FALSE(it->status());
  EXPECT_EQ(code_of(it->status()), Code::CORRUPT);
  int damaged = 0;
  for (int i = 0; i < kWritten; ++i) {
    auto value = (*store)->get("k" + std::to_string(i));
    if (value) continue;
    EXPECT_EQ(code_of(value), Code::CORRUPT);
    ++damaged;
  }
  EXPECT_GT(damaged, 0);
}

// What a crash left of a file that was being written counts for nothing, and is in nobody's way.
TEST_F(Rocks, WritesOverAnUnfinishedFile) {
  std::string path = dir_.path("s");
  write_numbered(*open(path), 0, 20);
  std::ofstream(path + "/unfinished") << "half a file";
  std::unique_ptr<Store> store = open(path);
  EXPECT_EQ(prefix_of_writes(*store), 20);
  write_numbered(*store, 20, 40);
  ASSERT_TRUE(store->flush());
  EXPECT_EQ(prefix_of_writes(*store), 40);
}

// RocksDB takes a finished file over by a second link to it, and removes the first one later: a crash between
// the two leaves a name for a file that is in use.
TEST_F(Rocks, WritesNotIntoAFileThatWasTakenOver) {
  std::string path = filled();
  fs::create_hard_link(files(path, ".sst").front(), path + "/unfinished");
  std::unique_ptr<Store> store = open(path);
  Batch batch;
  batch.put("another", "row");
  ASSERT_TRUE(store->write(std::move(batch), Sync::yes));
  store.reset();
  EXPECT_EQ(prefix_of_writes(*open(path)), kWritten);
}

// There is nothing to write into a file then, and RocksDB takes none that is empty.
TEST_F(Rocks, FlushesWhenAllThatWasWrittenIsErased) {
  std::unique_ptr<Store> store = open(dir_.path("s"));
  for (const char* start : {"", "z"}) {
    Batch batch;
    batch.put("z", "v");
    batch.erase_range(start, "");
    ASSERT_TRUE(store->write(std::move(batch), Sync::no));
    auto flushed = store->flush();
    ASSERT_TRUE(flushed) << flushed.error().to_string();
  }
  write_numbered(*store, 0, 10, Sync::yes);
  EXPECT_EQ(prefix_of_writes(*store), 10);
}

// RocksDB then merges no files any more. Waiting for that would never end.
TEST_F(Rocks, TakesWritesWhenItsFilesCannotBeMerged) {
  std::string path = filled();
  damage_rows(path);
  std::unique_ptr<Store> store = open(path);
  for (int i = 0; i < 60; ++i) {
    Batch batch;
    for (int key = 0; key < 20; ++key) batch.put("k" + std::to_string(key), Bytes(5000, 'w'));
    ASSERT_TRUE(store->write(std::move(batch), Sync::yes));
  }
  EXPECT_EQ(store->get("k7").value(), Bytes(5000, 'w'));
}

// Each file that is not merged yet is one more to look into.
TEST_F(Rocks, WaitsForMergesWhenThereAreManyFiles) {
  std::string path = dir_.path("s");
  std::unique_ptr<Store> store = open(path);
  auto write = [&store](BytesView key) {
    Batch batch;
    for (BytesView each : {BytesView("a"), key, BytesView("z")}) batch.put(each, "v");
    ASSERT_TRUE(store->write(std::move(batch), Sync::yes));
  };
  write("slow");
  // Asked for each row that is merged.
  auto merged = std::make_shared<std::atomic<bool>>(false);
  store->drop([merged](BytesView key, BytesView) {
    if (key == "slow" && !merged->exchange(true)) std::this_thread::sleep_for(std::chrono::seconds(2));
    return false;
  });
  size_t most = 0;
  for (int i = 0; i < 60; ++i) {
    write("m");
    most = std::max(most, files(path, ".sst").size());
  }
  EXPECT_LT(most, 2 * 40u);  // each has a companion
}

TEST_F(Rocks, TheResidentViewReadsSmallBlocksFromThePageCache) {
  const std::string path = dir_.path("s");
  Batch batch;
  batch.put("a", Bytes(5000, 'a'));
  batch.put("large", Bytes(NoDiskWait::kReadBytesMax, 'v'));
  ASSERT_TRUE(open(path)->write(std::move(batch), Sync::yes));
  std::unique_ptr<Store> store = open(path);
  EXPECT_EQ(code_of(store->resident()->find("large")), Code::UNAVAILABLE);
  EXPECT_EQ(store->get("large").value(), Bytes(NoDiskWait::kReadBytesMax, 'v'));
  EXPECT_EQ(store->resident()->get("absent").value(), std::nullopt);

  for (const auto& file : files(path, ".sst")) {
    const int descriptor = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
    Bytes content(std::filesystem::file_size(file), '\0');
    const iovec all{content.data(), content.size()};
    const bool resident = ::read(descriptor, content.data(), content.size()) > 0 &&
                          ::preadv2(descriptor, &all, 1, 0, RWF_NOWAIT) > 0;
    ::close(descriptor);
    if (!resident) GTEST_SKIP() << "this file system has no RWF_NOWAIT";
  }
  EXPECT_EQ(code_of(store->cached()->find("a")), Code::UNAVAILABLE);
  EXPECT_EQ(store->resident()->get("a").value(), Bytes(5000, 'a'));
}

TEST_F(Rocks, AKeyThatWasMissingIsFoundOnceItIsInAFile) {
  const std::unique_ptr<Store> store = open(dir_.path("s"));
  EXPECT_EQ(store->get("k").value(), std::nullopt);
  Batch batch;
  batch.put("k", "v");
  ASSERT_TRUE(store->write(std::move(batch), Sync::yes));
  EXPECT_EQ(store->get("k").value(), "v");
}

TEST_F(Rocks, TheCachedViewFailsInsteadOfReadingTheDisk) {
  const std::string path = dir_.path("s");
  write_numbered(*open(path), 0, kWritten);
  std::unique_ptr<Store> store = open(path);
  const Reader& cached = *store->cached();
  EXPECT_EQ(code_of(cached.find("k500")), Code::UNAVAILABLE);
  ASSERT_TRUE(store->prefetch({"k500"}));
  EXPECT_EQ(cached.get("k500").value(), Bytes(1000, 'v'));

  // Rows from k2 to before k3.
  auto count = [](const Reader& rows) -> Result<int> {
    int found = 0;
    auto it = rows.iterate();
    for (it->seek("k2"); it->valid() && it->key() < "k3"; it->next()) ++found;
    ASPEN_CHECK(it->status());
    return found;
  };
  EXPECT_EQ(code_of(count(cached)), Code::UNAVAILABLE);
  store->iterate()->seek("k2");
  EXPECT_EQ(code_of(count(cached)), Code::UNAVAILABLE) << "only the first block is cached";
  // A background merge may replace the files, and with them the cached blocks.
  Result<int> found = fail(Code::UNAVAILABLE, "not read yet");
  for (int attempt = 0; attempt < 10 && !found; ++attempt) {
    EXPECT_EQ(count(*store).value(), 111);
    found = count(cached);
  }
  EXPECT_EQ(found.value_or(0), 111);
}

TEST_F(Rocks, PrefetchedRowsGiveWayToLaterWrites) {
  std::unique_ptr<Store> store = open(dir_.path("s"));
  const Bytes large(100'000, 'v');  // the row cache does not take it
  Batch first, second;
  for (BytesView key : {"changed", "erased", "same"}) first.put(key, large);
  ASSERT_TRUE(store->write(std::move(first), Sync::yes));
  auto rows = store->prefetch({"same", "new", "erased", "changed", "same"});
  EXPECT_EQ(rows->get("changed").value(), large);
  EXPECT_EQ(rows->get("new").value(), std::nullopt);
  second.put("changed", large + "2");
  second.put("new", large + "3");
  second.erase("erased");
  ASSERT_TRUE(store->write(std::move(second), Sync::no));
  for (const char* where : {"in memory", "in the files"}) {
    EXPECT_TRUE(rows->get("changed").value() == large + "2") << where;
    EXPECT_TRUE(rows->get("new").value() == large + "3") << where;
    EXPECT_TRUE(rows->get("erased").value() == std::nullopt) << where;
    EXPECT_TRUE(rows->get("same").value() == large) << where;
    ASSERT_TRUE(store->flush());
  }
}

}  // namespace
}  // namespace aspen::store
