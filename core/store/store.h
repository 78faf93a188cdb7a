// An ordered byte map on disk or in memory: atomic batches, ordered reads both ways, snapshots.
//
// The engine keeps its applied state in Stores. RocksDB is the durable one; the memory one serves tests and
// the lab.
//
//   ASPEN_TRY(auto store, open_rocksdb({.path = dir + "/state"}));
//   Batch batch;
//   batch.put("k", "v");
//   ASPEN_CHECK(store->write(std::move(batch), Sync::no));
//
// Durability: there is no log. What a flush() or a Sync::yes write covered survives a crash, and maybe more,
// always as a prefix of the writes: the store's owner brings it forward from its own log.
//
// Rows that count for nothing any more need no erasing, which costs as much as a write: whoever knows them
// says so (drop), and the store leaves them out when it rewrites its files.
//
// An *outline* stands for a large value that was not read. It begins with the value's first kValueHeadBytes.
// A row that is written as a few bytes and then the outline of a current row gets those bytes and that value.
//
// Thread safety: every function may be called from any thread; a Batch, an Iterator belong to one.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/error.h"
#include "core/store/row.h"

namespace aspen::store {

inline constexpr size_t kPrefetchBytesMax = 32u << 20;
inline constexpr size_t kValueHeadBytes = 64;

enum class Sync : uint8_t { no, yes };

struct KeyRange {
  Bytes start;
  Bytes end;  // empty: no upper end
  bool contains(BytesView key) const { return key >= start && (end.empty() || key < end); }
};

// Changes that become visible together or not at all, applied in order.
class Batch {
 public:
  struct Change {
    enum class Kind : uint8_t { put, erase, erase_range } kind;
    RowPtr row;  // of an erase_range its start, and as the value its end
    BytesView key() const { return row->key(); }
    BytesView value() const { return row->value(); }
  };

  void put(BytesView key, BytesView value) { add(Row::make(key, value)); }
  void erase(BytesView key) { add(Row::make_erased(key)); }
  // The same, as the row says.
  void add(RowPtr row) {
    const Change::Kind kind = row->erased() ? Change::Kind::erase : Change::Kind::put;
    add(kind, std::move(row));
  }
  // Every key in [start, end); an empty `end` means no upper end.
  void erase_range(BytesView start, BytesView end) { add(Change::Kind::erase_range, Row::make(start, end)); }

  bool empty() const { return changes_.empty(); }
  size_t size_bytes() const { return size_bytes_; }
  void clear() { *this = Batch(); }
  const std::vector<Change>& changes() const { return changes_; }

 private:
  void add(Change::Kind kind, RowPtr row) {
    size_bytes_ += row->size_bytes();
    changes_.push_back({kind, std::move(row)});
  }

  std::vector<Change> changes_;
  size_t size_bytes_ = 0;
};

// A cursor over one consistent state. Starts unpositioned; valid() is false past either end. After a disk
// fault it becomes invalid and status() tells why: check it when a scan ends.
class Iterator {
 public:
  virtual ~Iterator() = default;
  virtual void seek(BytesView key) = 0;           // first key >= `key`
  virtual void seek_for_prev(BytesView key) = 0;  // last key <= `key`
  virtual void seek_to_last() = 0;
  virtual bool valid() const = 0;
  virtual void next() = 0;
  virtual void prev() = 0;
  virtual BytesView key() const = 0;  // borrowed until the cursor moves
  virtual BytesView value() const = 0;
  virtual Result<> status() const = 0;
  // Not at an end, but tired (Reader::scan): there are no rows on the way to this key. To go on,
  // seek it.
  virtual std::optional<Bytes> stopped_at() const { return std::nullopt; }
  // From the next move on, value() may be an outline.
  virtual void skip_values() {}
  // Whether load() has to read more than value().
  virtual bool is_outline() const { return false; }
  // The whole value. An error concerns only this row.
  virtual Result<BytesView> load() { return value(); }
};

// Reads of one state. Outlives later writes; holds disk space while it lives. Must not outlive its store.
class Reader {
 public:
  virtual ~Reader() = default;
  // Null when there is none; never one that says so.
  virtual Result<RowPtr> find(BytesView key) const = 0;
  // The same, but the value may be an outline.
  virtual Result<RowPtr> find_outline(BytesView key) const { return find(key); }
  // The row with its whole value. Requires: an outline's row is still current.
  virtual Result<RowPtr> fill(RowPtr row) const { return row; }
  // A copy of the row's value.
  Result<std::optional<Bytes>> get(BytesView key) const;
  virtual std::unique_ptr<Iterator> iterate() const = 0;
  // One that does no work outside the range, where it may miss rows. It may stop, invalid, when it has passed
  // over so many marks of erased rows.
  virtual std::unique_ptr<Iterator> scan(const KeyRange& /*range*/, size_t /*marks_max*/) const {
    return iterate();
  }
  std::unique_ptr<Iterator> iterate_range(Bytes start, Bytes end) const;
  std::unique_ptr<Iterator> iterate_prefix(const Bytes& prefix) const;
};

class Store : public Reader {
 public:
  // May wait for the disk. Errors: IO or CORRUPT: the store takes no more writes, and whether the batch is in
  // it after a restart is open.
  virtual Result<> write(Batch batch, Sync sync) = 0;
  // Whether a write without a sync would not wait.
  virtual bool ready() const { return true; }
  // OVERLOADED while the disk is full. Writes are taken, and kept in memory; there had better be few.
  virtual Result<> check_room() const { return {}; }
  // OVERLOADED before it is, when there is no room for so many more bytes: what there is left is for erasing,
  // and for giving back what was erased.
  virtual Result<> check_room_for_data(size_t bytes) const { return (void)bytes, Result<>(); }
  // For how many bytes of data there is room after those coming, once that is so little that what can go
  // should.
  virtual std::optional<uint64_t> little_room([[maybe_unused]] size_t coming) const { return std::nullopt; }
  virtual std::unique_ptr<Reader> snapshot() const = 0;
  // A view of this store in which a read that would wait for the disk fails with UNAVAILABLE. A scan
  // may notice only after a move that did. Null: no read waits.
  virtual const Reader* cached() const { return nullptr; }
  // As cached(), but find() also reads from the operating system's page cache.
  virtual const Reader* resident() const { return cached(); }
  // Reads the keys in one batch, which may wait for the disk. Returns a view of this store that holds their
  // rows (up to about kPrefetchBytesMax), or null. The view sees later writes. A row that could not be read
  // is read again when it is asked for. The view may be destroyed after the store.
  virtual std::unique_ptr<Reader> prefetch([[maybe_unused]] std::vector<Bytes> keys) const { return nullptr; }
  // Makes everything written so far durable. May take long.
  // OVERLOADED when the disk is full: what was written stays in memory, and it is tried again by itself.
  virtual Result<> flush() = 0;
  // From now on a row of which `obsolete` is true may go at any time, from snapshots too, or never. It is
  // called from any thread, as long as the store lives. What it is once true of must stay so, also after a
  // crash that leaves any prefix of the writes that flush() did not cover. It may rely only on the first
  // kValueHeadBytes of a value.
  using Obsolete = std::function<bool(BytesView key, BytesView value)>;
  virtual void drop(Obsolete obsolete) = 0;
  // From now on large values may go into files of their own, which releases up to 0.3 cannot read. `origin`
  // names the row whose value a row may repeat after a few bytes of its own; that value is then not written
  // again. Requires: such a row is never obsolete, and its values differ in their first kValueHeadBytes.
  using Origin = std::optional<Bytes> (*)(BytesView key);
  virtual void separate_values([[maybe_unused]] Origin origin) {}
  // About how much disk space a copy needs.
  virtual uint64_t stored_bytes() const { return 0; }
  // Compares one file with its checksums, past the store's caches. Start with 0, and pass each result to the
  // next call until that is 0. Blocks on the disk. Errors: CORRUPT, IO.
  virtual Result<uint64_t> verify([[maybe_unused]] uint64_t from) const { return 0; }
};

struct RocksOptions {
  std::string path;                   // a directory, created when absent; its parent must exist
  size_t memtable_bytes = 64u << 20;  // of what is in no file yet, at a time; less on a small disk
  size_t cache_bytes = 512u << 20;    // of what its files hold: rows, and a quarter for blocks
};

// Errors: IN_USE when another process has it open, CORRUPT, IO (with the path in the text).
Result<std::unique_ptr<Store>> open_rocksdb(const RocksOptions& options);

// What a store that nobody has open holds, after its tables were compared with their checksums. Changes
// nothing. Errors: NOT_FOUND when there is none, CORRUPT, IO.
Result<std::unique_ptr<Reader>> check_rocksdb(const std::string& path);

std::unique_ptr<Store> open_memory();
// Stands in for a store that is closed. Every read and write fails with the error.
std::unique_ptr<Store> open_failed(Error error);

// Of the file system with this directory, used or not; 0: it does not say.
uint64_t volume_bytes(const std::string& path);

}  // namespace aspen::store
