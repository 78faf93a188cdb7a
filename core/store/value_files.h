// Large values, written once beside RocksDB's files, so that merges copy only references to them.
//
//   VALUES     format version, the store's mark, CRC-32C
//   N.values   the values that one layer added, one after the other
//
//   reference = the value's first bytes | file 8 | offset 8 | size 4 | CRC-32C 4 | mark 16
//
// The mark is random and never leaves the store, so no other value ends with it. A file is synced before any
// reference to it is stored. The space of dead values becomes holes (value_sweeper.h). Holes free nothing on
// btrfs, so a file that is mostly dead is also rewritten. Its values keep their offsets, so no reference
// changes.
//
// Invariant: the value of every reference that a reader can see is in its file.
// Thread safety: any thread; one Writer at a time.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen::store {

inline constexpr size_t kSeparateValueBytesMin = 16U << 10U;

struct ValuePlace {
  uint64_t file = 0;
  uint64_t offset = 0;
  uint32_t size = 0;
  uint32_t crc = 0;
};

struct ValueReference {
  BytesView head;
  ValuePlace rest;
};

class ValueFiles {
  class Descriptor;
  struct View {
    uint64_t number = 0;
    uint64_t files_below = UINT64_MAX;
  };

 public:
  // Writes nothing. Errors: CORRUPT, UNSUPPORTED, IO.
  static Result<std::unique_ptr<ValueFiles>> open(const std::string& directory);

  // Nothing for a value that is stored whole.
  std::optional<ValueReference> parse(BytesView stored) const;
  Bytes encode(const ValueReference& reference) const;
  // Requires: a Pin. Errors: CORRUPT, IO; without `may_wait`, UNAVAILABLE if it is not in the page cache.
  Result<> read(const ValueReference& reference, bool may_wait, Bytes& value) const;

  // Keeps the values of one state of RocksDB. Make it before that state is taken, and call taken()
  // afterwards.
  class Pin {
   public:
    explicit Pin(const ValueFiles& files);
    ~Pin();
    Pin(const Pin&) = delete;
    Pin& operator=(const Pin&) = delete;
    void taken() const;

   private:
    const ValueFiles& files_;
    std::list<View>::iterator view_;
  };

  // Whether Writers may be used: the file system can make holes. Errors: IO, OVERLOADED on a full disk.
  Result<bool> prepare();

  struct Written {
    uint64_t file = 0;
    uint64_t bytes = 0;  // 0: there is no file
  };

  // Makes one file, if it gets a value. Errors: those of prepare().
  class Writer {
   public:
    explicit Writer(ValueFiles& files) : files_(files) {}
    // Removes the file, unless it was kept.
    ~Writer();
    Writer(const Writer&) = delete;
    Writer& operator=(const Writer&) = delete;

    Result<ValuePlace> append(BytesView bytes);
    Result<> sync();
    Written keep();

   private:
    ValueFiles& files_;
    std::shared_ptr<Descriptor> file_;
    uint64_t number_ = 0;
    uint64_t size_ = 0;
    uint64_t written_back_ = 0;
  };

  bool ever_used() const { return has_mark_file_; }
  // One of the mark's two files was missing or damaged. prepare() writes both.
  bool lacks_mark_file() const { return lacks_mark_file_; }
  // Of values that were not freed.
  uint64_t bytes() const { return bytes_; }
  // From now on, the file is among those that may be freed.
  void list(const Written& written);
  std::vector<uint64_t> list() const;
  uint64_t pins_made() const;
  // Frees all of the file but `live`. False while one of the first `pins` may still read it. Unless it is
  // `urgent`, a file is left alone until more of it has died.
  bool free(uint64_t file, std::vector<ValuePlace> live, uint64_t pins, bool urgent = false);

 private:
  struct Use {
    uint64_t bytes = 0;    // that were not freed
    uint64_t written = 0;  // that a file system may hold in spite of holes
  };

  explicit ValueFiles(std::string directory) : directory_(std::move(directory)) {}
  Result<> read_mark(const char* name);
  std::string path_of(uint64_t file) const;
  // `live` is in order.
  Result<> make_holes(uint64_t file, const std::vector<ValuePlace>& live) const;
  Result<> rewrite(uint64_t file, const std::vector<ValuePlace>& live) const;
  Result<std::shared_ptr<Descriptor>> open_file(uint64_t file, bool may_wait) const;

  const std::string directory_;
  Bytes mark_;
  std::atomic<bool> has_mark_file_ = false;
  std::optional<bool> makes_holes_;
  bool lacks_mark_file_ = false;
  std::atomic<uint64_t> bytes_ = 0;
  std::atomic<uint64_t> next_file_ = 1;

  mutable std::mutex mutex_;      // of the rest; never held during I/O
  std::map<uint64_t, Use> uses_;  // by file
  mutable std::map<uint64_t, std::shared_ptr<Descriptor>> open_;
  mutable std::list<View> views_;
  mutable uint64_t pins_made_ = 0;
};

}  // namespace aspen::store
