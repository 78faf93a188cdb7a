// Automerge documents, through the methods of the plug-in `docs`. Both clusters may edit, so each signs what
// it sends, and a mirror merges it.
//
// The row docs/NAME has the {id, heads} that were last pulled, and the request lists those rows. Merging is
// idempotent, so the row is written after it.
#include <set>

#include "layers/mirror/feed.hpp"
#include "layers/mirror/pull.hpp"

namespace mirror {
namespace {

using Versions = std::map<string, Json>;

constexpr Duration kRefusalRetryPeriod = 1min;

void load_docs(const Catalog& catalog, const string& where) {
  try {
    catalog.wait(catalog.node.plugin_load("docs", {.settings = {{"prefix", catalog.docs_prefix}}}));
  } catch (const Error& error) {
    if (error.code != Code::kUnsupported) throw;
    throw Halt(where + " cannot load the documents layer: " + error.what());
  }
}

// Null if there is no such document.
Json call_docs(const Catalog& catalog, const string& method, const Json& request) {
  try {
    return Json::parse(
        catalog.wait(catalog.node.plugin_call("docs." + method, request.dump(), true, {.timeout = 2min}))
            .data);
  } catch (const Error& error) {
    if (error.code != Code::kNotFound) throw;
    return nullptr;
  }
}

Json version_of(const Json& info) {
  return {{"id", info.at("id")}, {"heads", info.at("heads")}};
}

class DocsFeed {
 public:
  explicit DocsFeed(Feed& feed) : feed_(feed), catalog_(feed.catalog) {
    for (Decoder in(feed.request.body); !in.done();) {
      const string name(in.bytes());
      sent_[name] = layers::parse_json(in.bytes());
      unlisted_.insert(name);
    }
  }

  void run() {
    load_docs(catalog_, "the source");
    feed_.start(Json::object(), [] { return 0; });
    const aspen::PluginStream watch = catalog_.wait(catalog_.node.plugin_call_stream(
        "docs.watch_all", Json{{"prefix", feed_.subject.name}}.dump(), true));
    for (auto next = watch.next({aspen::kForever});; feed_.check()) {
      const std::optional<Feed::Mark> mark = feed_.mark();
      if (next.wait_for(kFeedPatience)) {
        const std::vector<aspen::PluginBody> events = next.get();
        if (events.empty()) throw Error(Code::kUnavailable, "the source's watch of documents ended");
        next = watch.next({aspen::kForever});
        for (const aspen::PluginBody& event : events) handle(Json::parse(event.data));
      }
      if (listed_ && !next.done()) feed_.reached(mark, 0);
    }
  }

 private:
  void handle(const Json& event) {
    if (event.contains("synced")) {
      for (const string& name : std::exchange(unlisted_, {})) send({{"document", name}}, "");
      listed_ = true;
      return;
    }
    const string name = text(event, "name");
    unlisted_.erase(name);
    if (event.contains("deleted")) return send({{"document", name}}, "");
    const auto known = sent_.find(name);
    if (known != sent_.end() && known->second == version_of(event)) return;
    Json request{{"name", name}};
    const bool partial = known != sent_.end() && known->second.at("id") == event.at("id");
    if (partial) request["since"] = known->second.at("heads");
    Json changes;
    try {
      changes = call_docs(catalog_, "changes", request);
    } catch (const Error& error) {
      if (error.code != Code::kCorrupt) throw;
      return send({{"document", name}, {"damaged", layers::display(error.what(), 1000)}}, "");
    }
    if (changes.is_null() || changes.at("id") != event.at("id")) return;  // a further event follows
    send({{"document", name}, {"version", version_of(changes)}, {"partial", partial}},
         layers::from_base64(text(changes, "data")).value_or(""));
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
  Versions sent_;
  std::set<string> unlisted_;
  bool listed_ = false;
};

class DocsMirror {
 public:
  explicit DocsMirror(Pull& pull) : pull_(pull), catalog_(pull.catalog), rows_(pull.term.key("docs/")) {}

  void run() {
    load_docs(catalog_, "this runner");
    string listing;
    for (const aspen::Entry& row : catalog_.node.kv_scan({.prefix = rows_})) {
      const string name = row.key.substr(rows_.size());
      pulled_[name] = layers::parse_json(row.value);
      put_bytes(listing, name);
      put_bytes(listing, row.value);
    }
    pull_.open(Json::object(), std::move(listing));
    pull_.syncing();
    pull_.term.progress.update([](Status& status) { status.behind = 0; });
    for (Clock::time_point retry_at;;) {
      const Message message = pull_.receive();
      if (refused_.empty()) retry_at = Clock::now() + kRefusalRetryPeriod;
      if (message.is("beat")) {
        // A local repair causes no message. This beat says that the source has sent all that it has.
        if (message.header.contains("age_ms") && Clock::now() > retry_at) throw Reset();
        continue;
      }
      const Json statement = pull_.accept(message.expect("document").header.at("seal"));
      const string name = text(statement, "document");
      if (text(statement, "hash") != hex_of(digest_of({message.body})) ||
          !name.starts_with(pull_.definition.into))
        throw Halt("refused: the document " + ticked(name) + " does not match its signature, or the prefix");
      refused_.erase(name);
      try {
        apply(name, statement, message.body);
      } catch (const Error& error) {
        if (error.code != Code::kBadRequest && error.code != Code::kLimitExceeded &&
            error.code != Code::kCorrupt)
          throw;
        refused_[name] = "cannot merge the document " + ticked(name) + ": " + error.what();
      }
      pull_.problem = refused_.empty() ? "" : refused_.begin()->second;
      pull_.term.progress.update([&](Status& status) { status.behind = refused_.size(); });
    }
  }

 private:
  void apply(const string& name, const Json& statement, const string& data) {
    if (statement.contains("damaged"))
      throw Error(Code::kCorrupt, "at the source, " + layers::display(text(statement, "damaged"), 1000));
    const Json version = statement.value("version", Json());
    const auto known = pulled_.find(name);
    if (known != pulled_.end() && (version.is_null() || version.at("id") != known->second.at("id"))) {
      // The source's document is gone. A copy with other edits stays, and so does one that equals its
      // successor.
      const Json& heads = known->second.at("heads");
      if (version.is_null() || version.at("heads") != heads)
        call_docs(catalog_, "delete", {{"name", name}, {"heads", heads}});
    }
    if (version.is_null()) return forget(name);
    const Json merged = call_docs(catalog_, "apply", {{"name", name}, {"data", layers::to_base64(data)}});
    if (!merged.at("missing").empty() && statement.at("partial") == true) {
      forget(name);
      throw Reset();
    }
    pull_.term.commit(pull_.term.batch().put(rows_ + name, version.dump()));
    pulled_[name] = version;
  }

  void forget(const string& name) {
    pull_.term.commit(pull_.term.batch().erase(rows_ + name));
    pulled_.erase(name);
  }

  Pull& pull_;
  const Catalog& catalog_;
  const string rows_;
  Versions pulled_;
  std::map<string, string> refused_;  // with the cause
};

}  // namespace

void feed_docs(Feed& feed) {
  DocsFeed(feed).run();
}

void pull_docs(Pull& pull) {
  DocsMirror(pull).run();
}

}  // namespace mirror
