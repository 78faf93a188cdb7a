#include "core/modules/queue/backlog.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/module/history.h"
#include "core/module/steps/limits.h"
#include "core/modules/queue/deleted_ids.h"
#include "core/modules/queue/retry_time.h"
#include "core/rt/backoff.h"

namespace aspen::coord::queue {
namespace {

constexpr size_t kInlineBytesMax = 512;
constexpr int kPlaceSearchMax = 32;         // ready items that an older one is compared with
constexpr uint64_t kTokensPerEntry = 1024;  // ties tokens to the log, so they also rise across a delete
constexpr DurationNs kNoDelay = 1;          // as the delay of a retry, where 0 means the back-off

}  // namespace

void Backlog::configure(const Settings& settings) {
  if (!std::exchange(state_.exists, true)) {
    const uint64_t used = rows_.check(last_deleted_id(object_));
    state_.generation = std::max(state_.generation, used != 0 ? kContinuesIds + used : object_.index());
    state_.last_id = state_.id_base();
    rows_.put(Table::end, {}, {});
  }
  if (settings.attempts_max != 0) state_.settings.attempts_max = settings.attempts_max;
  if (settings.items_max != 0) state_.settings.items_max = settings.items_max;
  if (settings.backoff != 0) state_.settings.backoff = settings.backoff;
  if (settings.dedup_window != 0) state_.settings.dedup_window = settings.dedup_window;
  if (settings.attempts_max == kAttemptsDefault && object_.cluster_version() >= kv::kClusterVersionKeptWork &&
      !rows_.get(Table::counted, {}))
    rows_.put(Table::counted, {}, {});
}

void Backlog::configure(const Configure& given) {
  configure(Settings{});
  Configure stored = configured();
  if (given.retry_for != 0) stored.retry_for = given.retry_for;
  if (given.dead_keys != DeadKeys::unchanged) stored.dead_keys = given.dead_keys;
  rows_.put(Table::configured, {}, codec::encode(stored));
}

Configure Backlog::configured() {
  return rows_.read<Configure>(Table::configured, {}).value_or(Configure{});
}

// A stated number of attempts wins over `retry_for`.
bool Backlog::has_attempts_left(const ItemRow& item) {
  if (item.attempt < state_.settings.attempts_max) return true;
  if (state_.settings.attempts_max != kAttemptsDefault || rows_.get(Table::counted, {})) return false;
  return item.attempt < attempts_within(configured().retry_for, state_.settings.backoff, kBackoffMax);
}

Result<> Backlog::check_space(const Put& put) const {
  const uint64_t items = state_.items();
  const uint64_t items_max = put.settings.items_max != 0 ? put.settings.items_max : state_.settings.items_max;
  if (items + put.items.size() > items_max) {
    return fail(
        Code::LIMIT_EXCEEDED,
        "queue {} is full: it has {} of at most {} items, including {} dead letters, and no space for {} "
        "more; take items or raise items_max",
        object_.name(), items, items_max, state_.dead, put.items.size());
  }
  const uint64_t ids_max = grown_limit(kDedupIdsMax, object_.capacity(), kDedupIdBytes);
  if (!put.dedup_id.empty() && state_.seen >= ids_max) {
    return fail(Code::LIMIT_EXCEEDED, "queue {} is full: it has {} deduplication ids; shorten dedup_window",
                object_.name(), ids_max);
  }
  return {};
}

Outcome Backlog::put(const Put& put) {
  const bool deduplicates = !put.dedup_id.empty() && !put.items.empty();
  const auto seen = deduplicates ? rows_.read<SeenRow>(Table::seen, put.dedup_id) : std::nullopt;
  if (seen && seen->expires > object_.now()) return {.first_id = seen->id};
  if (const Result<> space = check_space(put); !space) return {.refusal = space.error()};
  Bytes headers;
  if (put.headers && !put.headers->empty()) {
    if (const Result<> valid = module::check_headers(*put.headers); !valid) return {.refusal = valid.error()};
    headers = codec::encode(HeadersRow{*put.headers});
  }
  configure(put.settings);

  state_.last_id = std::max(state_.last_id, rows_.check(module::history_of(object_)).first_revision);
  const uint64_t first = state_.last_id + 1;
  for (const Bytes& data : put.items) {
    const uint64_t id = ++state_.last_id;
    ItemRow item{.size = data.size(), .key = put.key, .due = put.delay == 0 ? 0 : object_.now() + put.delay};
    if (data.size() <= lab_limit("queue-inline-bytes", kInlineBytesMax, 1)) {
      item.data = data;
    } else {
      rows_.put(Table::payload, sortable(id), data);
    }
    if (!headers.empty()) {
      rows_.put(Table::headers, sortable(id), headers);
      item.has_headers.emplace(true);
    }
    state_.bytes += data.size();
    admit(id, std::move(item));
  }
  if (deduplicates) {
    const SeenRow row{first, object_.now() + state_.settings.dedup_window};
    rows_.put(Table::seen, put.dedup_id, codec::encode(row));
    set_timer((row.expires / kSecond + 1) * kSecond, first, put.dedup_id);  // rounded, to share log entries
    ++state_.seen;
  }
  return {.first_id = first, .count = put.items.size()};
}

void Backlog::admit(uint64_t id, ItemRow item) {
  const std::string key = item.key;
  rows_.add(id, std::move(item));
  std::optional<List> behind = key.empty() ? std::nullopt : rows_.read<List>(Table::key, key);
  if (behind && !ASPEN_MUTANT("queue-ignores-keys")) {
    rows_.link(*behind, id);
    ++state_.blocked;
  } else {
    schedule(id, false);
  }
  if (!key.empty()) rows_.put(Table::key, key, codec::encode(behind.value_or(List{})));
}

// With `by_age`, the item goes in front of younger ones if that place is near the head.
void Backlog::schedule(uint64_t id, bool by_age) {
  if (const WallNs due = rows_.edit(id).due; due > object_.now()) {
    ++state_.delayed;
    set_timer(due, id);
    return;
  }
  if (ItemRow& item = rows_.edit(id); object_.cluster_version() >= kv::kClusterVersionAgeing)
    item.due = (by_age && item.due != 0 ? item.ready_since() : object_.now()) / kMillisecond;
  uint64_t before = by_age ? state_.ready.head : 0;
  for (int passed = 0; before != 0 && before < id; ++passed) {
    const ItemRow* older = passed < kPlaceSearchMax ? rows_.find(before) : nullptr;
    before = older != nullptr ? older->next : 0;
  }
  rows_.link(state_.ready, id, before);
}

Item Backlog::deliver(ClaimId taker) {
  const uint64_t id = state_.ready.head;
  rows_.unlink(state_.ready, id);
  ItemRow& item = rows_.edit(id);
  ASPEN_TEST_ASSERT(!rows_.ok() || item.token == 0);
  ++item.attempt;
  item.taker = taker;
  item.token = state_.last_token = std::max(state_.last_token + 1, object_.index() * kTokensPerEntry);
  ++state_.in_flight;
  Bytes data =
      item.data.size() == item.size ? item.data : rows_.get(Table::payload, sortable(id)).value_or("");
  ASPEN_TEST_ASSERT(!rows_.ok() || data.size() == item.size);
  Item delivered{id, std::move(data), item.key, item.attempt, item.token, item.reason};
  if (item.has_headers && (taker.number & kTakerReadsHeaders) != 0)
    delivered.headers = rows_.read<HeadersRow>(Table::headers, sortable(id)).value_or(HeadersRow{}).headers;
  return delivered;
}

void Backlog::settle(uint64_t id, const Settle& how) {
  ItemRow& item = rows_.edit(id);
  ASPEN_TEST_ASSERT(!rows_.ok() || (item.token != 0 && item.attempt > 0 && state_.in_flight > 0));
  item.token = 0;
  --state_.in_flight;
  if (how.action == Action::release) {
    --item.attempt;
    schedule(id, true);
    return;
  }
  item.reason = how.reason;
  if (how.action == Action::retry && ASPEN_MUTANT("queue-retry-drops-headers")) item.has_headers.reset();
  if (how.action == Action::retry && has_attempts_left(item)) {
    const DurationNs delay = how.delay != 0 ? how.delay : backoff(item.attempt);
    item.due = delay == kNoDelay ? 0 : object_.now() + delay;
    schedule(id, true);
    return;
  }
  ItemRow ended = rows_.remove(id);
  if (how.action == Action::ack) {
    drop_data(id, ended);
    ++state_.acked;
  } else {
    ended.has_headers.reset();
    rows_.put(Table::dead, sortable(id), codec::encode(ended));
    ++state_.dead;
    if (!ended.key.empty() && configured().dead_keys == DeadKeys::hold &&
        !ASPEN_MUTANT("queue-dead-letter-frees-key")) {
      rows_.put(Table::blocking, sortable(id), {});
      return;
    }
  }
  if (!ended.key.empty()) unblock(ended.key);
}

DurationNs Backlog::backoff(uint32_t attempt) const {
  const DurationNs first = state_.settings.backoff;
  if (first <= kNoDelay || attempt <= 1) return first;
  return rt::Backoff(first, std::max(first, kBackoffMax)).peek(attempt - 1);
}

void Backlog::unblock(const std::string& key) {
  List behind = rows_.read<List>(Table::key, key).value_or(List{});
  const uint64_t next = behind.head;
  if (next == 0) {
    rows_.erase(Table::key, key);
    return;
  }
  rows_.unlink(behind, next);
  rows_.put(Table::key, key, codec::encode(behind));
  ASPEN_TEST_ASSERT(!rows_.ok() || (state_.blocked > 0 && rows_.find(next)->key == key));
  --state_.blocked;
  schedule(next, true);
}

void Backlog::drop_data(uint64_t id, const ItemRow& item) {
  if (item.data.size() != item.size) rows_.erase(Table::payload, sortable(id));
  if (item.has_headers) rows_.erase(Table::headers, sortable(id));
  if (!ASPEN_MUTANT("queue-counts-erased-bytes")) state_.bytes -= item.size;
}

bool Backlog::redrive(uint64_t id, bool discard) {
  std::optional<ItemRow> item = rows_.read<ItemRow>(Table::dead, sortable(id));
  if (!item) return false;
  rows_.erase(Table::dead, sortable(id));
  --state_.dead;
  item->attempt = 0;
  if (rows_.get(Table::headers, sortable(id))) item->has_headers.emplace(true);
  const bool holds_key = !item->key.empty() && rows_.get(Table::blocking, sortable(id));
  if (holds_key) rows_.erase(Table::blocking, sortable(id));
  if (discard) {
    drop_data(id, *item);
    if (holds_key) unblock(item->key);
  } else if (holds_key) {
    rows_.add(id, *std::move(item));
    schedule(id, false);
  } else {
    admit(id, *std::move(item));
  }
  return true;
}

void Backlog::erase() {
  rows_.check(record_deleted_id(object_, state_.last_id));
  Bytes first = state_.sweep.empty() ? generation_prefix(object_.name(), state_.generation) : state_.sweep;
  state_ = {.generation = state_.generation + 1, .sweep = std::move(first)};
}

void Backlog::set_timer(WallNs time, uint64_t id, const std::string& dedup_id) {
  const Bytes timer = timer_of(time, id, dedup_id);
  rows_.put(Table::timer, timer, {});
  if (state_.first_timer.empty() || timer < state_.first_timer) state_.first_timer = timer;
}

// Timers are erased in order, so a scan from the first one meets no tombstones.
void Backlog::fire_timers(uint32_t count) {
  const auto due = [this] {
    return !state_.first_timer.empty() &&
           std::cmp_less_equal(from_sortable(state_.first_timer), object_.now());
  };
  for (; count > 0 && due(); --count) {
    const Bytes timer = state_.first_timer;
    const Bytes prefix = rows_.key(Table::timer);
    const auto next = rows_.check(object_.scan(prefix + timer + '\0', prefix_end(prefix), 1));
    state_.first_timer = next.empty() ? Bytes() : next[0].key.substr(prefix.size());
    rows_.erase(Table::timer, timer);
    const uint64_t id = from_sortable(timer.substr(sizeof(uint64_t)));
    if (const Bytes dedup_id = timer.substr(2 * sizeof(uint64_t)); dedup_id.empty()) {
      --state_.delayed;
      schedule(id, rows_.edit(id).attempt > 0);
    } else {
      --state_.seen;
      if (rows_.read<SeenRow>(Table::seen, dedup_id).value_or(SeenRow{}).id == id)
        rows_.erase(Table::seen, dedup_id);
    }
  }
}

void Backlog::sweep(uint32_t count) {
  const Bytes end = generation_prefix(object_.name(), state_.generation);
  for (const kv::KeyRecord& row : rows_.check(object_.scan(state_.sweep, end, count))) {
    rows_.check(object_.erase(row.key));
    state_.sweep = row.key;
  }
  if (rows_.check(object_.scan(state_.sweep, end, 1)).empty()) state_.sweep.clear();
}

void Backlog::maintain(uint32_t count) {
  for (uint32_t left = count; left > 0 && state_.orphans.size > 0; --left) {
    const uint64_t id = state_.orphans.tail;
    rows_.unlink(state_.orphans, id);
    settle(id, {.action = ASPEN_MUTANT("queue-drops-orphans") ? Action::ack : Action::retry,
                .delay = kNoDelay,
                .reason = "the taker ended or its visibility timeout expired"});
  }
  fire_timers(count);
  if (!state_.sweep.empty()) sweep(count);
}

WallNs Backlog::next_due() const {
  if (state_.orphans.size > 0 || !state_.sweep.empty()) return object_.now();
  return state_.first_timer.empty() ? 0 : static_cast<WallNs>(from_sortable(state_.first_timer));
}

}  // namespace aspen::coord::queue
