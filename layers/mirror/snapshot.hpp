// Data that may be larger than memory, in temporary files under $TMPDIR.
#pragma once

#include <cstdio>

#include "layers/mirror/message.hpp"
#include "layers/mirror/seal.hpp"

namespace mirror {

inline constexpr uint64_t kSpoolBytesMax = uint64_t{64} << 30;
inline constexpr size_t kEntriesMax = 50'000'000;

// A file without a name, which is written and then read.
class Spool {
 public:
  Spool();
  Spool(const Spool&) = delete;
  ~Spool();

  void write(string_view bytes);
  uint64_t size() const { return size_; }
  // Ends the writing. The bytes are valid as long as the spool is.
  string_view map();

 private:
  std::FILE* file_ = nullptr;
  uint64_t size_ = 0;
  void* mapping_ = nullptr;
};

// The entries of one moment, with a fingerprint for any range of them. Being a copy, it outlasts the store's
// history, however slow the link is. It takes 16 bytes of memory for each entry.
class Snapshot {
 public:
  // Both sides of a comparison use one random `salt`, so that nobody can prepare colliding entries.
  Snapshot(string salt, bool with_values);

  // Requires: ascending keys.
  void add(string_view key, string_view value);
  // The functions below require this.
  void finish() { bytes_ = spool_.map(); }

  size_t size() const { return offsets_.size(); }
  const SetHash& hash() const { return hash_; }
  Change entry(size_t index) const;
  Digest entry_hash(size_t index) const;
  size_t lower_bound(string_view key) const;
  uint64_t fingerprint(size_t begin, size_t end) const { return sums_[end] - sums_[begin]; }

 private:
  const string salt_;
  const bool with_values_;
  Spool spool_;
  string_view bytes_;
  string row_;
  std::vector<uint64_t> offsets_;
  std::vector<uint64_t> sums_{0};  // of the fingerprints before each index
  SetHash hash_;
};

inline constexpr size_t kSaltBytes = 16;

}  // namespace mirror
