// Sends an event log (log.hpp): as its origin, or as a mirror of it.
#include "layers/mirror/feed.hpp"
#include "layers/mirror/log.hpp"
#include "layers/mirror/set.hpp"

namespace mirror {
namespace {

Halt log_halt(const string& cause) {
  return Halt(cause + "; `aspen mirror resume NAME --resync` replaces the copy");
}

Halt gap_at(uint64_t offset) {
  return log_halt("the source dropped the record " + std::to_string(offset) + " before it was copied");
}

class LogOrigin {
 public:
  explicit LogOrigin(Feed& feed) : feed_(feed), catalog_(feed.catalog), name_(feed.subject.name) {}

  void run() {
    try {
      begin();
      follow();
    } catch (const Error& error) {
      if (error.code == Code::kCompacted) throw gap_at(end_);
      if (error.code != Code::kNotFound || (id_ == 0 && !feed_.request.header.contains("offset"))) throw;
      throw log_halt("the source's log was deleted or recreated");
    }
  }

 private:
  static aspen::LogInfo inspect(const Catalog& catalog, const string& name) {
    aspen::LogInfo info = catalog.wait(catalog.node.event_log_get(name));
    if (info.leader.empty()) throw Error(Code::kUnavailable, "the source's log has no leader");
    return info;
  }

  void begin() {
    const aspen::LogInfo info = inspect(catalog_, name_);
    id_ = info.id;
    start_ = end_ = *first_ = info.first;
    // Before anything else, so that the mirror can tell a restored or recreated cluster.
    feed_.start(Json::object(), [catalog = catalog_, name = name_, first = first_, id = id_] {
      const aspen::LogInfo now = inspect(catalog, name);
      if (now.id != id) throw Error(Code::kNotFound, "the log was recreated");
      *first = now.first;
      return now.end;
    });
    if (!feed_.request.header.contains("offset"))
      return feed_.send({{{"type", "begin"}, {"offset", end_}, {"hash", hex_of(hash_)}, {"seal", seal()}}});
    const std::optional<Json> last = feed_.own_statement();
    if (!last || number(*last, "log") != id_) throw log_halt("the source's log was deleted or recreated");
    start_ = number(*last, "start");
    end_ = number(*last, "end");
    time_ns_ = number(*last, "time");
    hash_ = digest_from_hex(text(*last, "hash"));
    if (end_ > info.end || (end_ > std::max(start_, info.first) && time_of(end_ - 1) != time_ns_))
      throw log_halt("the source's log has lost records that were copied");
  }

  // A log that was recovered keeps its id and uses offsets again, but at a later time.
  uint64_t time_of(uint64_t offset) const {
    const aspen::LogReader reader =
        catalog_.wait(catalog_.node.event_log_read(name_, {.offset = offset, .count_max = 1, .log_id = id_}));
    return static_cast<uint64_t>(catalog_.wait(reader.next()).at(0).time.count());
  }

  void follow() {
    const aspen::LogReader reader =
        catalog_.wait(catalog_.node.event_log_read(name_, {.offset = end_, .follow = true, .log_id = id_}));
    for (auto next = reader.next({aspen::kForever});; confirm()) {
      feed_.check();
      string body;
      if (next.wait_for(kFeedPatience)) {
        const std::vector<aspen::LogRecord> records = next.get();
        next = reader.next({aspen::kForever});
        for (const aspen::LogRecord& record : records) {
          hash_ = hash_record(hash_, end_++, record.data);
          time_ns_ = static_cast<uint64_t>(record.time.count());
          put_bytes(body, record.data);
        }
      }
      if (!body.empty() || sealed_first_ != std::min(first_->load(), end_))
        feed_.send({{{"type", "records"}, {"seal", seal()}}, std::move(body)});
    }
  }

  // Also while the mirror is behind, since it may be promoted then.
  void confirm() {
    const std::optional<Feed::Mark> mark = feed_.mark();
    if (mark && (end_ >= mark->target || Clock::now() >= cursors_due_)) send_cursors();
    feed_.reached(mark, end_);
  }

  // The former origin still has these cursors, and cannot tell them from those that it never sent.
  Strings deleted_since_promotion(const Cursors& cursors) const {
    Strings deleted;
    const std::optional<aspen::Entry> row = catalog_.get(catalog_.promoted_key(name_));
    if (!row) return deleted;
    const Json promoted = layers::parse_json(row->value);
    if (number(promoted, "log") != id_) return deleted;
    for (const auto& [name, offset] : layers::field<Cursors>(promoted, "cursors")) {
      if (!cursors.contains(name)) deleted.push_back(name);
    }
    return deleted;
  }

  void send_cursors() {
    if (!feed_.request.header.contains("cursors")) return;
    cursors_due_ = Clock::now() + 1s;
    const Cursors cursors = cursors_of(catalog_, name_);
    const aspen::LogInfo info = inspect(catalog_, name_);
    if (info.id != id_) throw Error(Code::kNotFound, "the log was recreated");
    const string body = layers::json_text({{"cursors", cursors},
                                           {"deleted", deleted_since_promotion(cursors)},
                                           {"age_max_ns", info.age_max.count()},
                                           {"records_max", info.records_max},
                                           {"bytes_max", info.bytes_max}});
    if (std::exchange(cursors_, body) == body) return;
    const Json sealed = feed_.seal({{"log", id_}, {"start", start_}, {"cursors", hex_of(digest_of({body}))}});
    feed_.send({{{"type", "cursors"}, {"seal", sealed}}, body});
  }

  Json seal() {
    sealed_first_ = std::min(first_->load(), end_);
    return feed_.seal({{"log", id_},
                       {"start", start_},
                       {"first", sealed_first_},
                       {"end", end_},
                       {"hash", hex_of(hash_)},
                       {"time", time_ns_}});
  }

  Feed& feed_;
  const Catalog& catalog_;
  const string name_;
  const std::shared_ptr<std::atomic<uint64_t>> first_ = std::make_shared<std::atomic<uint64_t>>();
  uint64_t id_ = 0, start_ = 0, end_ = 0, time_ns_ = 0, sealed_first_ = 0;
  Digest hash_{};
  string cursors_;
  Clock::time_point cursors_due_;
};

class LogRelay {
 public:
  LogRelay(Feed& feed, const Definition& local)
      : feed_(feed),
        catalog_(feed.catalog),
        local_(local),
        key_(catalog_.state_key(local.name, "position")) {}

  void run() {
    Tail positions(catalog_, {.key = key_});
    Json position = sealed_position(catalog_, key_);
    feed_.start({{"latest", position.at("seal")}},
                [catalog = catalog_, key = key_] { return number(sealed_position(catalog, key), "end"); });
    sent_ = layers::field(feed_.request.header, "offset", number(position, "base"));
    if (!feed_.request.header.contains("offset")) {
      feed_.send({{{"type", "begin"},
                   {"offset", sent_},
                   {"hash", position.at("base_hash")},
                   {"seal", position.at("seal")}}});
    }
    send_up_to(position);
    for (;; confirm()) {
      feed_.check();
      const std::vector<aspen::WatchEvent> events = positions.take(kFeedPatience);
      if (std::ranges::any_of(events, &aspen::WatchEvent::deleted)) throw Reset();
      if (!events.empty()) send_up_to(layers::parse_json(events.back().entry.value));
    }
  }

 private:
  static Json sealed_position(const Catalog& catalog, const string& key) {
    const std::optional<aspen::Entry> row = catalog.get(key);
    Json position = row ? layers::parse_json(row->value) : Json::object();
    if (!position.contains("seal") || position.contains("staging"))
      throw Error(Code::kUnavailable, "the source's own mirror is still syncing");
    return position;
  }

  void confirm() {
    const std::optional<Feed::Mark> mark = feed_.mark();
    if (mark && feed_.request.header.contains("cursors")) {
      const Json row = catalog_.state(local_.name, "cursors");
      if (std::exchange(cursors_, row) != row && !row.empty())
        feed_.send({{{"type", "cursors"}, {"seal", row.at("seal")}}, text(row, "body")});
    }
    feed_.reached(mark, sent_);
  }

  void send_up_to(const Json& position) {
    const uint64_t end = number(position, "end");
    if (sent_ < number(position, "base")) throw gap_at(sent_);
    if (sent_ + 1 < end) {
      for (const aspen::Entry& row :
           catalog_.node.kv_scan({.start = milestone_key(catalog_, local_.name, sent_ + 1),
                                  .end = milestone_key(catalog_, local_.name, end)})) {
        send(position, layers::parse_json(row.value), std::stoull(row.key.substr(row.key.size() - 20)));
      }
    }
    if (sent_ <= end) send(position, position.at("seal"), end);
  }

  void send(const Json& position, const Json& seal, uint64_t end) {
    string body;
    read_mirrored(catalog_, local_.into, position, sent_, end,
                  [&](uint64_t, const string& record) { put_bytes(body, record); });
    feed_.send({{{"type", "records"}, {"seal", seal}}, std::move(body)});
    sent_ = end;
  }

  Feed& feed_;
  const Catalog& catalog_;
  const Definition& local_;
  const string key_;
  uint64_t sent_ = 0;
  Json cursors_;
};

}  // namespace

void feed_log(Feed& feed) {
  if (feed.relayed) return LogRelay(feed, *feed.relayed).run();
  LogOrigin(feed).run();
}

}  // namespace mirror
