// The life cycle of an item, in a queue of any length.
//
// A step changes at most two items: its subject, and the next one with the same key. Their places are counted
// here, as the rules link and store them. The other items appear only in the queue's counters.
#include "core/modules/queue/backlog.cc"
#include "proofs/rules/surroundings.h"

namespace aspen::coord::queue {
namespace {

enum Place : uint8_t { blocked, delayed, ready, in_flight, dead, gone, kPlaces };

struct Tracked {
  uint64_t id = any_between<uint64_t>(1, kCountMax);
  ItemRow row;
  bool has_row = false;
  int in[kPlaces] = {};
};

struct AnyQueue;
constinit AnyQueue* current = nullptr;
constinit uint64_t first_revision = 0;  // after a restore

void add_row(Rows& rows, uint64_t id, ItemRow row);

DurationNs any_backoff(const Backlog& /*backlog*/, uint32_t /*attempt*/) {
  return any_up_to(kDelayMax);
}

struct AnyQueue {
  explicit AnyQueue(Place place) {
    current = this;
    replace(&Rows::add, add_row);
    replace(&Backlog::backoff, any_backoff);
    state.exists = true;
    state.settings.attempts_max = any_between<uint32_t>(1, UINT32_MAX);
    state.settings.items_max = any_number();
    state.last_id = any_up_to(kCountMax);
    state.last_token = any_up_to(INT64_MAX);
    state.ready.head = any_up_to(kCountMax);
    if (any_bool()) subject.row.key = follower.row.key = "k";
    choose(subject, place);
    choose(follower, blocked);
    given(subject.id != follower.id);
    for (int each = 0; each < gone; ++each) {
      others[each] = any_up_to(kCountMax);
      *counters[each] = others[each] + subject.in[each] + follower.in[each];
    }
  }

  void choose(Tracked& item, Place place) {
    item.in[place] = 1;
    item.has_row = place < dead;
    item.row.due = any_up_to(kYear2200 + kDelayMax);
    item.row.attempt = any_up_to(UINT32_MAX);
    item.row.token = any_number();
    given(all_hold(has_a_token_only_in_flight(item), is_within_its_attempts(item)));
  }

  bool has_a_token_only_in_flight(const Tracked& item) const {
    return all_hold((item.row.token != 0) == (item.in[in_flight] == 1), item.row.token <= state.last_token);
  }

  bool is_within_its_attempts(const Tracked& item) const {
    const uint32_t most = state.settings.attempts_max;
    if (item.in[in_flight] == 1) return all_hold(item.row.attempt >= 1, item.row.attempt <= most);
    return implies(item.has_row, item.row.attempt < most);
  }

  void prove_invariant() const {
    for (const Tracked* item : {&subject, &follower}) {
      int places = 0;
      for (const int count : item->in) places += count;
      prove("an item is in exactly one state",
            places == 1 && item->has_row == (item->in[dead] + item->in[gone] == 0));
      prove("exactly the items in flight have a token", has_a_token_only_in_flight(*item));
      prove("an item stays within its attempts", is_within_its_attempts(*item));
    }
    for (int each = 0; each < gone; ++each)
      prove("the queue's counts are exact",
            *counters[each] == others[each] + subject.in[each] + follower.in[each]);
    prove("the next item with a key waits until its predecessor has ended",
          follower.in[blocked] == 1 || !subject.has_row);
  }

  Tracked& item(uint64_t id) {
    prove("no other item is changed", one_holds(id == subject.id, id == follower.id));
    return id == subject.id ? subject : follower;
  }
  void leave(uint64_t id, Place place) {
    prove("an item leaves only the state that it is in", item(id).in[place]-- == 1);
  }
  Place place_of(const List& list) const {
    if (&list == &state.orphans) return in_flight;
    return &list == &state.ready ? ready : blocked;
  }

  AnyObject object;
  State state;
  Rows rows{object, state};
  Backlog backlog{object, state, rows};
  Tracked subject, follower;
  ItemRow passed;  // a ready item that is only read
  uint64_t* const counters[gone] = {&state.blocked, &state.delayed, &state.ready.size, &state.in_flight,
                                    &state.dead};
  uint64_t others[gone] = {};
};

void add_row(Rows& /*rows*/, uint64_t id, ItemRow row) {
  Tracked& item = current->item(id);
  prove("no item is overwritten", !std::exchange(item.has_row, true));
  item.row = std::move(row);
}

Table table_of(BytesView key) {
  return static_cast<Table>(key[0]);
}

// The place that a row stands for. A timer with more than a time and an id is that of a deduplication id.
std::optional<std::pair<uint64_t, Place>> place_in(BytesView key) {
  constexpr size_t kWord = sizeof(uint64_t);
  if (table_of(key) == Table::dead) return {{from_sortable(key.substr(1)), dead}};
  if (table_of(key) == Table::timer && key.size() == 1 + 2 * kWord)
    return {{from_sortable(key.substr(1 + kWord)), delayed}};
  return std::nullopt;
}

void prove_settled(const AnyQueue& any, Action action, uint32_t attempt) {
  const Tracked& item = any.subject;
  const bool used_up = all_hold(action == Action::retry, attempt == any.state.settings.attempts_max);
  prove("exactly a rejection or the last attempt makes a dead letter",
        (item.in[dead] == 1) == one_holds(action == Action::reject, used_up));
  prove("only a release gives the attempt back", item.row.attempt + (action == Action::release) == attempt);
  any.prove_invariant();
}

}  // namespace

Bytes row_key(std::string_view /*name*/, uint64_t /*generation*/, Table table, BytesView rest) {
  return Bytes(1, static_cast<char>(table)).append(rest);
}

const ItemRow* Rows::find(uint64_t /*id*/) {
  current->passed.next = any_up_to(kCountMax);
  return &current->passed;
}

ItemRow& Rows::edit(uint64_t id) {
  Tracked& item = current->item(id);
  prove("an item that is changed has a row", item.has_row);
  return item.row;
}

ItemRow Rows::remove(uint64_t id) {
  ItemRow row = edit(id);
  current->item(id).has_row = false;
  return row;
}

void Rows::link(List& list, uint64_t id, uint64_t /*before*/) {
  ++current->item(id).in[current->place_of(list)];
  ++list.size;
  current->passed.next = 0;  // so that the runs of all places in the list become one
}

void Rows::unlink(List& list, uint64_t id) {
  current->leave(id, current->place_of(list));
  --list.size;
}

THEOREM(queue_put) {
  AnyQueue any(gone);
  first_revision = any_up_to(kCountMax);
  given(any.subject.id == std::max(any.state.last_id, first_revision) + 1);
  const Put put{{"data"}, any_between<DurationNs>(0, kDelayMax), any.subject.row.key};
  if (!any.backlog.put(put).refusal) {
    any.subject.in[gone] = 0;
    prove("a new item has a new id and all its attempts",
          all_hold(any.state.last_id == any.subject.id, any.subject.row.attempt == 0));
  }
  any.prove_invariant();
}

THEOREM(queue_delivery) {
  AnyQueue any(ready);
  any.state.ready.head = any.subject.id;
  const uint64_t last_token = any.state.last_token;
  const uint32_t attempts = any.subject.row.attempt;
  const Item item = any.backlog.deliver({any_number(), any_number()});
  ++any.item(item.id).in[in_flight];  // its taker's list
  prove("each delivery counts as an attempt",
        all_hold(item.attempt == attempts + 1, any.subject.row.attempt == item.attempt));
  prove("each delivery has a higher token",
        all_hold(item.token > last_token, any.subject.row.token == item.token));
  any.prove_invariant();
}

THEOREM(queue_answer) {
  AnyQueue any(in_flight);
  const Settle how{.action = any_between(Action::retry, Action::ack),
                   .delay = any_between<DurationNs>(0, kDelayMax)};
  const uint32_t attempt = any.subject.row.attempt;
  any.leave(any.subject.id, in_flight);  // its taker's list
  if (how.action == Action::ack) any.subject.in[gone] = 1;
  any.backlog.settle(any.subject.id, how);
  prove_settled(any, how.action, attempt);
}

THEOREM(queue_dead_taker) {
  AnyQueue any(in_flight);
  any.state.orphans = {any_number(), any.subject.id, any_between<uint64_t>(1, kCountMax)};
  const uint32_t attempt = any.subject.row.attempt;
  any.backlog.maintain(1);
  prove_settled(any, Action::retry, attempt);
}

THEOREM(queue_timer) {
  AnyQueue any(delayed);
  const WallNs due = any.subject.row.due;
  any.state.first_timer = sortable(due) + sortable(any.subject.id);
  any.backlog.maintain(1);
  prove("a delayed item becomes ready at its time",
        (any.subject.in[ready] == 1) == (due <= any.object.now()));
  any.prove_invariant();
}

THEOREM(queue_redrive) {
  Place place = gone;
  if (any_bool()) place = dead;
  AnyQueue any(place);
  const bool was_dead = any.subject.in[dead] == 1;
  const bool discard = any_bool();
  prove("only a dead letter is redriven", any.backlog.redrive(any.subject.id, discard) == was_dead);
  if (was_dead && discard) any.subject.in[gone] = 1;
  any.prove_invariant();
}

}  // namespace aspen::coord::queue

aspen::Bytes aspen::prefix_end(BytesView prefix) {
  return Bytes(prefix);
}

namespace aspen::coord {

Result<std::optional<Bytes>> Object::get(BytesView key) {
  if (const auto place = queue::place_in(key)) {
    const queue::Tracked& item = queue::current->item(place->first);
    return item.in[place->second] == 1 ? std::optional(codec::encode(item.row)) : std::nullopt;
  }
  if (any_bool()) return std::nullopt;
  // The theorems count attempts by `attempts_max`, so they do not cover `retry_for`.
  if (queue::table_of(key) == queue::Table::configured)
    return codec::encode(queue::Configure{0, any_bool() ? queue::DeadKeys::hold : queue::DeadKeys::pass});
  if (queue::table_of(key) != queue::Table::key) return Bytes();
  return codec::encode(
      queue::List{any_bool() ? queue::current->follower.id : 0, any_number(), any_up_to(kCountMax)});
}

Result<> Object::put(BytesView key, BytesView /*value*/) {
  if (const auto place = queue::place_in(key)) ++queue::current->item(place->first).in[place->second];
  return {};
}

Result<> Object::erase(BytesView key) {
  if (const auto place = queue::place_in(key)) queue::current->leave(place->first, place->second);
  return {};
}

// For the next timer, which is another step's subject.
Result<std::vector<kv::KeyRecord>> Object::scan(Bytes /*start*/, Bytes /*end*/, uint32_t /*limit*/,
                                                bool /*reverse*/) {
  return {};
}

}  // namespace aspen::coord

aspen::Result<aspen::module::History> aspen::module::history_of(coord::Object& /*object*/) {
  return History{.first_revision = coord::queue::first_revision};
}
