#include "layers/sql/cache.hpp"

namespace sql {
namespace {

constexpr size_t kKeptBytesMax = 1 << 20;
constexpr uint64_t kWorthKeepingRows = 100;  // fewer are read as quickly as a result is checked

class Copier : public Sink {
 public:
  explicit Copier(Sink& sink) : sink_(sink) {}
  void row(Cells cells) override {
    if (rows.size() <= kKeptBytesMax) encode(rows, cells);
    sink_.row(cells);
  }
  std::string rows;

 private:
  Sink& sink_;
};

std::string key_of(const Statement& statement, const Parameters& parameters, const Query& query) {
  std::string key;
  encode(key, statement.text);
  encode(key, parameters.size());
  for (const Value& value : parameters) encode(key, value.cell());
  for (const Strings* prefixes : {&query.access.keys, &query.access.logs, &query.access.store_logs}) {
    encode(key, prefixes->size());
    for (const std::string& prefix : *prefixes) encode(key, prefix);
  }
  encode(key, query.historic ? Cell(*query.snapshot.revision) : Cell());
  encode(key, query.serving);
  if (const Slice* slice = query.slice)
    encode(key, std::array<Cell, 3>{slice->from.name, slice->from.offset, slice->rows_max});
  return key;
}

}  // namespace

size_t Cache::Kept::size() const {
  return key.size() + rows.size() + 512 * (1 + snapshot.logs.size());
}

bool Cache::answer(const Statement& statement, const Parameters& parameters, Query& query, Sink& sink,
                   const std::function<void(Sink&)>& compute) {
  if (statement.reads_clock || bytes_max_ == 0) return compute(sink), false;
  std::string key = key_of(statement, parameters, query);
  if (const std::shared_ptr<const Kept> kept = find(key)) {
    const Snapshot before = query.snapshot;
    if (query.sees(kept->snapshot)) {
      std::vector<Cell> row(statement.columns.size());
      for (std::string_view rows = kept->rows; !rows.empty(); sink.row(row)) decode(rows, row);
      if (query.slice != nullptr) query.slice->next = kept->next;
      return true;
    }
    query.snapshot = before;  // an index is cheapest when its own read pins the revision
  }
  Copier copier(sink);
  compute(copier);
  if (!query.read_live && query.rows_read >= kWorthKeepingRows && copier.rows.size() <= kKeptBytesMax)
    keep({std::move(key), std::move(copier.rows), query.snapshot,
          query.slice ? query.slice->next : std::nullopt});
  return false;
}

std::shared_ptr<const Cache::Kept> Cache::find(const std::string& key) {
  const std::lock_guard lock(mutex_);
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  order_.splice(order_.begin(), order_, found->second);
  return order_.front();
}

void Cache::keep(Kept kept) {
  kept.rows.shrink_to_fit();
  const std::lock_guard lock(mutex_);
  drop(kept.key);
  bytes_ += kept.size();
  order_.push_front(std::make_shared<const Kept>(std::move(kept)));
  by_key_[order_.front()->key] = order_.begin();
  while (bytes_ > bytes_max_) drop(order_.back()->key);
}

void Cache::drop(std::string_view key) {
  const auto entry = by_key_.extract(key);
  if (!entry) return;
  bytes_ -= (*entry.mapped())->size();
  order_.erase(entry.mapped());
}

}  // namespace sql
