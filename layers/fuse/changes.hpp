// The writes and truncations of a file that are not stored yet. They are kept apart from the stored bytes, so
// they can be applied again to a version that another mount has stored meanwhile.
//
// Invariants: extents do not overlap, are not empty, and end at or before size().
// Thread safety: none.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>

namespace layers::fuse {

class Changes {
 public:
  using Extents = std::map<uint64_t, std::string>;
  static constexpr uint64_t kNoCut = UINT64_MAX;

  void write(uint64_t offset, std::string_view data, int64_t time_ns = 0);
  // Forgets what write() has put into this range before `time_ns`.
  void drop_older(uint64_t start, uint64_t end, int64_t time_ns);
  // A write at the end of the file. As long as there are only these, rebase() moves them.
  void append(uint64_t stored_size, std::string_view data);
  void truncate(uint64_t size);
  // Makes the file at least this long.
  void extend(uint64_t size);
  // The stored file has a new size.
  void rebase(uint64_t stored_size);
  // The first appended bytes have turned out to be stored. Requires: count <= appended().size().
  void drop_appended(uint64_t count);

  bool empty() const { return extents_.empty() && cut_ == kNoCut && size_min_ == 0; }
  // The bytes that rebase() moves.
  std::string_view appended() const {
    return movable_ && !extents_.empty() ? extents_.begin()->second : std::string_view();
  }
  uint64_t size(uint64_t stored_size) const;
  // Stored bytes from this offset on are discarded.
  uint64_t cut() const { return cut_; }
  uint64_t data_bytes() const { return bytes_; }
  // The memory in use.
  uint64_t bytes() const { return bytes_ + kExtentOverheadBytes * std::max(extents_.size(), times_.size()); }
  const Extents& extents() const { return extents_; }
  // Turns the stored bytes at `offset` into the current ones.
  void overlay(uint64_t offset, std::span<char> bytes) const;
  // Copies what `extents` has of the bytes at `offset`.
  static void overlay(const Extents& extents, uint64_t offset, std::span<char> bytes);
  // `older` with the writes from `start` to `end` on top. Its offsets count from `start`.
  Extents merged_into(const Extents& older, uint64_t start, uint64_t end) const;

 private:
  static constexpr uint64_t kExtentOverheadBytes = 96;

  struct Written {
    uint64_t end;
    int64_t time_ns;
  };

  void insert(uint64_t offset, std::string_view data);
  void erase(uint64_t start, uint64_t end);
  void split_times(uint64_t offset);

  Extents extents_;
  std::map<uint64_t, Written> times_;  // by start; they do not overlap
  uint64_t bytes_ = 0;
  uint64_t cut_ = kNoCut;
  uint64_t size_min_ = 0;
  bool movable_ = true;
};

}  // namespace layers::fuse
