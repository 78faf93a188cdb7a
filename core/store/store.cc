#include "core/store/store.h"

namespace aspen::store {

Result<std::optional<Bytes>> Reader::get(BytesView key) const {
  ASPEN_TRY(RowPtr row, find(key));
  if (!row) return std::nullopt;
  return Bytes(row->value());
}

std::unique_ptr<Iterator> Reader::iterate_range(Bytes start, Bytes end) const {
  return scan({std::move(start), std::move(end)}, SIZE_MAX);
}

std::unique_ptr<Iterator> Reader::iterate_prefix(const Bytes& prefix) const {
  return iterate_range(prefix, prefix_end(prefix));
}

}  // namespace aspen::store
