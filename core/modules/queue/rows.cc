#include "core/modules/queue/rows.h"

#include "core/base/assert.h"
#include "core/module/system_store.h"

namespace aspen::coord::queue {

Bytes generation_prefix(std::string_view name, uint64_t generation) {
  return module::system_key(module::Area::queue, name) + '\0' + sortable(generation);
}

Bytes row_key(std::string_view name, uint64_t generation, Table table, BytesView rest) {
  Bytes key = generation_prefix(name, generation) + static_cast<char>(table);
  key += rest;
  return key;
}

Result<State> decode_state(BytesView bytes) {
  return bytes.empty() ? State{} : codec::decode<State>(bytes, "queue state");
}

std::string deleted_id_text(std::string_view name, uint64_t id) {
  return fmt::format("queue {} was deleted and made again, and the new one has no item {}", name, id);
}

Rows::Cached& Rows::load(uint64_t id) {
  const auto [cached, added] = items_.try_emplace(id);
  if (added) cached->second.item = read<ItemRow>(Table::item, sortable(id));
  return cached->second;
}

const ItemRow* Rows::find(uint64_t id) {
  const std::optional<ItemRow>& item = load(id).item;
  return item ? &*item : nullptr;
}

ItemRow& Rows::edit(uint64_t id) {
  Cached& cached = load(id);
  cached.changed = true;
  if (cached.item) return *cached.item;
  check<void>(fail(Code::CORRUPT, "item {} of queue {} is missing", id, object_.name()));
  return cached.item.emplace();
}

ItemRow Rows::remove(uint64_t id) {
  ItemRow item = std::move(edit(id));
  items_[id].item.reset();
  return item;
}

void Rows::link(List& list, uint64_t id, uint64_t before) {
  ItemRow& item = edit(id);
  item.next = before;
  item.previous = std::exchange(before != 0 ? edit(before).previous : list.tail, id);
  (item.previous != 0 ? edit(item.previous).next : list.head) = id;
  ++list.size;
}

void Rows::unlink(List& list, uint64_t id) {
  const ItemRow& item = edit(id);
  ASPEN_TEST_ASSERT(!ok() ||
                    ((item.previous == 0) == (list.head == id) && (item.next == 0) == (list.tail == id)));
  (item.previous != 0 ? edit(item.previous).next : list.head) = item.next;
  (item.next != 0 ? edit(item.next).previous : list.tail) = item.previous;
  --list.size;
}

void Rows::append(List& list, const List& other) {
  if (other.size == 0) return;
  edit(other.head).previous = list.tail;
  (list.tail != 0 ? edit(list.tail).next : list.head) = other.head;
  list.tail = other.tail;
  list.size += other.size;
}

Result<> Rows::flush() {
  for (const auto& [id, cached] : std::exchange(items_, {})) {
    if (!cached.changed || !status_) continue;
    cached.item ? put(Table::item, sortable(id), codec::encode(*cached.item))
                : erase(Table::item, sortable(id));
  }
  return status_;
}

}  // namespace aspen::coord::queue
