// The pages of a list are of one revision while the store changes.
#include "core/node/test_cluster.h"

namespace aspen::node {
namespace {

class ListPages : public ClusterTest {
 protected:
  void begin(kv::CompactionPolicy::Options history = {}) {
    NodeOptions embedded = options(Mode::embedded, "one");
    embedded.history = history;
    node_ = open(embedded);
    ASSERT_TRUE(node_.run({.kind = kv::Command::Kind::index_create, .name = "i", .extractor = "value"}));
    ASSERT_TRUE(node_.scan({.index = "i"}));
    for (const char* key : {"a", "b", "c", "d"}) ASSERT_TRUE(node_.put(key, key));
    ASSERT_EQ(next_keys(), "aa");
  }
  // One of the range and one of the scan.
  std::string next_keys() {
    range_ = wait_for<kv::RangeReply>([&](auto done) {
               node_.node->range({.start = range_.continuation, .limit = 1}, {}, kCallTimeout,
                                 std::move(done), range_.revision);
             }).value();
    scan_ = wait_for<kv::IndexScanReply>([&](auto done) {
              node_.node->scan({.index = "i", .start = scan_.continuation, .limit = 1}, kCallTimeout,
                               std::move(done), scan_.revision);
            }).value();
    return range_.entries.at(0).key + scan_.entries.at(0).key;
  }

  TestNode node_;
  kv::RangeReply range_;
  kv::IndexScanReply scan_;
};

TEST_F(ListPages, AreOfOneRevision) {
  begin();
  const auto first = std::pair(range_.revision, scan_.revision);
  ASSERT_TRUE(node_.erase("b") && node_.put("a2", "a2") && node_.put("c", "0"));
  for (const char* keys : {"bb", "cc", "dd"}) ASSERT_EQ(next_keys(), keys);
  EXPECT_EQ(std::pair(range_.revision, scan_.revision), first);
}

TEST_F(ListPages, OutlastTheHistory) {
  begin({.keep_revisions = 20, .revisions_min = 2});
  ASSERT_EQ(next_keys(), "bb");
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(node_.erase("c"));
  while (node_.range({.revision = range_.revision - 2})) std::this_thread::yield();
  std::this_thread::sleep_for(std::chrono::milliseconds(1200));  // for a compaction that goes too far
  EXPECT_EQ(next_keys(), "cc");
}

TEST_F(ListPages, ResumeAtTheNewestRevisionAfterAForcedCompaction) {
  begin();
  const uint64_t erased = node_.erase("b").value().revision;
  ASSERT_TRUE(node_.run({.kind = kv::Command::Kind::compact, .revision = erased}));
  EXPECT_EQ(next_keys(), "cc");
  EXPECT_GT(std::min(range_.revision, scan_.revision), erased);
}

TEST_F(ListPages, AWatchFromThereGetsMarksInAQuietStore) {
  begin();
  const kv::WatchRequest request{.first_revision = range_.revision + 1,
                                 .progress_every = limits::kWatchProgressMin};
  const auto watch = wait_for<OpenWatches::Opened>(
      [&](auto done) { node_.node->open_watch(request, 1000, kCallTimeout, std::move(done)); });
  for (int i = 0; i < 5; ++i) {
    std::promise<bool> marked;
    std::future<bool> mark = marked.get_future();
    node_.node->next(watch.value().id, [marked = std::move(marked)](Result<WatchBatch> batch) mutable {
      marked.set_value(batch && batch->items.empty());
    });
    ASSERT_EQ(mark.wait_for(std::chrono::seconds(10)), std::future_status::ready);
    EXPECT_TRUE(mark.get());
  }
}

}  // namespace
}  // namespace aspen::node
