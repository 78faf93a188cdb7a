// Sends keys and pins: as their origin, which signs them, or as a mirror, which passes on its origin's seals.
#include <semaphore>

#include "layers/mirror/comparison.hpp"
#include "layers/mirror/expiries.hpp"
#include "layers/mirror/feed.hpp"
#include "layers/mirror/set.hpp"

namespace mirror {
namespace {

constexpr size_t kChangesPerSeal = 1000;
// An idle mirror's position must move too, or it would fall out of the source's history.
constexpr Duration kIdleSealPeriod = 10s;

// Limits the snapshots of a process, and so its temporary files.
class SnapshotTurn {
 public:
  explicit SnapshotTurn(Feed& feed) {
    while (!free_.try_acquire_for(kFeedPatience)) feed.check();
  }
  SnapshotTurn(const SnapshotTurn&) = delete;
  ~SnapshotTurn() { free_.release(); }

 private:
  static inline std::counting_semaphore<> free_{8};
};

void send_differences(Feed& feed, const Snapshot& snapshot) {
  Comparison comparison(snapshot);
  while (!comparison.done()) {
    feed.send({{{"type", "ranges"}}, comparison.describe()});
    comparison.settle(feed.receive().expect("verdicts").body);
  }
  Message entries{{{"type", "entries"}}};
  for (const auto& [begin, end] : comparison.differences()) {
    for (size_t i = begin; i < end; ++i) {
      put_change(entries.body, snapshot.entry(i));
      if (entries.body.size() < kMiB / 2) continue;
      feed.send(entries);
      entries.body.clear();
    }
  }
  feed.send(entries);
}

string salt_of(const Feed& feed) {
  return layers::from_hex(text(feed.request.header, "salt")).value_or("");
}

// The changes since the last seal.
class Outbox {
 public:
  void add(const Change& change) {
    put_change(body_, change);
    ++count_;
    if (body_.size() > kMessageBytesMax / 2) throw Reset();
  }
  void add(const Area& area, const aspen::WatchEvent& event) {
    add({area.entry_key(event.entry.key),
         event.deleted ? std::nullopt : std::optional<string_view>(event.entry.value)});
  }
  bool empty() const { return count_ == 0; }
  bool full() const { return count_ >= kChangesPerSeal || body_.size() >= kMiB; }
  // `cursor` is this cluster's revision, from which the mirror can resume.
  void send(Feed& feed, const Json& seal, uint64_t cursor) {
    feed.send({{{"type", "changes"}, {"seal", seal}, {"cursor", cursor}, {"count", std::exchange(count_, 0)}},
               std::exchange(body_, {})});
  }

 private:
  string body_;
  size_t count_ = 0;
};

class SetOrigin {
 public:
  explicit SetOrigin(Feed& feed)
      : feed_(feed),
        catalog_(feed.catalog),
        keys_{kKeyTag, feed.subject.name},
        expiries_(catalog_, feed.request.header.contains("expiries")) {}

  void run() {
    // The mirror keeps the hash's state, and the seal proves it. Pins have no history to resume from.
    const std::optional<Json> last = feed_.own_statement();
    const bool resumed =
        last && !feed_.subject.has_pins() && SetHash(feed_.request.body).hex() == text(*last, "hash");
    feed_.start({{"resumed", resumed}}, [catalog = catalog_] { return current_revision(catalog); });
    if (resumed) {
      hash_ = SetHash(feed_.request.body);
      revision_ = number(*last, "revision");
      if (expiries_.active() && text(*last, "expiries") != SetHash().hex()) find_leases();
    } else {
      compare();
    }
    send_seal();
    follow();
  }

 private:
  void find_leases() {
    for (const aspen::Entry& row : catalog_.node.kv_scan(
             {.prefix = keys_.prefix, .keys_only = true, .revision = revision_}, catalog_.stop))
      expiries_.move_key(row.key.substr(keys_.prefix.size()), 0, row.lease);
  }

  void compare() {
    const SnapshotTurn turn(feed_);
    Snapshot snapshot(salt_of(feed_), true);
    revision_ = current_revision(catalog_);
    if (feed_.subject.has_pins()) pins_ = list_pins(catalog_, feed_.subject);
    for (const auto& [pin, expires_ms] : pins_) {
      snapshot.add(pin, "");
      expiries_.set_pin(pin, expires_ms);
    }
    if (feed_.subject.has_keys()) {
      scan_area(catalog_, keys_, revision_, [&](string_view key, const aspen::Entry& row) {
        snapshot.add(key, row.value);
        expiries_.move_key(key.substr(1), 0, row.lease);
      });
    }
    snapshot.finish();
    hash_ = snapshot.hash();
    send_differences(feed_, snapshot);
  }

  void follow() {
    std::optional<Tail> tail;
    if (feed_.subject.has_keys()) {
      tail.emplace(catalog_, aspen::WatchOptions{.prefix = keys_.prefix,
                                                 .revision = revision_ + 1,
                                                 .previous = true,
                                                 .progress = kFeedPatience});
    }
    for (;;) {
      if (!tail) rest(kFeedPatience, catalog_.stop);
      feed_.check();
      const std::optional<Feed::Mark> mark = feed_.mark();
      if (tail) {
        do {
          for (const aspen::WatchEvent& event : tail->take(kFeedPatience)) add(event);
          revision_ = std::max(revision_, tail->revision());
        } while (tail->ready() && !outbox_.full());
      } else if (mark) {
        revision_ = std::max(revision_, mark->target);
      }
      const Clock::time_point began = Clock::now();
      // After the keys, so that the pins include every blob that those name.
      if (feed_.subject.has_pins() && (mark || !outbox_.empty())) add_pins();
      const Duration listing = Clock::now() - began;
      if (mark) expiries_.find_renewals();
      if (!outbox_.empty() || expiries_.changed() || Clock::now() - sealed_at_ > kIdleSealPeriod) send_seal();
      feed_.reached(mark, revision_);
      if (feed_.subject.has_pins()) rest(4 * listing, catalog_.stop);
    }
  }

  void add(const aspen::WatchEvent& event) {
    if (event.revision != revision_ && outbox_.full()) {
      if (feed_.subject.has_pins()) add_pins();
      send_seal();
    }
    revision_ = event.revision;
    const string key = keys_.entry_key(event.entry.key);
    if (event.previous) hash_.remove(hash_entry(key, event.previous->value));
    if (!event.deleted) hash_.add(hash_entry(key, event.entry.value));
    expiries_.move_key(string_view(key).substr(1), event.previous ? event.previous->lease : 0,
                       event.deleted ? 0 : event.entry.lease);
    outbox_.add(keys_, event);
  }

  void add_pins() {
    Pins now = list_pins(catalog_, feed_.subject);
    for (const auto& [pin, expires_ms] : now) {
      expiries_.set_pin(pin, expires_ms);
      if (pins_.erase(pin) == 1) continue;
      hash_.add(hash_entry(pin, ""));
      outbox_.add({pin, ""});
    }
    for (const auto& [pin, expires_ms] : std::exchange(pins_, std::move(now))) {
      expiries_.set_pin(pin, 0);
      hash_.remove(hash_entry(pin, ""));
      outbox_.add({pin, std::nullopt});
    }
  }

  void send_seal() {
    for (const auto& [key, value] : expiries_.take_updates()) outbox_.add({key, value});
    Json statement{{"revision", revision_}, {"hash", hash_.hex()}};
    if (expiries_.active()) statement["expiries"] = expiries_.hash();
    outbox_.send(feed_, feed_.seal(std::move(statement)), revision_);
    sealed_at_ = Clock::now();
  }

  Feed& feed_;
  const Catalog& catalog_;
  const Area keys_;
  SetHash hash_;
  uint64_t revision_ = 0;
  Pins pins_;
  ExpiryTable expiries_;
  Outbox outbox_;
  Clock::time_point sealed_at_;
};

// Each revision of the local position has the seal of the local rows at that revision.
class SetRelay {
 public:
  SetRelay(Feed& feed, const Definition& local)
      : feed_(feed),
        catalog_(feed.catalog),
        areas_(areas_of(catalog_, local)),
        position_key_(catalog_.state_key(local.name, "position")) {
    if (feed.request.header.contains("expiries")) areas_.push_back(expiry_area(catalog_, local));
  }

  void run() {
    const Json& request = feed_.request.header;
    const bool resumed = text(request, "cursor_network") == feed_.identity.network();
    feed_.start({{"resumed", resumed}}, [catalog = catalog_, key = position_key_] {
      const std::optional<aspen::Entry> row = catalog.get(key);
      return row ? row->mod_revision : UINT64_MAX;
    });
    cursor_ = resumed ? number(request, "cursor") : compare();
    if (resumed) add_expiries(cursor_);
    follow();
  }

 private:
  static Json seal_of(const aspen::Entry& position) {
    return layers::parse_json(position.value).value("seal", Json());
  }

  void add_expiries(uint64_t revision) {
    if (areas_.back().tag != kExpiryTag) return;
    scan_area(catalog_, areas_.back(), revision,
              [&](string_view key, const aspen::Entry& row) { outbox_.add({key, row.value}); });
  }

  uint64_t compare() {
    const SnapshotTurn turn(feed_);
    const uint64_t revision = current_revision(catalog_);
    const auto position = catalog_.wait(catalog_.node.kv_get(position_key_, {.revision = revision}));
    if (!position || seal_of(*position).is_null())
      throw Error(Code::kUnavailable, "the source's own mirror is still syncing");
    Snapshot snapshot(salt_of(feed_), true);
    for (const Area& area : areas_) {
      if (area.tag == kExpiryTag) continue;
      scan_area(catalog_, area, revision,
                [&](string_view key, const aspen::Entry& row) { snapshot.add(key, row.value); });
    }
    add_expiries(revision);
    snapshot.finish();
    send_differences(feed_, snapshot);
    outbox_.send(feed_, seal_of(*position), revision);
    return revision;
  }

  void follow() {
    Tail positions(catalog_, {.key = position_key_, .revision = cursor_ + 1});
    std::vector<Tail> tails;
    std::vector<std::deque<aspen::WatchEvent>> events(areas_.size());
    tails.reserve(areas_.size());
    for (const Area& area : areas_) {
      tails.emplace_back(
          catalog_,
          aspen::WatchOptions{.prefix = area.prefix, .revision = cursor_ + 1, .progress = kFeedPatience});
    }
    for (;; feed_.reached(feed_.mark(), cursor_)) {
      feed_.check();
      for (const aspen::WatchEvent& position : positions.take(kFeedPatience)) {
        if (position.deleted) throw Reset();
        const Json fields = layers::parse_json(position.entry.value);
        for (size_t i = 0; i < areas_.size(); ++i) {
          while (tails[i].ready() && events[i].empty())
            std::ranges::move(tails[i].take(0s), std::back_inserter(events[i]));
          // Waiting for an idle watch would delay every change.
          if (areas_[i].tag != kExpiryTag || fields.value("wrote_expiries", false))
            collect(areas_[i], tails[i], events[i], position.revision);
        }
        const Json seal = fields.value("seal", Json());
        if (!seal.is_null()) outbox_.send(feed_, seal, cursor_ = position.revision);
      }
    }
  }

  void collect(const Area& area, Tail& tail, std::deque<aspen::WatchEvent>& events, uint64_t revision) {
    for (;; feed_.check()) {
      for (; !events.empty() && events.front().revision <= revision; events.pop_front())
        outbox_.add(area, events.front());
      if (tail.revision() >= revision) return;
      std::ranges::move(tail.take(kFeedPatience), std::back_inserter(events));
    }
  }

  Feed& feed_;
  const Catalog& catalog_;
  std::vector<Area> areas_;
  const string position_key_;
  uint64_t cursor_ = 0;
  Outbox outbox_;
};

}  // namespace

void feed_set(Feed& feed) {
  if (feed.relayed) return SetRelay(feed, *feed.relayed).run();
  SetOrigin(feed).run();
}

}  // namespace mirror
