#include "core/kv/overlay.h"

#include "core/base/mutant.h"
#include "core/store/layer.h"

namespace aspen::kv {

Result<store::RowPtr> Overlay::find(BytesView key) const {
  const store::Row* changed = changes_.find(key);
  if (changed == nullptr) return before_.find(key);
  if (changed->erased()) return store::RowPtr();
  changed->hold();
  return store::RowPtr(changed);
}

Result<store::RowPtr> Overlay::find_outline(BytesView key) const {
  return changes_.find(key) != nullptr ? find(key) : before_.find_outline(key);
}

std::unique_ptr<store::Iterator> Overlay::iterate() const {
  return store::iterate_over({changes_}, before_.iterate());
}

std::unique_ptr<store::Iterator> Overlay::scan(const store::KeyRange& range, size_t /*marks_max*/) const {
  return store::iterate_over({changes_}, before_.scan(range, SIZE_MAX), nullptr, SIZE_MAX, range);
}

void Overlay::change(store::RowPtr row) {
  store::RowPtr before = changes_.put(row);
  undo_.push_back({std::move(row), std::move(before)});
}

void Overlay::roll_back() {
  for (; !undo_.empty(); undo_.pop_back()) {
    if (ASPEN_MUTANT("kv-rollback-misses-first") && undo_.size() == 1) break;
    Undo& undo = undo_.back();
    if (undo.before) {
      changes_.put(std::move(undo.before));
    } else {
      changes_.erase(undo.changed->key());
    }
  }
}

void Overlay::move_into(store::Batch& batch) {
  undo_.clear();
  store::TreeCursor at(std::exchange(changes_, {}));
  for (at.seek({}); at.valid(); at.next()) batch.add(at.row_ptr());
}

}  // namespace aspen::kv
