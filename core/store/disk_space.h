// Keeps room on the disk for merging RocksDB's files: the new ones are written before the old ones go, and a
// store that cannot merge any more can give nothing back.
//
// How much that is depends on what there is: all new files are merged at once, with a level of a bounded
// size; any other one with those of the next level that have the same keys, which are few. New data is taken
// while there is room for that, and for what is written before everybody has heard that there is no more
// (spare). What is written then becomes a file only where that can be merged, too (fits).
//
// When there is little more than that, and much of it may go, a thread merges everything into the last level,
// piece by piece from the first key to the last. That leaves out what was erased or is obsolete, at once and
// not within days, and a piece needs no more room than any merge.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace rocksdb {
class DB;
}  // namespace rocksdb

namespace aspen::store {

class ValueFiles;

class DiskSpace {
 public:
  // What a merge below the first level may take, in files. RocksDB has to cut its files for that.
  static constexpr uint64_t kFilesTogether = 12;

  // The store writes `layer_bytes` at a time, and RocksDB merges into files of `file_bytes`. It was opened
  // with disable_auto_compactions, and begins to merge with the first look. Throws std::system_error when no
  // thread can be started. Nothing is merged while `is_damaged`.
  DiskSpace(rocksdb::DB& db, std::string path, size_t layer_bytes, size_t file_bytes,
            const ValueFiles& values, const std::atomic<bool>& is_damaged);
  ~DiskSpace();

  // For so many bytes of new data there is room; 0 or less: for none.
  int64_t spare() const { return spare_; }
  // With less to spare than this, what can go should. More than 0.
  int64_t plenty() const { return plenty_; }
  // Whether a new file may have so many bytes.
  bool fits(uint64_t bytes) const;
  struct NewFile {
    uint64_t bytes = 0;
    uint64_t erased = 0;  // rows that it says are no more
  };
  // spare() knows of it when this returns.
  void added(const NewFile& file);
  // Merges everything into the last level, although there is room.
  void merge_all() { pass_is_wanted_ = true; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Use {
    uint64_t all = 0;    // bytes of files
    uint64_t fresh = 0;  // of them, the new ones and the level that they are merged into
  };
  Use use() const;
  // What the largest merge writes.
  uint64_t merge_bytes(const Use& use) const;
  void run();
  // Requires: mutex_. Returns whether the largest merge has room.
  bool measure();
  void look();
  bool is_little() const { return spare_ < plenty_; }
  void merges_itself(bool does);
  bool pass_is_due();
  void begin_pass();
  // False: there is no room for that now.
  bool merge_piece();

  rocksdb::DB& db_;
  const std::string path_;
  const uint64_t layer_bytes_;
  const uint64_t file_bytes_;
  const ValueFiles& values_;
  const std::atomic<bool>& is_damaged_;
  std::atomic<bool> pass_is_wanted_{false};
  std::atomic<int64_t> spare_{0};
  std::atomic<int64_t> plenty_{1};
  std::atomic<bool> closing_{false};

  std::mutex mutex_;  // of these, and of measuring
  std::condition_variable changed_;
  NewFile added_;  // together, since a pass began
  bool short_ = false;

  // The thread's own.
  struct Pass {
    Clock::time_point began;
    uint64_t all_bytes;             // then
    std::vector<std::string> ends;  // of the pieces that are left, the first one last; empty: of everything
    std::string from = {};
  };
  std::optional<Pass> pass_;
  Clock::time_point next_pass_ = {};
  Clock::time_point next_pass_anyway_ = {};  // if there is anything new
  Clock::duration pause_ = {};  // until that one: longer each time that hardly anything came back
  bool passed_ = false;         // the last one came to its end; not known of one before the start
  bool merges_ = false;         // RocksDB, by itself
  std::thread thread_;          // the last one: it uses the others
};

}  // namespace aspen::store
