// Finds out what damage has cost a copy of the state.
//
//   RecordScan scan(rows, generation, compacted, RecordScan::Values::read);
//   for (bool more = true; more;) {
//     ASPEN_TRY(more, scan.step());
//   }
//   scan.digest(), scan.losses()
//
// Thread safety: none. It blocks on the disk.
#pragma once

#include <memory>
#include <vector>

#include "core/kv/layout.h"
#include "core/store/store.h"

namespace aspen::kv {

// The key as messages show it.
std::string key_title(BytesView key);

// Adds the key to the error of a read that has met damage.
template <typename T>
Result<T> naming(BytesView key, Result<T> read) {
  if (!read && read.error().code == Code::CORRUPT) [[unlikely]]
    read.error().message = fmt::format("the key {} is damaged: {}", key_title(key), read.error().message);
  return read;
}

// Values that cannot be read.
struct Losses {
  static constexpr size_t kKeysMax = 100'000;

  PerKeyspace<std::vector<Bytes>> keys = {};  // the first kKeysMax of each keyspace
  uint64_t history_until = 0;                 // compacting to this revision drops the others; 0: none

  size_t count() const { return keys.user.size() + keys.system.size(); }
  // Names the first keys.
  std::string describe() const;
};

class RecordScan {
 public:
  enum class Values : uint8_t { skip, read };  // those in value files

  RecordScan(std::shared_ptr<const store::Reader> rows, uint32_t generation, uint64_t compacted,
             Values values);

  // Returns whether there is more. Errors: CORRUPT if the keys themselves cannot be read; IO.
  Result<bool> step();
  // Of the records so far (audit.h).
  uint64_t digest() const { return digest_; }
  const Losses& losses() const { return losses_; }

 private:
  Result<> visit(layout::RowKind kind, Keyspace keyspace);

  const std::shared_ptr<const store::Reader> rows_;
  const uint32_t generation_;
  const uint64_t compacted_;
  const Values values_;
  std::unique_ptr<store::Iterator> row_;  // null: the part is yet to begin
  size_t part_ = 0;
  uint64_t digest_ = 0;
  Losses losses_;
};

// All steps of a scan that reads the values.
Result<Losses> find_losses(std::shared_ptr<const store::Reader> rows, uint32_t generation,
                           uint64_t compacted);

}  // namespace aspen::kv
