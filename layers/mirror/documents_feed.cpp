// Sends documents (documents.hpp).
#include "layers/mirror/documents.hpp"
#include "layers/mirror/feed.hpp"
#include "layers/mirror/set.hpp"

namespace mirror {
namespace {

constexpr uint64_t kHopsMax = 16;  // also ends a route that only goes round in a ring
constexpr size_t kStatedRowsBytesMax = 16 << 10;

class DocsFeed {
 public:
  explicit DocsFeed(Feed& feed)
      : feed_(feed), catalog_(feed.catalog), puller_(text(feed.request.header, "puller")) {
    for (Decoder in(feed.request.body); !in.done();) {
      const string name(in.bytes());
      sent_[name] = layers::parse_json(in.bytes());
      unlisted_.insert(name);
    }
  }

  void run() {
    load_docs(catalog_, "the source");
    feed_.start(Json::object(), [] { return 0; });
    send_upstream();
    const aspen::PluginStream watch = watch_docs(catalog_, feed_.subject.name);
    for (auto next = watch.next({aspen::kForever});; feed_.check()) {
      const std::optional<Feed::Mark> mark = feed_.mark();
      if (next.wait_for(kFeedPatience)) {
        const std::vector<aspen::PluginBody> events = next.get();
        if (events.empty()) throw Error(Code::kUnavailable, "the source's watch of documents ended");
        next = watch.next({aspen::kForever});
        if (opposites_.empty()) send_upstream();  // a new mirror of the puller must recognise its first echo
        for (const aspen::PluginBody& event : events) handle(Json::parse(event.data));
      }
      if (!mark || !listed_ || next.done()) continue;
      send_upstream();
      send_tombstones();
      feed_.reached(mark, 0);
    }
  }

 private:
  string rows_of(const string& mirror) const { return catalog_.state_key(mirror, "docs/"); }

  void send_upstream() {
    if (puller_.empty()) return;
    std::map<std::pair<string, string>, uint64_t> shortest;
    std::map<string, Tail> former = std::exchange(opposites_, {});
    for (const Definition& each : catalog_.definitions()) {
      if (each.kind != "docs" || !overlap(each.into, feed_.subject.name)) continue;
      const std::optional<aspen::Entry> source = catalog_.get(catalog_.state_key(each.name, "origin"));
      if (!source) continue;
      Upstream routes = catalog_.state(each.name, "upstream").value("routes", Upstream());
      routes.emplace_back(source->value, each.into, 0);
      for (const auto& [cluster, prefix, hops] : routes) {
        if (hops >= kHopsMax || !overlap(prefix, each.into) || !overlap(prefix, feed_.subject.name)) continue;
        uint64_t& least =
            shortest.try_emplace({cluster, std::max(prefix, each.into)}, kHopsMax).first->second;
        least = std::min(least, hops + 1);
      }
      if (source->value == puller_ && !opposites_.insert(former.extract(each.name)).inserted)
        follow_rows(each.name);
    }
    Upstream routes;
    for (const auto& [route, hops] : shortest) {
      if (routes.size() < kUpstreamMax) routes.emplace_back(route.first, route.second, hops);
    }
    const string body = Json{{"routes", routes}}.dump();
    if (std::exchange(upstream_, body) != body) feed_.send({{{"type", "upstream"}}, body});
  }

  void follow_rows(const string& mirror) {
    const string rows = rows_of(mirror), prefix = rows + feed_.subject.name;
    opposites_.try_emplace(mirror, catalog_, aspen::WatchOptions{.prefix = prefix, .no_deletes = true});
    for (const aspen::Entry& row : catalog_.node.kv_scan({.prefix = prefix, .keys_only = true}))
      unchecked_.insert(row.key.substr(rows.size()));
  }

  // For documents that came from the puller, and were deleted before it saw them here.
  void send_tombstones() {
    for (auto& [mirror, tail] : opposites_) {
      while (tail.ready()) {
        for (const aspen::WatchEvent& event : tail.take(0s))
          unchecked_.insert(event.entry.key.substr(rows_of(mirror).size()));
      }
    }
    for (const string& name : std::exchange(unchecked_, {})) {
      Json statement{{"document", name}};
      if (!sent_.contains(name) && state_rows(statement) && statement.contains("buried")) send(statement, "");
    }
  }

  // What this cluster's mirrors have taken from the puller's document, or are taking. The second kind has a
  // `name`.
  std::vector<Json> rows_about(const string& name) const {
    std::vector<Json> rows;
    for (const auto& [mirror, tail] : opposites_) {
      if (Json merging = catalog_.state(mirror, "merging"); text(merging, "name") == name)
        rows.push_back(std::move(merging));
      if (Json row = catalog_.state(mirror, "docs/" + name); !row.empty()) rows.push_back(std::move(row));
    }
    return rows;
  }

  // Adds `merged`, `buried` and `overtaken`. `rows_before` were read before the statement's changes. False if
  // the document was deleted or made since, so that an event follows.
  bool state_rows(Json& statement, const std::vector<Json>& rows_before = {}) const {
    if (opposites_.empty()) return true;
    const string name = text(statement, "document");
    const std::vector<Json> rows = rows_about(name);
    Json local;  // read after the rows, or a new row would look like a tombstone
    try {
      local = call_docs(catalog_, "info", {{"name", name}});
    } catch (const Error& error) {
      if (error.code != Code::kCorrupt) throw;
      return false;
    }
    Json stated = Json::object();
    for (const Json& row : rows)
      stated[!row.contains("name") && is_tombstone(row, local) ? "buried" : "merged"].push_back(
          version_of(row));
    if (stated.dump().size() <= kStatedRowsBytesMax) statement.update(stated);
    if (!statement.contains("version")) return local.is_null();
    if (local.is_null() || local.at("id") != statement["version"].at("id")) return false;
    if (rows != rows_before && version_of(local) != statement["version"]) statement["overtaken"] = true;
    return true;
  }

  void send_deletion(const string& name) {
    Json statement{{"document", name}};
    if (state_rows(statement)) send(statement, "");
  }

  void handle(const Json& event) {
    if (event.contains("synced")) {
      for (const string& name : std::exchange(unlisted_, {})) send_deletion(name);
      listed_ = true;
      return;
    }
    const string name = text(event, "name");
    unlisted_.erase(name);
    if (event.contains("deleted")) return send_deletion(name);
    const auto known = sent_.find(name);
    if (known != sent_.end() && known->second == version_of(event)) return;
    Json request{{"name", name}};
    const bool partial = known != sent_.end() && known->second.at("id") == event.at("id");
    if (partial) request["since"] = known->second.at("heads");
    const std::vector<Json> rows_before = rows_about(name);
    Json changes;
    try {
      changes = call_docs(catalog_, "changes", request);
    } catch (const Error& error) {
      if (error.code != Code::kCorrupt) throw;
      return send({{"document", name}, {"damaged", layers::display(error.what(), 1000)}}, "");
    }
    if (changes.is_null() || changes.at("id") != event.at("id")) return;  // a further event follows
    Json statement{{"document", name}, {"version", version_of(changes)}, {"partial", partial}};
    if (state_rows(statement, rows_before))
      send(statement, layers::from_base64(text(changes, "data")).value_or(""));
  }

  // A statement with neither a version nor `damaged` is a deletion.
  void send(Json statement, string data) {
    const string name = text(statement, "document");
    if (statement.contains("version")) {
      sent_[name] = statement["version"];
    } else {
      sent_.erase(name);
    }
    statement["hash"] = hex_of(digest_of({data}));
    feed_.send({{{"type", "document"}, {"seal", feed_.seal(std::move(statement))}}, std::move(data)});
  }

  Feed& feed_;
  const Catalog& catalog_;
  const string puller_;  // its id and network; empty for an earlier release
  Versions sent_;
  std::set<string> unlisted_;
  bool listed_ = false;
  string upstream_;
  std::map<string, Tail> opposites_;  // this cluster's mirrors of the puller, with the changes of their rows
  std::set<string> unchecked_;        // documents whose rows may be tombstones
};

}  // namespace

void feed_docs(Feed& feed) {
  DocsFeed(feed).run();
}

}  // namespace mirror
