#include "core/kv/damaged_rows.h"

#include "core/kv/leases.h"
#include "core/kv/lost_keys.h"

namespace aspen::kv {

bool DamagedRows::is_hit(BytesView prefix) const {
  return std::ranges::any_of(holes_, [prefix](const store::KeyRange& hole) {
    return hole.contains(prefix) || hole.start.starts_with(prefix);
  });
}

bool DamagedRows::has_lease(LeaseId lease) {
  return check(read_lease(rows_, generation_, lease)).has_value();
}

std::optional<Bytes> DamagedRows::get(BytesView key) {
  const store::RowPtr row = check(rows_.find(layout::record_key(generation_, key)));
  if (!row) return std::nullopt;
  return Bytes(check(layout::decode_record(row->value())).value);
}

std::optional<Bytes> DamagedRows::first_key(BytesView prefix, BytesView start) {
  std::unique_ptr<store::Iterator> row = take_iterator();
  row->seek(layout::record_key(generation_, start));
  std::optional<Bytes> key;
  if (row->valid() && row->key().starts_with(layout::record_key(generation_, prefix)))
    key = row->key().substr(layout::kRecordsPrefixBytes);
  give_back(std::move(row));
  return key;
}

void DamagedRows::scan(BytesView prefix, const Visit& visit) {
  const Bytes start = layout::record_key(generation_, prefix);
  std::unique_ptr<store::Iterator> row = take_iterator();
  for (row->seek(start); status_ && row->valid() && row->key().starts_with(start); row->next()) {
    const Bytes value(check(layout::decode_record(check(row->load()))).value);
    visit(Bytes(row->key().substr(start.size())), value);
  }
  give_back(std::move(row));
}

void DamagedRows::put(BytesView key, BytesView value) {
  if (get(key) == value) return;
  store::Batch batch;
  const uint64_t revision = progress_.applied;
  batch.add(layout::record_row(layout::record_key(generation_, key), {value, revision, revision, 1}));
  check(rows_.write(std::move(batch), store::Sync::no));
}

void DamagedRows::erase(BytesView key) {
  store::Batch batch;
  batch.erase(layout::record_key(generation_, key));
  check(rows_.write(std::move(batch), store::Sync::no));
}

void DamagedRows::erase_all(BytesView prefix) {
  scan(prefix, [&](const Bytes& rest, const Bytes& /*value*/) { erase(Bytes(prefix) + rest); });
}

void DamagedRows::report(std::string name) {
  if (reported_.size() < Losses::kKeysMax) reported_.push_back(std::move(name));
}

std::unique_ptr<store::Iterator> DamagedRows::take_iterator() {
  if (spare_iterators_.empty()) spare_iterators_.emplace_back(rows_.iterate())->skip_values();
  std::unique_ptr<store::Iterator> iterator = std::move(spare_iterators_.back());
  spare_iterators_.pop_back();
  return iterator;
}

void DamagedRows::give_back(std::unique_ptr<store::Iterator> iterator) {
  check(iterator->status());
  spare_iterators_.push_back(std::move(iterator));
}

}  // namespace aspen::kv
