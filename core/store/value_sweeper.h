// Frees the values to which no row refers any more, by mark and sweep on a thread of its own.
//
// A sweep reads all of RocksDB's rows, but no values. A new row may refer only to a new file, or to the value
// of a current row that is not obsolete. So what a sweep finds dead stays dead. Obsolete rows are erased
// before their values go.
//
// Sweeps read at most four bytes for each one that is written, or else take a thousandth of the time. On a
// disk with little room they take up to half of it.
//
// A sweep also measures how much of the tables is dead. RocksDB merges only when it gets new files, so a
// quiet store would keep that.
//
// Thread safety: any thread.
#pragma once

#include <chrono>
#include <condition_variable>
#include <thread>

#include "core/store/store.h"
#include "core/store/value_files.h"

namespace aspen::store {

class ValueSweeper {
 public:
  // The rows as they are stored, with their references.
  class Rows {
   public:
    virtual std::unique_ptr<Iterator> iterate_stored() const = 0;
    virtual Store::Obsolete obsolete() const = 0;
    // Durably erases those that are unchanged.
    virtual Result<> erase_stored(const std::vector<RowPtr>& rows) = 0;
    virtual uint64_t table_bytes() const = 0;
    virtual bool has_little_room() const = 0;
    virtual void merge_all() = 0;

   protected:
    ~Rows() = default;
  };

  ValueSweeper(ValueFiles& files, Rows& rows) : files_(files), rows_(rows) {}
  ~ValueSweeper();
  ValueSweeper(const ValueSweeper&) = delete;
  ValueSweeper& operator=(const ValueSweeper&) = delete;

  // The store's files have grown by so much. Starts the thread once there is something to sweep.
  void added(uint64_t bytes);

 private:
  using Clock = std::chrono::steady_clock;
  struct Marks {
    std::vector<ValuePlace> live;
    uint64_t pins = 0;  // readers that may see more
  };

  void run();
  bool is_due() const;
  bool is_overdue() const;
  bool has_large_tables() const;
  Result<> mark();

  ValueFiles& files_;
  Rows& rows_;
  std::atomic<uint64_t> added_bytes_ = 0;    // since the last sweep began
  std::atomic<bool> tables_changed_ = true;  // since they were last found worth merging, or not
  std::atomic<bool> closing_ = false;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::thread thread_;

  // The thread's own.
  std::map<uint64_t, Marks> unswept_;  // by file
  Clock::time_point ended_;
  Clock::duration took_{};
};

}  // namespace aspen::store
