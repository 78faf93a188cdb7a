// How a queue is stored. Items are linked into lists by id, so that an operation reads only the rows that it
// needs, and never iterates over the backlog or its tombstones.
//
// A key is Area::queue, the name, a zero byte, the generation, a Table and the table's own key.
#pragma once

#include <map>

#include "core/module/steps/object.h"
#include "core/modules/queue/protocol.h"

namespace aspen::coord::queue {

enum class Table : char {
  counted = 'a',     // one empty row, if a program has stated the default number of attempts
  blocking = 'b',    // id of a dead letter that holds its key: empty
  configured = 'c',  // the Configure
  dead = 'd',        // id: ItemRow
  headers = 'h',     // id: HeadersRow
  item = 'i',        // id: ItemRow
  key = 'k',         // key: the List behind the key's one ready, delayed or held item
  payload = 'p',     // id: data that is too large to rewrite with its ItemRow
  seen = 's',        // deduplication id: SeenRow
  timer = 't',       // time, id, and for an expiry the deduplication id: empty
  end = 'z',         // one empty row, which stops a scan before the next queue's tombstones
};

Bytes generation_prefix(std::string_view name, uint64_t generation);
Bytes row_key(std::string_view name, uint64_t generation, Table table, BytesView rest = {});
// Within Table::timer.
inline Bytes timer_of(WallNs time, uint64_t id, BytesView dedup_id = {}) {
  return (sortable(static_cast<uint64_t>(time)) + sortable(id)).append(dedup_id);
}

struct List {
  static constexpr uint64_t kKind = 11;
  uint64_t head = 0;
  uint64_t tail = 0;
  uint64_t size = 0;

  static void fields(auto& self, auto& field) {
    field("head", self.head);
    field("tail", self.tail);
    field("size", self.size);
  }
};

struct ItemRow {
  static constexpr uint64_t kKind = 12;
  uint64_t previous = 0;
  uint64_t next = 0;
  uint64_t size = 0;
  Bytes data = {};  // empty if it is in Table::payload
  std::string key = {};
  WallNs due = 0;  // or see ready_since()
  uint32_t attempt = 0;
  uint64_t token = 0;  // 0 unless it is in flight
  ClaimId taker = {};
  std::string reason = {};
  // Saves other items a read. Absent in Table::dead, which clients of older releases decode.
  codec::Added<bool> has_headers = {};

  // From cluster version 5 on, a ready item's `due` is the time at which it became ready, in milliseconds.
  // To earlier releases that is long past, whatever their clocks say. 0: unknown.
  WallNs ready_since() const { return due < INT64_MAX / kMillisecond ? due * kMillisecond : due; }
  static void fields(auto& self, auto& field) {
    field("previous", self.previous);
    field("next", self.next);
    field("size", self.size);
    field("data", self.data);
    field("key", self.key, kLabelBounds);
    field("due", self.due);
    field("attempt", self.attempt);
    field("token", self.token);
    field("taker", self.taker);
    field("reason", self.reason, kReasonBounds);
    field("has_headers", self.has_headers);
  }
};

struct HeadersRow {
  static constexpr uint64_t kKind = 16;
  module::Headers headers = {};

  static void fields(auto& self, auto& field) {
    field("headers", self.headers, {.count = module::kHeadersMax});
  }
};

struct SeenRow {
  static constexpr uint64_t kKind = 13;
  uint64_t id = 0;
  WallNs expires = 0;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("expires", self.expires);
  }
};

// The data of a taker's claim.
struct TakerRow {
  static constexpr uint64_t kKind = 14;
  uint64_t generation = 0;
  List held = {};
  uint64_t bytes = 0;

  static void fields(auto& self, auto& field) {
    field("generation", self.generation);
    field("held", self.held);
    field("bytes", self.bytes);
  }
};

// In the generation of a queue whose ids start above those of a deleted one. The other bits are the id before
// its first. State can have no field for that, because clients of older releases decode it.
inline constexpr uint64_t kContinuesIds = uint64_t{1} << 63;

// The object's state.
struct State {
  static constexpr uint64_t kKind = 15;
  bool exists = false;
  uint64_t generation = 0;  // rises when the queue is deleted
  Bytes sweep = {};         // the first row of earlier generations that may be left; empty: none
  Settings settings = {kAttemptsDefault, kItemsDefault, kBackoffDefault, kDedupWindowDefault};
  List ready = {};
  List orphans = {};  // in flight, but their taker has ended
  uint64_t delayed = 0;
  uint64_t blocked = 0;
  uint64_t in_flight = 0;
  uint64_t dead = 0;
  uint64_t bytes = 0;
  uint64_t seen = 0;
  uint64_t last_id = 0;
  uint64_t last_token = 0;
  uint64_t acked = 0;
  Bytes first_timer = {};  // its key within Table::timer; empty: none

  uint64_t items() const { return ready.size + delayed + blocked + in_flight + dead; }
  // The ids up to this one are those of deleted queues.
  uint64_t id_base() const { return exists && generation >= kContinuesIds ? generation - kContinuesIds : 0; }
  bool is_deleted_id(uint64_t id) const { return id != 0 && id <= id_base(); }
  static void fields(auto& self, auto& field) {
    field("exists", self.exists);
    field("generation", self.generation);
    field("sweep", self.sweep);
    field("settings", self.settings);
    field("ready", self.ready);
    field("orphans", self.orphans);
    field("delayed", self.delayed);
    field("blocked", self.blocked);
    field("in_flight", self.in_flight);
    field("dead", self.dead);
    field("bytes", self.bytes);
    field("seen", self.seen);
    field("last_id", self.last_id);
    field("last_token", self.last_token);
    field("acked", self.acked);
    field("first_timer", self.first_timer);
  }
};

Result<State> decode_state(BytesView bytes);
// The message for an id of which State::is_deleted_id() holds.
std::string deleted_id_text(std::string_view name, uint64_t id);

// The rows of one queue during one step. Items are cached, so relinking writes each once.
//
// The first error is kept for flush(); until then, a failed read yields an empty row.
class Rows {
 public:
  Rows(Object& object, const State& state) : object_(object), state_(state) {}

  template <typename T>
  T check(Result<T> result) {
    if (result) return *std::move(result);
    if (status_) status_ = forward_error(std::move(result));
    return T();
  }

  Bytes key(Table table, BytesView rest = {}) const {
    return row_key(object_.name(), state_.generation, table, rest);
  }
  std::optional<Bytes> get(Table table, BytesView rest) { return check(object_.get(key(table, rest))); }
  template <typename Row>
  std::optional<Row> read(Table table, BytesView rest) {
    return get(table, rest).transform([this](const Bytes& row) {
      return check(codec::decode<Row>(row, "queue row"));
    });
  }
  void put(Table table, BytesView rest, BytesView value) { check(object_.put(key(table, rest), value)); }
  void erase(Table table, BytesView rest) { check(object_.erase(key(table, rest))); }

  // Null if there is none.
  const ItemRow* find(uint64_t id);
  ItemRow& edit(uint64_t id);
  void add(uint64_t id, ItemRow item) { items_[id] = {std::move(item), true}; }
  ItemRow remove(uint64_t id);

  // Links the item in front of `before`; 0: at the end.
  void link(List& list, uint64_t id, uint64_t before = 0);
  void unlink(List& list, uint64_t id);
  void append(List& list, const List& other);

  bool ok() const { return status_.has_value(); }
  size_t cached() const { return items_.size(); }
  Result<> flush();

 private:
  struct Cached {
    std::optional<ItemRow> item;
    bool changed = false;
  };
  Cached& load(uint64_t id);

  Object& object_;
  const State& state_;
  std::map<uint64_t, Cached> items_;
  Result<> status_;
};

}  // namespace aspen::coord::queue
