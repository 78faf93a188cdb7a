// Follows documents (documents.hpp).
#include <set>

#include "layers/mirror/documents.hpp"
#include "layers/mirror/pull.hpp"

namespace mirror {
namespace {

constexpr Duration kRefusalRetryPeriod = 1min, kRingTime = 1min;

bool has_only_heads_of(const Json& version, const std::vector<Json>& others) {
  auto heads = version.at("heads").get<std::set<string>>();
  for (const Json& other : others) {
    for (const string& head : other.at("heads").get<Strings>()) heads.erase(head);
  }
  return heads.empty() && !others.empty();
}

class DocsMirror {
 public:
  explicit DocsMirror(Pull& pull)
      : pull_(pull),
        catalog_(pull.catalog),
        rows_(pull.term.key("docs/")),
        self_(pull.own_id + " " + catalog_.network()),
        watch_(watch_docs(catalog_, pull.definition.into)),
        next_(watch_.next({aspen::kForever})) {}

  void run() {
    finish_merge();
    string listing;
    for (const aspen::Entry& row : catalog_.node.kv_scan({.prefix = rows_})) {
      const string name = row.key.substr(rows_.size());
      pulled_[name] = layers::parse_json(row.value);
      missed_[name] = Clock::now();
      put_bytes(listing, name);
      put_bytes(listing, version_of(pulled_[name]).dump());
    }
    watch_local();
    pull_.open({{"puller", self_}}, std::move(listing));
    pull_.syncing();
    pull_.term.progress.update([](Status& status) { status.behind = 0; });
    for (Clock::time_point retry_at;;) {
      const bool caught_up = pull_.catches_up();
      watch_local();
      if (caught_up) restore_missed();
      const Message message = pull_.receive();
      if (refused_.empty()) retry_at = Clock::now() + kRefusalRetryPeriod;
      if (caught_up && Clock::now() > retry_at) throw Reset();  // a local repair causes no message
      if (message.is("upstream")) {
        take_upstream(message.body);
      } else if (!message.is("beat")) {
        take_document(message.expect("document"));
      }
    }
  }

 private:
  enum class WayBack { kNone, kUncertain, kDirect };

  WayBack way_back(const string& name) const {
    if (!upstream_) return WayBack::kUncertain;
    WayBack best = WayBack::kNone;
    for (const auto& [cluster, prefix, hops] : *upstream_) {
      if (cluster == self_ && name.starts_with(prefix))
        best = std::max(best, hops == 1 ? WayBack::kDirect : WayBack::kUncertain);
    }
    return best;
  }

  // Writes the row of a merge whose runner ended before it could.
  void finish_merge() try {
    const Json merging = catalog_.state(pull_.definition.name, "merging");
    if (merging.empty()) return;
    const string name = text(merging, "name");
    const Json local = call_docs(catalog_, "info", {{"name", name}});
    if (!local.is_null() && has_only_heads_of(merging, {local}))
      remember(name, version_of(merging), text(local, "id"));
  } catch (const Error& error) {
    if (error.code != Code::kCorrupt) throw;
  }

  void take_upstream(const string& body) {
    upstream_ = layers::field<Upstream>(layers::parse_json(body), "routes");
    if (upstream_->size() > kUpstreamMax) throw Error(Code::kProtocol, "the source names too many clusters");
    pull_.term.commit(pull_.term.batch().put(pull_.term.key("upstream"), body));
  }

  void watch_local() {
    while (!listed_ || next_.done()) {
      const std::vector<aspen::PluginBody> events = catalog_.wait(next_);
      if (events.empty()) throw Error(Code::kUnavailable, "the watch of the local documents ended");
      next_ = watch_.next({aspen::kForever});
      for (const aspen::PluginBody& each : events) {
        const Json event = Json::parse(each.data);
        listed_ |= event.contains("synced");
        const auto row = pulled_.find(text(event, "name"));
        if (row == pulled_.end()) continue;
        if (event.contains("deleted")) {
          missed_[row->first] = Clock::now();
        } else if (!listed_ && !is_tombstone(row->second, event)) {
          missed_.erase(row->first);
        }
      }
    }
  }

  void restore_missed() {
    uint64_t restored = 0;
    for (const auto& [name, since] : std::map(missed_)) {
      const WayBack way = way_back(name);
      if (way == WayBack::kDirect || (way == WayBack::kUncertain && Clock::now() - since < kRingTime))
        continue;
      missed_.erase(name);
      try {
        if (!is_tombstone(pulled_.at(name), call_docs(catalog_, "info", {{"name", name}}))) continue;
      } catch (const Error& error) {
        if (error.code != Code::kCorrupt) throw;
      }
      forget(name);
      ++restored;
    }
    pull_.term.progress.update([&](Status& status) { status.repairs += restored; });
    if (restored > 0 || needs_whole_) throw Reset();
  }

  void take_document(const Message& message) {
    const Json statement = pull_.accept(message.header.at("seal"));
    const string name = text(statement, "document");
    if (text(statement, "hash") != hex_of(digest_of({message.body})) ||
        !name.starts_with(pull_.definition.into))
      throw Halt("refused: the document " + ticked(name) + " does not match its signature, or the prefix");
    try {
      apply(name, statement, message.body);
      refused_.erase(name);
    } catch (const Error& error) {
      if (error.code != Code::kBadRequest && error.code != Code::kLimitExceeded &&
          error.code != Code::kCorrupt)
        throw;
      refused_[name] = "cannot merge the document " + ticked(name) + ": " + error.what();
    }
    pull_.problem = refused_.empty() ? "" : refused_.begin()->second;
    pull_.term.progress.update([&](Status& status) { status.behind = refused_.size(); });
  }

  void apply(const string& name, const Json& statement, const string& data) {
    if (statement.contains("damaged"))
      throw Error(Code::kCorrupt, "at the source, " + layers::display(text(statement, "damaged"), 1000));
    const Json version = statement.value("version", Json());
    const Json row = pulled_.contains(name) ? pulled_.at(name) : Json();
    const Json local = call_docs(catalog_, "info", {{"name", name}});
    const bool partial = statement.value("partial", false), mutual = way_back(name) == WayBack::kDirect;
    const bool continues = !row.is_null() && !is_tombstone(row, local);
    const bool deletes = !partial && deleted_there(statement, row, local);
    if (deletes)
      call_docs(catalog_, "delete", {{"name", name}, {"id", local.at("id")}, {"heads", local.at("heads")}});
    // The source may yet say that it has buried the other heads, and then the row must account for its own.
    if (version.is_null() && mutual && continues && !deletes) return;
    if (version.is_null()) return forget(name);
    if (mutual && deleted_here(statement, row, local)) {
      missed_[name] = Clock::now();
      return remember(name, version, "");
    }
    if (mutual && !continues && statement.value("overtaken", false) && !has_merged(statement, local)) return;
    if (partial && !continues) return ask_for_whole(name);
    if (mutual) {  // the merge is sent back before its row is written
      Json merging = version;
      merging["name"] = name;
      pull_.term.commit(pull_.term.batch().put(pull_.term.key("merging"), merging.dump()));
    }
    // Without the id, an echo would create the document again if it was deleted just now.
    const string id = local.is_null() || deletes ? "" : text(local, "id");
    const Json merged =
        call_docs(catalog_, "apply", {{"name", name}, {"id", id}, {"data", layers::to_base64(data)}});
    if (merged.is_null()) throw Reset();  // it was deleted meanwhile
    if (partial && !merged.at("missing").empty()) return ask_for_whole(name);
    remember(name, version, text(merged, "id"));
  }

  // Whether the source has deleted all that the local document has. One that equals its successor stays.
  static bool deleted_there(const Json& statement, const Json& row, const Json& local) {
    const Json version = statement.value("version", Json::object());
    if (local.is_null() || version.value("heads", Json()) == local.at("heads")) return false;
    auto deleted = statement.value("buried", std::vector<Json>());
    std::erase_if(deleted, [&](const Json& each) { return each.at("id") != local.at("id"); });
    if (!row.is_null() && !is_tombstone(row, local) && text(row, "id") != text(version, "id"))
      deleted.push_back(row);
    return has_only_heads_of(local, deleted);
  }

  // Whether the source's document has taken in the one that is here now.
  static bool has_merged(const Json& statement, const Json& local) {
    const auto is_local = [&](const Json& each) { return each.at("id") == local.at("id"); };
    return !local.is_null() && std::ranges::any_of(statement.value("merged", std::vector<Json>()), is_local);
  }

  // Whether this cluster has deleted all that the source's document has.
  static bool deleted_here(const Json& statement, const Json& row, const Json& local) {
    const Json& version = statement.at("version");
    if (has_merged(statement, local)) return false;
    auto deleted = statement.value("merged", std::vector<Json>());
    if (!row.is_null() && row.at("id") == version.at("id")) {
      if (!is_tombstone(row, local)) return false;
      deleted.push_back(row);
    }
    return has_only_heads_of(version, deleted);
  }

  // One new request serves for all such documents.
  void ask_for_whole(const string& name) {
    forget(name);
    needs_whole_ = true;
    if (pull_.peek() == nullptr) throw Reset();
  }

  void remember(const string& name, Json row, const string& local_id) {
    row["local"] = local_id;
    pull_.term.commit(pull_.term.batch().put(rows_ + name, row.dump()).erase(pull_.term.key("merging")));
    pulled_[name] = std::move(row);
  }

  void forget(const string& name) {
    pull_.term.commit(pull_.term.batch().erase(rows_ + name).erase(pull_.term.key("merging")));
    pulled_.erase(name);
    missed_.erase(name);
  }

  Pull& pull_;
  const Catalog& catalog_;
  const string rows_, self_;
  const aspen::PluginStream watch_;
  aspen::Op<std::vector<aspen::PluginBody>> next_;
  bool listed_ = false, needs_whole_ = false;
  std::optional<Upstream> upstream_;
  Versions pulled_;
  std::map<string, Clock::time_point> missed_;  // rows that may be tombstones, and since when
  std::map<string, string> refused_;            // with the cause
};

}  // namespace

void pull_docs(Pull& pull) {
  load_docs(pull.catalog, "this runner");
  DocsMirror(pull).run();
}

}  // namespace mirror
