// The part of RocksFiles that puts large values into value files, and checks them there.
#include "core/base/crc32c.h"
#include "core/base/mutant.h"
#include "core/store/rocks_files.h"
#include "core/store/value_reader.h"

namespace aspen::store {

void RocksFiles::separate_values(Store::Origin origin) {
  origin_ = origin;
}

Result<std::optional<Bytes>> RocksFiles::store_value(const Row& row, ValueFiles::Writer& writer) {
  const Store::Origin origin = origin_;
  const BytesView value = row.value();
  if (origin == nullptr) return std::nullopt;
  ASPEN_TRY(const bool usable, values_->prepare());
  if (!usable) return std::nullopt;

  if (const std::optional<Bytes> key = origin(row.key())) {
    ASPEN_TRY(const RowPtr earlier, find_stored(*key, Tier::disk));
    const auto known = earlier ? values_->parse(earlier->value()) : std::nullopt;
    if (known && known->rest.size < value.size()) {
      const BytesView head = value.substr(0, value.size() - known->rest.size);
      const bool same = head.ends_with(known->head) && crc32c(value.substr(head.size())) == known->rest.crc;
      if ((same && head.size() < 2 * kValueHeadBytes) || ASPEN_MUTANT("store-any-earlier-value-is-shared"))
        return values_->encode({head, known->rest});
    }
  }
  ASPEN_TRY(const ValuePlace place, writer.append(value.substr(kValueHeadBytes)));
  return values_->encode({value.substr(0, kValueHeadBytes), place});
}

Result<> RocksFiles::erase_stored(const std::vector<RowPtr>& rows) {
  const std::lock_guard lock(adding_);
  Layer layer;
  for (const RowPtr& row : rows) {
    ASPEN_TRY(const RowPtr now, find_stored(row->key(), Tier::disk));
    if (now && now->value() == row->value()) layer.rows.put(Row::make_erased(row->key()));
  }
  return add_file(layer);
}

Result<bool> RocksFiles::verify_some_values(bool from_start) const {
  constexpr size_t kStepBytes = 32U << 20U;
  const std::lock_guard lock(verifying_);
  if (!values_->ever_used()) return false;
  const Store::Obsolete is_obsolete = obsolete();
  const std::unique_ptr<Iterator> row =
      iterate_with_values(*values_, true, [this] { return iterate_stored(); });
  row->skip_values();
  row->seek(from_start ? Bytes() : unverified_key_);
  for (size_t bytes = 0; row->valid() && bytes < kStepBytes; row->next()) {
    if (!is_obsolete || !is_obsolete(row->key(), row->value())) ASPEN_CHECK(row->load());
    bytes += row->key().size() + row->value().size();
  }
  ASPEN_CHECK(row->status());
  if (row->valid()) unverified_key_ = row->key();
  return row->valid();
}

}  // namespace aspen::store
