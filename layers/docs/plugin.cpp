// The methods of the documents layer. README.md has their requests and replies.
#include "layers/docs/cache.hpp"
#include "layers/docs/command.hpp"
#include "layers/support/text.hpp"

namespace layers::docs {
namespace {

constexpr uint64_t kListedMax = 1000;
constexpr size_t kRequestBytesMax = (kInputBytesMax / 3 * 4) + 4096;  // as base64, with a name

// Checks the size first, because parsing takes long.
Json bounded_request(const aspen::PluginCall& call) {
  if (call.data.size() > kRequestBytesMax)
    throw aspen::Error(aspen::Code::kLimitExceeded, "the data has more than 32 MiB; send it in parts");
  return request_of(call);
}

std::string decoded_bytes(const std::string& base64) {
  std::optional<std::string> bytes = from_base64(base64);
  if (!bytes) throw aspen::BadRequest("changes and sync messages must be base64", aspen::Applied::kNo);
  return *std::move(bytes);
}

// A request about one document.
struct Request {
  explicit Request(const aspen::PluginCall& call)
      : members(bounded_request(call)),
        name(field<std::string>(members, "name")),
        id(field<std::string>(members, "id", "")),
        since(field<Heads>(members, "since", {})) {}

  const Json members;
  const std::string name;
  std::string id;
  Heads since;
};

// The view is inserted as text, because parsing it would take longer than making it.
aspen::Body with_value(const Json& info, const std::string& view) {
  std::string text = json_text(info);
  text.pop_back();
  return aspen::json(text + ",\"value\":" + view + "}");
}

Json with_changes(Replica& replica, const Heads& since) {
  Json reply = replica.info();
  reply["data"] = to_base64(replica.document().changes_since(since));
  return reply;
}

class Docs {
 public:
  explicit Docs(aspen::PluginCall& start)
      : prefix_(start.claim_prefix(start.setting("prefix"))), cache_(prefix_) {}

  aspen::Body apply(aspen::PluginCall& call) {
    const Request request(call);
    const std::string data = decoded_bytes(field<std::string>(request.members, "data"));
    return write(call, request, Replica::Mode::kCreate,
                 [&](Automerge& document) { return merge(document, data); });
  }

  aspen::Body set(aspen::PluginCall& call) {
    const Request request(call);
    if (!request.members.contains("value"))
      throw aspen::BadRequest("`value` is missing", aspen::Applied::kNo);
    return write(call, request, Replica::Mode::kCreate, [&](Automerge& document) {
      return document.set(field<std::string>(request.members, "path"), &request.members["value"]);
    });
  }

  aspen::Body unset(aspen::PluginCall& call) {
    const Request request(call);
    return write(call, request, Replica::Mode::kEdit, [&](Automerge& document) {
      return document.set(field<std::string>(request.members, "path"), nullptr);
    });
  }

  aspen::Body compact(aspen::PluginCall& call) {
    const Request request(call);
    const bool drop = field(request.members, "drop_waiting", false);
    return write(call, request, drop ? Replica::Mode::kRewrite : Replica::Mode::kCompact,
                 [&](Automerge& document) {
                   if (drop) document.drop_waiting();
                   return std::string();
                 });
  }

  aspen::Body sync(aspen::PluginCall& call) {
    const Request request(call);
    aspen::Strings messages = field<aspen::Strings>(request.members, "messages", {});
    for (std::string& message : messages) message = decoded_bytes(message);
    Json reply = {{"heads", Json::array()}};
    cache_.with(call, request.name, [&](Replica& replica) {
      call.metric("changes_total") +=
          replica.write(call, request.id, Replica::Mode::kEdit, [&](Automerge& document) {
            std::string data;
            for (const std::string& message : messages) data += document.changes_in(message);
            return merge(document, data);
          });
      if (replica.exists()) reply = replica.info();
      Automerge& document = replica.document();
      reply["message"] =
          to_base64(messages.empty() ? document.offer(request.since) : document.answer(messages.back()));
    });
    return json_reply(reply);
  }

  aspen::Body changes(aspen::PluginCall& call) {
    const Request request(call);
    Json reply;
    cache_.with(call, request.name, [&](Replica& replica) {
      replica.read(call, request.id);
      reply = with_changes(replica, request.since);
    });
    return json_reply(reply);
  }

  aspen::Body json(aspen::PluginCall& call) {
    const Request request(call);
    Json info;
    std::string view;
    cache_.with(call, request.name, [&](Replica& replica) {
      replica.read(call, request.id);
      info = replica.info();
      view = replica.document().json();
    });
    return field(request.members, "info", false) ? with_value(info, view) : aspen::json(view);
  }

  aspen::Body info(aspen::PluginCall& call) const {
    const Request request(call);
    const auto entry =
        call.wait(call.node.kv_get(Keys(prefix_, request.name).record(), {.timeout = call.timeout}));
    if (!entry) throw not_found(request.name);
    const Record record = Record::decode(request.name, entry->value);
    check_id(request.name, record, request.id);
    return json_reply(record.info(request.name));
  }

  // Reads nothing unless it has an id or heads, so that a damaged document can be deleted.
  aspen::Body remove(aspen::PluginCall& call) {
    const Request request(call);
    const Keys keys(prefix_, request.name);
    const bool conditional = request.members.contains("heads");
    for (;;) {
      aspen::Batch batch;
      if (conditional || !request.id.empty()) {
        const auto entry = call.wait(call.node.kv_get(keys.record(), {.timeout = call.timeout}));
        if (!entry) return json_reply({{"existed", false}});
        const Record record = Record::decode(request.name, entry->value);
        check_id(request.name, record, request.id);
        if (conditional && record.heads != field<Heads>(request.members, "heads"))
          return json_reply({{"existed", true}, {"kept", true}});
        batch.check(keys.record(), aspen::If::revision(entry->mod_revision));
      }
      batch.erase_range(keys.start(), keys.end());
      const aspen::Outcome outcome = call.wait(call.node.kv_apply(batch, {.timeout = call.timeout}));
      if (!outcome.succeeded) continue;
      cache_.drop(request.name);
      return json_reply({{"existed", outcome.deleted != 0}});
    }
  }

  aspen::Body list(aspen::PluginCall& call) const {
    const Json request = request_of(call);
    const uint64_t limit = field(request, "limit", kListedMax);
    if (limit == 0 || limit > kListedMax)
      throw aspen::BadRequest("`limit` must be 1 to 1000", aspen::Applied::kNo);
    return json_reply(page(call, field<std::string>(request, "prefix", ""),
                           field<std::string>(request, "after", ""), limit, 0));
  }

  void watch(aspen::PluginCall& call) {
    Request request(call);
    const bool as_json = field(request.members, "json", false);
    const aspen::WatchOptions options{.key = Keys(prefix_, request.name).record()};
    aspen::Watch events = call.wait(call.node.watch_open(options));
    for (bool first = true;;) {
      std::optional<aspen::Body> update;
      cache_.with(call, request.name, [&](Replica& replica) {
        replica.read(call, request.id);
        if (!replica.exists() || (!first && replica.summary().heads == request.since)) return;
        const Json info = replica.info();
        update = as_json ? with_value(info, replica.document().json())
                         : json_reply(with_changes(replica, request.since));
        request.id = info["id"], request.since = replica.summary().heads, first = false;
      });
      if (update) call.send(*update);
      try {
        call.wait(events.next());
      } catch (const aspen::Error& error) {
        if (error.code != aspen::Code::kCompacted) throw;
        events =
            call.wait(call.node.watch_open(options));  // the reader was slow; the document still has it all
      }
    }
  }

  void watch_all(aspen::PluginCall& call) const {
    const Json request = request_of(call);
    const auto prefix = field<std::string>(request, "prefix", "");
    const aspen::Watch events = call.wait(call.node.watch_open({.prefix = prefix_ + prefix}));
    std::string after;
    for (bool more = field(request, "existing", true); more;) {
      const Json found = page(call, prefix, after, kListedMax, events.opened_at());
      for (const Json& info : found["documents"]) call.send(json_reply(info)), after = info["name"];
      more = found["more"];
    }
    call.send(json_reply({{"synced", true}}));
    for (;;) {
      for (const aspen::WatchEvent& event : call.wait(events.next()).events) {
        const std::optional<std::string> name = Keys::name_in(prefix_, event.entry.key);
        if (!name || event.entry.key != Keys(prefix_, *name).record()) continue;
        call.send(json_reply(event.deleted ? Json{{"name", *name}, {"deleted", true}}
                                           : listed(*name, event.entry)));
      }
    }
  }

 private:
  // A change that waits is fully checked only when its dependencies come, and would then block those.
  static std::string merge(Automerge& document, const std::string& data) {
    const uint64_t waiting = document.summary().waiting;
    try {
      return document.merge(data);
    } catch (const Refusal& refusal) {
      if (waiting == 0 || !document.spoiled()) throw;
      throw Refusal(
          refusal.what() +
              std::string("; if a waiting change is at fault, run `aspen doc compact --drop-waiting`"),
          refusal.limit);
    }
  }

  // One damaged record must not hide the other documents.
  static Json listed(const std::string& name, const aspen::Entry& entry) {
    try {
      return Record::decode(name, entry.value).info(name);
    } catch (const aspen::Error&) {
      return Record().info(name);
    }
  }

  aspen::Body write(const aspen::PluginCall& call, const Request& request, Replica::Mode mode,
                    const Replica::Edit& edit) {
    Json reply;
    cache_.with(call, request.name, [&](Replica& replica) {
      const uint64_t added = replica.write(call, request.id, mode, edit);
      call.metric("changes_total") += added;
      reply = replica.info();
      reply["added"] = added;
      reply["missing"] = replica.summary().missing;
    });
    return json_reply(reply);
  }

  // Each range read starts after the last document that the one before saw, which skips most chunks.
  Json page(const aspen::PluginCall& call, const std::string& prefix, const std::string& after,
            uint64_t limit, uint64_t revision) const {
    aspen::RangeOptions range{.timeout = call.timeout,
                              .start = prefix_ + prefix,
                              .end = prefix_ + prefix,
                              .limit = kListedMax,
                              .keys_only = true,
                              .revision = revision};
    ++range.end.back();  // UTF-8 has no byte 0xff
    if (!after.empty()) range.start = std::max(range.start, Keys(prefix_, after).end());
    aspen::Strings names;
    Json documents = Json::array();
    for (bool more = true; more && range.start < range.end && documents.size() <= limit; names.clear()) {
      const aspen::Page keys = call.wait(call.node.kv_range(range));
      if (range.revision == 0) range.revision = keys.revision;
      more = keys.more;
      for (const aspen::Entry& entry : keys.entries) {
        const std::optional<std::string> name = Keys::name_in(prefix_, entry.key);
        if (name && (names.empty() || names.back() != *name)) names.push_back(*name);
        range.start = name ? Keys(prefix_, *name).end() : entry.key + '\0';
      }
      std::vector<aspen::Op<std::optional<aspen::Entry>>> reads;
      for (const std::string& name : names)
        reads.push_back(call.node.kv_get(Keys(prefix_, name).record(),
                                         {.timeout = call.timeout, .revision = range.revision}));
      for (size_t i = 0; i < names.size(); ++i) {
        if (const std::optional<aspen::Entry> entry = call.wait(reads[i]))
          documents.push_back(listed(names[i], *entry));
      }
    }
    const bool more = documents.size() > limit;
    if (more) documents.erase(documents.begin() + static_cast<ptrdiff_t>(limit), documents.end());
    return {{"documents", documents}, {"more", more}};
  }

  const std::string prefix_;
  Cache cache_;
};

}  // namespace
}  // namespace layers::docs

using layers::docs::Docs;

ASPEN_PLUGIN(aspen::Plugin<Docs>("docs", "1.0.0", "store and merge Automerge documents")
                 .setting("prefix", "docs/", "where the keys are")
                 .method("apply", &Docs::apply, "check and merge changes, or a saved document")
                 .method("changes", &Docs::changes, "the changes since some heads, or the whole document")
                 .method("json", &Docs::json, "a document's value")
                 .method("set", &Docs::set, "set the value at a path")
                 .method("unset", &Docs::unset, "remove the value at a path")
                 .method("sync", &Docs::sync, "answer messages of Automerge's sync protocol")
                 .method("info", &Docs::info, "a document's heads and size")
                 .method("list", &Docs::list, "a page of documents")
                 .method("compact", &Docs::compact, "replace a document's chunks with a snapshot")
                 .method("delete", &Docs::remove, "delete a document and its history")
                 .stream("watch", &Docs::watch, "a document's changes or values, as they come")
                 .stream("watch_all", &Docs::watch_all,
                         "the heads of all documents with a prefix, as they change")
                 .metric("changes_total", "changes stored through this node")
                 .metric("refusals_total", "calls refused for damaged or oversized data")
                 .metric("compactions_total", "snapshots written")
                 .metric("failed_compactions_total", "automatic snapshots that failed their check")
                 .command("doc", layers::docs::run_command, "store, merge and read Automerge documents"))
