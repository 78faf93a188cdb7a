// A store with changes that are not written yet: reads see them, and the latest can be taken back.
//
// One apply() carries out many commands and writes once. Each command must see what those before it did, and
// one that cannot be carried out to its end must leave nothing behind.
//
//   Overlay overlay(store);
//   overlay.mark();
//   overlay.put("a", "1");
//   overlay.roll_back();                    // or mark() again: it stays
//   overlay.move_into(batch);
//
// Iterators see what there was when they were made. Thread safety: none.
#pragma once

#include <vector>

#include "core/store/store.h"
#include "core/store/tree.h"

namespace aspen::kv {

class Overlay final : public store::Reader {
 public:
  explicit Overlay(const store::Reader& before) : before_(before) {}

  Result<store::RowPtr> find(BytesView key) const override;
  // Only history rows are written with outlines, and commands read only their beginnings.
  Result<store::RowPtr> find_outline(BytesView key) const override;
  Result<store::RowPtr> fill(store::RowPtr row) const override { return before_.fill(std::move(row)); }
  std::unique_ptr<store::Iterator> iterate() const override;
  // It never stops, so that all replicas see the same.
  std::unique_ptr<store::Iterator> scan(const store::KeyRange& range, size_t marks_max) const override;

  void put(BytesView key, BytesView value) { change(store::Row::make(key, value)); }
  void erase(BytesView key) { change(store::Row::make_erased(key)); }
  void change(store::RowPtr row);

  // From here on changes can be taken back.
  void mark() { undo_.clear(); }
  // Takes back what was changed since the mark.
  void roll_back();

  // All that was changed, each key once. Nothing is left here.
  void move_into(store::Batch& batch);

 private:
  struct Undo {
    store::RowPtr changed;
    store::RowPtr before;  // null: the key had not changed
  };

  const store::Reader& before_;
  store::Tree changes_;
  std::vector<Undo> undo_;
};

}  // namespace aspen::kv
