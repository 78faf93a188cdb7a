// The system keyspace during a salvage, for Extension::mend. Changes take no revision, and have no limit.
//
// The first error is kept for status(); until then, a failed read finds nothing.
// Thread safety: none. Blocks on the disk.
#pragma once

#include "core/kv/layout.h"
#include "core/store/store.h"

namespace aspen::kv {

class DamagedRows {
 public:
  // `rows` is a scratch store (store/scratch.h). In `holes`, a key may be missing or have an older value.
  DamagedRows(store::Store& rows, uint32_t generation, const layout::Progress& progress,
              std::vector<store::KeyRange> holes)
      : rows_(rows),
        generation_(generation, Keyspace::system),
        progress_(progress),
        holes_(std::move(holes)) {}

  WallNs now() const { return progress_.time; }
  uint32_t cluster_version() const { return progress_.cluster_version; }
  // Whether a hole has room for a key with this prefix.
  bool is_hit(BytesView prefix) const;
  void add_hole(BytesView prefix) { holes_.push_back({Bytes(prefix), prefix_end(prefix)}); }
  bool has_lease(LeaseId lease);

  std::optional<Bytes> get(BytesView key);
  // The first key from `start` on, if it has the prefix.
  std::optional<Bytes> first_key(BytesView prefix, BytesView start);
  // `visit` gets each key without the prefix. It may change its own row, and those of other prefixes.
  using Visit = std::function<void(const Bytes& rest, const Bytes& value)>;
  void scan(BytesView prefix, const Visit& visit);
  void put(BytesView key, BytesView value);
  void erase(BytesView key);
  void erase_all(BytesView prefix);

  template <typename T>
  T check(Result<T> result) {
    if (result) return *std::move(result);
    if (status_) status_ = forward_error(std::move(result));
    return T();
  }
  const Result<>& status() const { return status_; }

  // Names an object that was mended, or an item that is gone, for the report.
  void report(std::string name);
  const std::vector<std::string>& reported() const { return reported_; }

 private:
  // Making an iterator opens every table.
  std::unique_ptr<store::Iterator> take_iterator();
  void give_back(std::unique_ptr<store::Iterator> iterator);

  store::Store& rows_;
  const layout::Generation generation_;
  const layout::Progress progress_;
  std::vector<store::KeyRange> holes_;
  std::vector<std::unique_ptr<store::Iterator>> spare_iterators_;
  std::vector<std::string> reported_;
  Result<> status_;
};

}  // namespace aspen::kv
