// Keys, event logs and blobs.
#include "layers/console/request.hpp"
#include "layers/support/text.hpp"

namespace console {
namespace {

constexpr uint64_t kBlobReadBytesMax = 1 << 20;

Json entry_json(const aspen::Entry& entry, size_t bytes_max) {
  Json made = CONSOLE_FIELDS(entry, create_revision, mod_revision, version);
  set_bytes(made, "key", entry.key);
  made["value"] = value_json(entry.value, false, bytes_max);
  if (entry.lease != 0) made["lease"] = std::to_string(entry.lease);  // too large for JavaScript's numbers
  return made;
}

// The first key after all that have the prefix; empty if there is none.
std::string end_of(std::string prefix) {
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

struct Listing {
  std::vector<std::pair<std::string, bool>> names;  // keys, and folders if true
  uint64_t revision = 0;
  Json next;
};

// A folder costs one read, however many keys it has.
Listing list_names(const Request& r) {
  const std::string prefix = r.bytes("prefix");
  const size_t limit = r.limit();
  const std::optional<std::string> cursor = layers::from_hex(r.text("after"));
  if (!cursor) bad_request("`after` must be the `next` of the page before");
  aspen::RangeOptions range{.timeout = r.timeout,
                            .start = std::max(prefix, *cursor),
                            .end = end_of(prefix),
                            .limit = limit + 1,
                            .keys_only = true};
  Listing listing;
  for (bool more = true; more && (range.end.empty() || range.start < range.end);) {
    const aspen::Page page = r.wait(r.node.kv_range(range));
    if (listing.revision == 0) listing.revision = range.revision = page.revision;
    for (const aspen::Entry& entry : page.entries) {
      if (entry.key < range.start) continue;
      if (listing.names.size() == limit) {
        listing.next = layers::to_hex(range.start);
        return listing;
      }
      const size_t slash = r.flag("folders") ? entry.key.find('/', prefix.size()) : entry.key.npos;
      const bool folder = slash != entry.key.npos;
      listing.names.emplace_back(folder ? entry.key.substr(0, slash + 1) : entry.key, folder);
      range.start = folder ? end_of(listing.names.back().first) : entry.key + '\0';
    }
    if (page.entries.empty() && page.more)
      range.continuation = page.continuation;
    else
      range.continuation.clear();
    more = page.more;
  }
  return listing;
}

Json keys(const Request& r) {
  const Listing listing = list_names(r);
  std::deque<aspen::Op<std::optional<aspen::Entry>>> reads;
  for (const auto& [name, folder] : listing.names) {
    if (!folder) reads.push_back(r.node.kv_get(name, {.timeout = r.timeout, .revision = listing.revision}));
  }
  Json items = Json::array();
  for (const auto& [name, folder] : listing.names) {
    if (folder) {
      items.push_back({{"folder", true}});
      set_bytes(items.back(), "key", name);
      continue;
    }
    if (const std::optional<aspen::Entry> entry = r.wait(reads.front()))
      items.push_back(entry_json(*entry, kPreviewBytes));
    reads.pop_front();
  }
  Json page = page_json(std::move(items), listing.next);
  page["revision"] = listing.revision;
  return page;
}

Json get_key(const Request& r) {
  const std::string key = r.bytes("key");
  const auto entry = r.wait(r.node.kv_get(key, {.timeout = r.timeout, .revision = r.number("revision")}));
  if (!entry)
    throw aspen::Error(aspen::Code::kNotFound, "there is no key `" + layers::display(key, 200) + "`");
  return entry_json(*entry, kValueBytesMax);
}

Json put_key(const Request& r) {
  const std::string key = r.bytes("key"), value = r.value("").data;
  const uint64_t expected = r.number("if_revision");
  const aspen::If condition = expected == 0 ? aspen::If::absent() : aspen::If::revision(expected);
  const aspen::Outcome outcome =
      r.wait(r.has("if_revision") ? r.node.kv_cas(key, condition, value, {r.timeout})
                                  : r.node.kv_put(key, value, {r.timeout}));
  if (!outcome.succeeded) throw Refusal(412, "CONDITION_FAILED", "the key has changed; read it again");
  return {{"revision", outcome.revision}};
}

Json delete_key(const Request& r) {
  const aspen::Outcome outcome = r.wait(r.node.kv_delete(r.bytes("key"), {r.timeout}));
  return CONSOLE_FIELDS(outcome, revision, existed);
}

// Only the last event of a revision has an id, so a reconnecting EventSource misses none.
// While the prefix is quiet, the id follows the store, so that it is not compacted.
EventSource watch_keys(const Request& r) {
  const auto watch = std::make_shared<aspen::Watch>(
      r.wait(r.node.watch_open({.timeout = r.timeout,
                                .prefix = r.bytes("prefix"),
                                .revision = r.has("after") ? r.number("after") + 1 : 0,
                                .progress = 1s})));
  const auto next = std::make_shared<std::optional<aspen::Op<aspen::WatchBatch>>>();
  return [watch, next, opened = false]() mutable -> std::optional<std::string> {
    if (!std::exchange(opened, true)) return "id: " + std::to_string(watch->opened_at()) + "\n\n";
    if (!*next) next->emplace(watch->next());
    if (!(*next)->wait_for(kTick)) return "";
    const auto [events, revision] = std::exchange(*next, std::nullopt)->get();
    if (events.empty()) return "id: " + std::to_string(revision) + "\n\n";
    std::string text;
    for (size_t i = 0; i < events.size(); ++i) {
      const aspen::WatchEvent& event = events[i];
      Json made = event.deleted ? Json::object() : entry_json(event.entry, kValueBytesMax);
      set_bytes(made, "key", event.entry.key);
      made["revision"] = event.revision, made["deleted"] = event.deleted;
      const bool last = i + 1 == events.size() || events[i + 1].revision != event.revision;
      text += event_text("message", made, last ? std::to_string(event.revision) : "");
    }
    return text;
  };
}

Json log_json(const aspen::LogInfo& log) {
  Json made = CONSOLE_FIELDS(log, name, first, end, bytes, replicas, leader, nodes);
  made["id"] = std::to_string(log.id);
  return made;
}

Json logs(const Request& r) {
  return page_by_name(r, "name", [&r](const std::string& after) {
    return json_list(r.wait(r.node.event_log_list(after, {.timeout = r.timeout})), log_json);
  });
}

Json log_records(const Request& r) {
  const std::string name = r.text("name");
  const aspen::LogInfo log = r.wait(r.node.event_log_get(name, {.timeout = r.timeout}));
  if (r.has("id") && r.text("id") != std::to_string(log.id))
    throw aspen::Error(aspen::Code::kNotFound,
                       "the log `" + name + "` was deleted and made again; read it anew");
  const size_t limit = r.limit();
  const uint64_t from = std::max(log.first, r.number("from", log.end - std::min<uint64_t>(log.end, limit)));
  Json items = Json::array();
  if (from < log.end) {
    const aspen::LogReader reader = r.wait(r.node.event_log_read(
        name,
        {.timeout = r.timeout, .offset = from, .count_max = static_cast<uint32_t>(limit), .log_id = log.id}));
    for (bool more = true; more && items.size() < limit;) {
      const std::vector<aspen::LogRecord> records = r.wait(reader.next({.timeout = r.timeout}));
      more = !records.empty();
      for (size_t i = 0; i < records.size() && items.size() < limit; ++i) {
        items.push_back({{"offset", records[i].offset},
                         {"time_ms", records[i].time / 1ms},
                         {"value", value_json(records[i].data, false, kPreviewBytes)}});
      }
    }
  }
  const uint64_t end = from + items.size();
  Json page = page_json(std::move(items), end < log.end ? Json(end) : Json());
  page["log"] = log_json(log);
  page["cursors"] = json_list(r.wait(r.node.event_log_cursors(name, {.timeout = r.timeout})),
                              [](const auto& cursor) { return CONSOLE_FIELDS(cursor, name, offset); });
  return page;
}

Json blob_json(const aspen::BlobInfo& blob) {
  return CONSOLE_FIELDS(blob, digest, size, replicas, holders, pins);
}

Json blobs(const Request& r) {
  return page_by_name(r, "digest", [&r](const std::string& after) {
    return json_list(r.wait(r.node.blob_list(after, {r.timeout})), blob_json);
  });
}

Json read_blob(const Request& r) {
  const uint64_t length = r.number("length", kBlobReadBytesMax);
  if (length == 0 || length > kBlobReadBytesMax)
    bad_request("`length` must be 1 to " + std::to_string(kBlobReadBytesMax));
  // A few bytes more, so that a text is cut between characters.
  const std::string bytes =
      r.wait(r.node.blob_get(r.text("digest"), r.number("offset"), length + 4, {r.timeout}));
  Json made = blob_json(r.wait(r.node.blob_stat(r.text("digest"), {r.timeout})));
  made["value"] = value_json(bytes, false, length);
  made["value"]["size"] = made["size"];
  return made;
}

}  // namespace

void add_data_routes(Routes& routes) {
  routes.insert(routes.end(),
                {
                    {"keys/list", kReads, "prefix? prefix_base64? folders:flag? after? limit:number?", keys},
                    {"keys/get", kReads, "key? key_base64? revision:number?", get_key},
                    {"keys/put", kWrites, "key? key_base64? VALUE if_revision:number?", put_key},
                    {"keys/delete", kWrites, "key? key_base64?", delete_key},
                    {"keys/watch", kReads, "prefix? prefix_base64? after:number?", {}, watch_keys},
                    {"logs/list", kReads, "prefix? after? limit:number?", logs},
                    {"logs/read", kReads, "name id? from:number? limit:number?", log_records},
                    {"blobs/list", kReads, "after? limit:number?", blobs},
                    {"blobs/read", kReads, "digest offset:number? length:number?", read_blob},
                });
}

}  // namespace console
