#include "core/modules/collections/item_decoder.h"

namespace aspen::collections {

Result<std::vector<Item>> ItemDecoder::decode(kv::ChangeSet changes) {
  if (changes.revision == 0 || changes.events.empty()) return current_items(changes);
  if (rows_.kind == Kind::list) return list_changes(changes);
  return keyed_changes(changes);
}

std::vector<Item> ItemDecoder::current_items(kv::ChangeSet& page) {
  std::vector<Item> items = keyed_changes(page);
  if (rows_.kind != Kind::list) return items;
  for (Item& item : items) {
    item.change = Change::insert;
    item.index = next_index_++;
  }
  return items;
}

std::vector<Item> ItemDecoder::keyed_changes(kv::ChangeSet& changes) const {
  const Bytes values = rows_.item();
  // A new priority also erases a value's row, so only the other row shows a removal.
  const Bytes keys = rows_.kind == Kind::priority_queue ? rows_.rank() : values;
  std::vector<Item> items;
  for (kv::Event& event : changes.events) {
    if (event.record && event.key.starts_with(values)) {
      items.push_back(rows_.parse(event.key, std::move(event.record->value)));
      items.back().revision = event.record->mod_revision;
    } else if (!event.record && event.key.starts_with(keys)) {
      items.push_back(
          {.key = event.key.substr(keys.size()), .change = Change::remove, .revision = changes.revision});
    }
  }
  return items;
}

Result<std::vector<Item>> ItemDecoder::list_changes(kv::ChangeSet& changes) const {
  // The summary sorts first. It is erased with the last items.
  Summary summary{.edit = Action::remove, .count = changes.events.size() - 1};
  if (const auto& row = changes.events.front().record) {
    ASPEN_TRY(summary, codec::decode<Summary>(row->value, "collection"));
  }
  Item item{.index = summary.index, .change = Change::remove, .revision = changes.revision};
  if (summary.edit == Action::remove) return std::vector(summary.count, item);
  item.change = summary.edit == Action::put ? Change::put : Change::insert;
  std::vector<Item> items;
  for (kv::Event& event : changes.events) {
    if (items.size() == summary.count) break;
    if (!event.record || event.key != rows_.slot(summary.head + item.index)) continue;
    items.emplace_back(item).value = std::move(event.record->value);
    ++item.index;
  }
  return items;
}

}  // namespace aspen::collections
