// Builds a damaged queue's lists, timers and counts again from its items, in the order of their ids.
#include "core/module/steps/mending.h"

#include "core/module/system_store.h"
#include "core/modules/queue/rows.h"
#include "core/modules/queue/rules.h"

namespace aspen::coord::queue {
namespace {

class QueueMender {
 public:
  QueueMender(kv::DamagedRows& rows, const std::string& name, const State& old)
      : rows_(rows),
        name_(name),
        state_{.exists = old.exists,
               .generation = old.generation,
               .settings = old.settings,
               .last_id = old.last_id,
               .last_token = old.last_token,
               .acked = old.acked} {}

  Bytes run() {
    find_generation();
    if (!state_.exists) return codec::encode(state_);
    state_.last_id = std::max(state_.last_id, state_.id_base());
    rows_.put(key(Table::end), {});
    for (const Table derived : {Table::key, Table::timer}) rows_.erase_all(key(derived));
    rows_.scan(key(Table::item), [this](const Bytes& id, const Bytes& row) { check_item(id, row); });
    rows_.scan(key(Table::payload), [this](const Bytes& id, const Bytes& data) { adopt(id, data.size()); });
    rows_.scan(key(Table::dead), [this](const Bytes& id, const Bytes& row) { count_dead(id, row); });
    rows_.scan(key(Table::blocking), [this](const Bytes& id, const Bytes& /*empty*/) { hold_key(id); });
    rows_.scan(key(Table::item), [this](const Bytes& id, const Bytes& row) { place(id, row); });
    rows_.scan(key(Table::seen),
               [this](const Bytes& dedup_id, const Bytes& row) { remember(dedup_id, row); });
    rows_.scan(key(Table::headers), [this](const Bytes& id, const Bytes& /*headers*/) {
      if (!is_listed(id)) rows_.erase(key(Table::headers, id));
    });
    state_.ready = link(ready_);
    for (const auto& [item_key, ids] : behind_)
      rows_.put(key(Table::key, item_key), codec::encode(link(ids)));
    return codec::encode(state_);
  }

 private:
  Bytes key(Table table, BytesView rest = {}) const { return row_key(name_, state_.generation, table, rest); }
  bool is_listed(const Bytes& id) {
    return rows_.get(key(Table::item, id)) || rows_.get(key(Table::dead, id));
  }

  // Rows of a generation that the state does not know yet prove that the queue was made.
  void find_generation() {
    const Bytes prefix = module::system_key(module::Area::queue, name_) + '\0';
    const std::optional<Bytes> first = rows_.first_key(prefix, prefix);
    while (const auto row = rows_.first_key(
               prefix, generation_prefix(name_, state_.generation + (state_.exists ? 1 : 0)))) {
      state_.generation = from_sortable(row->substr(prefix.size()));
      state_.exists = true;
    }
    if (first && *first < generation_prefix(name_, state_.generation)) state_.sweep = *first;
  }

  // Otherwise the item is erased.
  bool has_data(Table table, const Bytes& id, const ItemRow& item) {
    state_.last_id = std::max(state_.last_id, from_sortable(id));
    if (item.data.size() == item.size || rows_.get(key(Table::payload, id))) return true;
    rows_.erase(key(table, id));
    rows_.report(fmt::format("item {} of {}", from_sortable(id), describe(Kind::queue, name_)));
    return false;
  }

  void check_item(const Bytes& id, const Bytes& row) {
    auto item = decode_row<ItemRow>(rows_, row);
    rows_.erase(key(Table::dead, id));
    if (!has_data(Table::item, id, item) || !item.has_headers || rows_.get(key(Table::headers, id))) return;
    item.has_headers.reset();
    item.token = 0;
    item.reason = "a damaged disk has lost its headers";
    rows_.erase(key(Table::item, id));
    rows_.put(key(Table::dead, id), codec::encode(item));
  }

  void adopt(const Bytes& id, uint64_t size) {
    if (is_listed(id)) return;
    rows_.put(
        key(Table::dead, id),
        codec::encode(ItemRow{.size = size, .reason = "a damaged disk has lost its key and its attempts"}));
  }

  void count_dead(const Bytes& id, const Bytes& row) {
    const auto item = decode_row<ItemRow>(rows_, row);
    if (!has_data(Table::dead, id, item)) return;
    ++state_.dead;
    state_.bytes += item.size;
  }

  void hold_key(const Bytes& id) {
    const std::optional<Bytes> row = rows_.get(key(Table::dead, id));
    const std::string held = row ? decode_row<ItemRow>(rows_, *row).key : "";
    if (held.empty() || !behind_.try_emplace(held).second) rows_.erase(key(Table::blocking, id));
  }

  void place(const Bytes& id, const Bytes& row) {
    auto item = decode_row<ItemRow>(rows_, row);
    state_.bytes += item.size;
    state_.last_token = std::max(state_.last_token, std::exchange(item.token, 0));
    rows_.put(key(Table::item, id), codec::encode(item));
    if (!item.key.empty() && !behind_.try_emplace(item.key).second) {
      behind_[item.key].push_back(from_sortable(id));
      ++state_.blocked;
    } else if (item.due > rows_.now()) {
      set_timer(timer_of(item.due, from_sortable(id)));
      ++state_.delayed;
    } else {
      ready_.push_back(from_sortable(id));
    }
  }

  void remember(const Bytes& dedup_id, const Bytes& row) {
    const auto seen = decode_row<SeenRow>(rows_, row);
    state_.last_id = std::max(state_.last_id, seen.id);
    set_timer(timer_of(seen.expires, seen.id, dedup_id));
    ++state_.seen;
  }

  void set_timer(const Bytes& timer) {
    rows_.put(key(Table::timer, timer), {});
    if (state_.first_timer.empty() || timer < state_.first_timer) state_.first_timer = timer;
  }

  List link(const std::vector<uint64_t>& ids) {
    for (size_t i = 0; i < ids.size(); ++i) {
      const Bytes row = key(Table::item, sortable(ids[i]));
      auto item = decode_row<ItemRow>(rows_, rows_.get(row).value_or(""));
      item.previous = i > 0 ? ids[i - 1] : 0;
      item.next = i + 1 < ids.size() ? ids[i + 1] : 0;
      rows_.put(row, codec::encode(item));
    }
    return ids.empty() ? List() : List{ids.front(), ids.back(), ids.size()};
  }

  kv::DamagedRows& rows_;
  const std::string& name_;
  State state_;
  std::vector<uint64_t> ready_;
  std::map<std::string, std::vector<uint64_t>> behind_;  // by the keys that are held
};

}  // namespace

const Mending kMending{
    .areas = [] { return std::vector{module::system_key(module::Area::queue, {})}; },
    .owner = [](const std::string& name, BytesView /*rest*/) { return ObjectId{Kind::queue, name}; },
    .mend =
        [](kv::DamagedRows& rows, const ObjectId& queue, BytesView state) {
          return QueueMender(rows, queue.name, rows.check(decode_state(state))).run();
        }};

}  // namespace aspen::coord::queue
