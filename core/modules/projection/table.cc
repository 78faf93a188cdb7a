#include "core/modules/projection/table.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace aspen::projection {
namespace {

std::string ascii_lower(std::string text) {
  for (char& character : text) {
    if (character >= 'A' && character <= 'Z') character = static_cast<char>(character - 'A' + 'a');
  }
  return text;
}

void sort_unique(std::vector<std::string>& texts) {
  std::ranges::sort(texts);
  texts.erase(std::unique(texts.begin(), texts.end()), texts.end());
}

bool within(uint64_t time, uint64_t since, uint64_t before) {
  return time >= since && (before == 0 || time < before);
}

}  // namespace

Result<RowChange> Table::apply(const Event& event, WallNs time) {
  using Type = Event::Type;
  const auto found = rows_.find(event.id);
  const RowPtr before = found != rows_.end() ? found->second : nullptr;
  if (before && event.type == Type::create)
    return fail(Code::ALREADY_EXISTS, "{} \"{}\" exists already; use another id", noun_of(kind_), event.id);
  if (!before && (event.type == Type::update || event.type == Type::remove))
    return fail(Code::NOT_FOUND, "there is no {} \"{}\"", noun_of(kind_), event.id);
  const size_t others = bytes_ - (before ? before->bytes : 0);
  if (event.type == Type::remove) {
    rows_.erase(found);
    bytes_ = others;
    return RowChange{before, nullptr};
  }

  const uint64_t now_us = static_cast<uint64_t>(std::max<WallNs>(time, 0) / kMicrosecond);
  Row row{event.type == Type::update ? before->item : Item{.id = event.id, .created_us = now_us}};
  Item& item = row.item;
  item.updated_us = now_us;
  if (event.text) item.text = *event.text;
  if (event.tags) item.tags = *event.tags;
  if (event.source) item.source = *event.source;
  if (event.marked) item.marked = *event.marked;
  if (event.type == Type::put) {
    item.created_us = event.created_us.value_or(now_us);
    item.updated_us = event.updated_us.value_or(now_us);
  }
  row.bytes = encode_line(kind_, item).size();
  if (others + row.bytes > bytes_max_) {
    return fail(Code::LIMIT_EXCEEDED, "{} \"{}\" would take the model over {} bytes; delete some items",
                noun_of(kind_), event.id, bytes_max_);
  }
  bytes_ = others + row.bytes;
  row.sequence = before ? before->sequence : ++last_sequence_;
  return RowChange{before, rows_[event.id] = std::make_shared<const Row>(std::move(row))};
}

std::vector<RowPtr> Table::rows(std::vector<std::string> ids) const {
  std::vector<RowPtr> rows;
  sort_unique(ids);
  for (const std::string& id : ids) {
    if (const auto found = rows_.find(id); found != rows_.end()) rows.push_back(found->second);
  }
  if (!ids.empty()) return rows;
  rows.reserve(rows_.size());
  for (const auto& entry : rows_) rows.push_back(entry.second);
  return rows;
}

Filter::Filter(Query query) : query_(std::move(query)) {
  for (auto* texts : {&query_.ids, &query_.tags, &query_.any_tags}) sort_unique(*texts);
  query_.contains = ascii_lower(std::move(query_.contains));
}

bool Filter::matches(const RowPtr& row) const {
  if (!row) return false;
  const Item& item = row->item;
  const auto has = [&](const std::string& tag) {
    return std::ranges::find(item.tags, tag) != item.tags.end();
  };
  const auto wanted = [&](const std::string& tag) {
    return std::ranges::binary_search(query_.any_tags, tag);
  };
  const auto contains = [&](const std::string& text) {  // memmem is linear; std::string::find is not
    return memmem(text.data(), text.size(), query_.contains.data(), query_.contains.size()) != nullptr;
  };
  return (query_.ids.empty() || std::ranges::binary_search(query_.ids, item.id)) &&
         (query_.mark == Mark::any || item.marked == (query_.mark == Mark::yes)) &&
         (query_.source.empty() || item.source == query_.source) &&
         within(item.created_us, query_.created_since_us, query_.created_before_us) &&
         within(item.updated_us, query_.updated_since_us, query_.updated_before_us) &&
         std::ranges::all_of(query_.tags, has) &&
         (query_.any_tags.empty() || std::ranges::any_of(item.tags, wanted)) &&
         (query_.contains.empty() || contains(ascii_lower(item.text)));
}

void Filter::arrange(std::vector<RowPtr>& rows) const {
  const auto key = [&](const RowPtr& row) {
    return std::pair(query_.order == Order::created ? row->item.created_us : row->item.updated_us,
                     row->sequence);
  };
  const auto less = [&](const RowPtr& a, const RowPtr& b) {
    return query_.order == Order::id ? a->item.id < b->item.id : key(a) < key(b);
  };
  const auto first = [&](const RowPtr& a, const RowPtr& b) {
    return query_.reverse ? less(b, a) : less(a, b);
  };
  if (query_.limit > 0 && query_.limit < rows.size()) {
    std::nth_element(rows.begin(), rows.begin() + query_.limit, rows.end(), first);
    rows.resize(query_.limit);
  }
  std::sort(rows.begin(), rows.end(), first);
}

void PendingChanges::note(const RowChange& change) {
  const bool matched = filter_.matches(change.before);
  const bool matches = filter_.matches(change.after);
  if (!matched && !matches) return;
  const auto entry =
      changes_.try_emplace((matched ? change.before : change.after)->item.id, Change{matched}).first;
  entry->second.order = ++last_order_;
  entry->second.row = matches ? change.after : nullptr;
  if (!matches && !entry->second.delivered) changes_.erase(entry);
}

std::vector<Item> PendingChanges::take() {
  std::map<uint64_t, Item> ordered;
  for (const auto& [id, change] : std::exchange(changes_, {}))
    ordered.emplace(change.order, change.row ? change.row->item : Item{.id = id, .removed = true});
  std::vector<Item> items;
  items.reserve(ordered.size());
  for (auto& entry : ordered) items.push_back(std::move(entry.second));
  return items;
}

}  // namespace aspen::projection
