#include "layers/forge/repository.hpp"

#include <pwd.h>
#include <unistd.h>

#include <array>
#include <set>

#include "layers/support/basics.hpp"

namespace forge {
namespace {

constexpr size_t kNameBytesMax = 100;
constexpr size_t kLineBytesMax = 1024;
constexpr size_t kProtectedMax = 100;
constexpr size_t kStatusesMax = 100;
constexpr unsigned kConflictsMax = 200;
constexpr std::array<std::string_view, 5> kStatesWorstFirst{"failure", "cancelled", "running", "pending",
                                                            "success"};

bool is_repository_name(const string& name) {
  const auto plain = [](unsigned char c) { return c < 128 && std::isalnum(c) != 0; };
  return !name.empty() && name.size() <= kNameBytesMax && plain(name[0]) &&
         std::ranges::all_of(name, [&](char c) { return plain(c) || c == '.' || c == '_' || c == '-'; });
}

void check_line(const string& what, const string& text) {
  if (text.size() > kLineBytesMax || !layers::is_utf8(text))
    throw Error(Code::kInvalidArgument, "the " + what + " must be UTF-8 of at most 1024 bytes");
}

string meta_row(const Meta& meta) {
  check_line("description", meta.description);
  if (!is_ref_name("refs/heads/" + meta.default_branch))
    throw Error(Code::kInvalidArgument, in_quotes(meta.default_branch) + " is not a valid branch name");
  if (meta.protected_branches.size() > kProtectedMax)
    throw Error(Code::kLimitExceeded,
                "at most 100 branches can be protected; use a pattern such as release/*");
  Json row = describe("", meta);
  row.erase("name");
  row["updated"] = layers::unix_seconds(), row["prunes"] = meta.prunes;
  return layers::json_text(row);
}

[[noreturn]] void damaged_row(const string& key) {
  throw Error(Code::kCorrupt,
              "the key " + in_quotes(key) + " was not written by the forge; restore or delete it");
}

Meta parse_meta(const aspen::Entry& entry) {
  try {
    const Json row = layers::parse_json(entry.value);
    Meta meta{field<string>(row, "id"),          field<string>(row, "default_branch"),
              field<string>(row, "description"), field<Strings>(row, "protected"),
              field<int64_t>(row, "created"),    field<int64_t>(row, "updated"),
              field<uint64_t>(row, "prunes")};
    if (is_hex(meta.id, 32) && is_ref_name("refs/heads/" + meta.default_branch)) return meta;
  } catch (const aspen::BadRequest&) {
  }
  damaged_row(entry.key);
}

Pack parse_pack(const aspen::Entry& entry, const string& digest) {
  try {
    const Json row = layers::parse_json(entry.value);
    if (is_hex(digest, 64))
      return {digest, field<uint64_t>(row, "pack_bytes"), field<uint64_t>(row, "index_bytes")};
  } catch (const aspen::BadRequest&) {
  }
  damaged_row(entry.key);
}

Policy parse_policy(const aspen::Entry& entry) try {
  const Json row = layers::parse_json(entry.value);
  return {field<Strings>(row, "require_ci"), field<bool>(row, "branch_chosen"),
          field<string>(row, "writers_ref"), field<Strings>(row, "writers_branches", Strings())};
} catch (const aspen::BadRequest&) {
  damaged_row(entry.key);
}

Strings parse_pushed(const aspen::Entry& entry) try {
  return field<Strings>(layers::parse_json(entry.value), "commits");
} catch (const aspen::BadRequest&) {
  damaged_row(entry.key);
}

// Throws aspen::BadRequest if it is none.
Json checked_status(const Json& given) {
  const Json status{{"state", field<string>(given, "state")},
                    {"description", field<string>(given, "description", "")},
                    {"url", field<string>(given, "url", "")},
                    {"time", field<int64_t>(given, "time", layers::unix_seconds())}};
  if (std::ranges::count(kStatesWorstFirst, field<string>(status, "state")) == 0)
    throw aspen::BadRequest("`state` must be pending, running, success, failure or cancelled",
                            aspen::Applied::kNo);
  return status;
}

// Runners of release 0.2 name the ref only in the context, which they cut at 90 columns.
string ref_in_context(string context) {
  if (!covers({"ci:heads:", "ci:tags:"}, context) || context.size() > 80) return "";
  std::ranges::replace(context, ':', '/');
  return "refs" + context.substr(2);
}

std::vector<Json> counting_statuses(const layers::CommitResults& results, const aspen::Page& page) {
  std::vector<Json> all;
  std::set<string> refs;
  for (const aspen::Entry& entry : page.entries) {
    const string context = entry.key.substr(results.results_key(kNoObject).size());
    try {
      const Json row = layers::parse_json(entry.value);
      const string ref = field<string>(row, "ref", ref_in_context(context));
      all.push_back(checked_status(row));
      if (is_ref_name(ref)) all.back()["ref"] = ref, refs.insert(ref);
    } catch (const aspen::BadRequest&) {
      all.push_back(
          checked_status({{"state", "failure"}, {"description", "the stored status is not valid"}}));
    }
    all.back()["context"] = context;
  }
  refs = results.counting(refs);
  std::erase_if(
      all, [&](const Json& one) { return one.contains("ref") && !refs.contains(field<string>(one, "ref")); });
  return all;
}

Json summary_of(const std::vector<Json>& statuses) {
  auto worst = kStatesWorstFirst.end();
  for (const Json& one : statuses)
    worst = std::min(worst, std::ranges::find(kStatesWorstFirst, field<string>(one, "state")));
  return {{"state", worst == kStatesWorstFirst.end() ? Json() : Json(*worst)}, {"statuses", statuses}};
}

Json pending_status(const string& context, const string& description, int64_t time) {
  return {
      {"context", context}, {"state", "pending"}, {"description", description}, {"url", ""}, {"time", time}};
}

// The first key after all that begin with `prefix`, which is ASCII at its end.
string end_of(string prefix) {
  ++prefix.back();
  return prefix;
}

}  // namespace

fs::path cache_directory(const string& setting) {
  if (!setting.empty()) return fs::absolute(setting);
  const char *cache = std::getenv("XDG_CACHE_HOME"), *home = std::getenv("HOME");
  if (cache != nullptr && *cache == '/') return fs::path(cache) / "aspen/forge";
  if (home == nullptr || *home != '/') {
    const passwd* user = getpwuid(getuid());
    if (user == nullptr) throw Error(Code::kInvalidArgument, "the forge needs a cache; set XDG_CACHE_HOME");
    home = user->pw_dir;
  }
  return fs::path(home) / ".cache/aspen/forge";
}

Forge open_forge(const aspen::PluginCommand& command, const std::optional<string>& store) {
  const aspen::Node node = store ? command.connect().store(*store) : command.connect();
  try {
    node.plugin_load("forge", {.timeout = command.timeout, .settings = command.settings}).get();
  } catch (const Error& error) {
    if (error.code != Code::kPermissionDenied) throw;
    const bool chosen = store || !node.store_name().empty();
    throw Error(
        error.code,
        error.what() +
            string(
                chosen
                    ? ""
                    : "; if the ticket is for a named store, add ?store=NAME to the URL or set ASPEN_STORE"));
  }
  aspen::Headers settings = command.settings;
  settings.emplace("prefix", "forge/");
  return {node, settings["prefix"], cache_directory(settings["cache"]), command.timeout};
}

bool is_named(const Strings& patterns, const string& ref) {
  const auto matches = [&](const string& full) {
    return full.ends_with('*') ? ref.starts_with(full.substr(0, full.size() - 1)) : ref == full;
  };
  // Runners of release 0.2 take a tag's pattern for a branch's and trust that branch, so it is named too.
  return std::ranges::any_of(patterns, [&](const string& pattern) {
    return matches("refs/heads/" + pattern) || (pattern.starts_with("refs/tags/") && matches(pattern));
  });
}

bool Meta::protects(const string& ref) const {
  return is_named(protected_branches, ref);
}

Repository::Repository(Forge shared, string repository_name, string id)
    : forge(std::move(shared)), name(std::move(repository_name)), id_(std::move(id)) {
  if (is_repository_name(name)) return;
  throw Error(Code::kInvalidArgument,
              in_quotes(name) +
                  " is not a valid repository name; use up to 100 letters, "
                  "digits, dots, hyphens and underscores, starting with a letter or digit");
}

void Repository::create(const string& default_branch, const string& description) const {
  const string branch = default_branch.empty() ? "main" : default_branch;
  aspen::Batch batch;
  batch.check(key("meta"), aspen::If::absent());
  batch.put(key("meta"), meta_row({layers::random_hex(16), branch, description, {}, layers::unix_seconds()}));
  if (!default_branch.empty()) set_policy(batch, {{}, true, ""});
  remove_orphans();
  if (!forge.node.kv_apply(batch, {.timeout = forge.timeout}).get().succeeded)
    throw Error(Code::kAlreadyExists, "the repository " + name + " exists already");
}

// It only deletes, so it also works on a full disk.
void Repository::remove() const {
  const bool existed = forge.node.kv_delete(key("meta"), {.timeout = forge.timeout}).get().existed;
  if (!remove_orphans() && !existed) snapshot_of(std::nullopt);
}

bool Repository::remove_orphans() const {
  for (bool found = false;; found = true) {
    const aspen::Page page =
        forge.node.kv_range({.timeout = forge.timeout, .prefix = key(""), .limit = 2000, .keys_only = true})
            .get();
    aspen::Batch batch;
    batch.check(key("meta"), aspen::If::absent());
    size_t pins = 0;
    for (const aspen::Entry& entry : page.entries) {
      const string rest = entry.key.substr(key("").size());
      if (!rest.starts_with("packs/") || !is_hex(rest.substr(6), 64)) {
        batch.erase(entry.key);
      } else if (++pins <= kPinsPerBatchMax) {
        drop_pack(batch, rest.substr(6));
      }
    }
    if (page.entries.empty() || !forge.node.kv_apply(batch, {.timeout = forge.timeout}).get().succeeded)
      return found;
  }
}

void Repository::configure(const std::function<void(Meta&, Policy&)>& change) const {
  Snapshot base = read();
  for (unsigned attempt = 0;; base = read_again(base, ++attempt)) {
    change(base.meta, base.policy);
    if (commit(base, [&](aspen::Batch& batch) { set_policy(batch, base.policy); })) return;
  }
}

Snapshot Repository::snapshot_of(const std::optional<aspen::Entry>& meta) const {
  if (!meta)
    throw Error(Code::kNotFound, "there is no repository " + name + "; `aspen repo create` makes one");
  Snapshot snapshot{parse_meta(*meta), meta->mod_revision, {}, {}};
  if (!id_.empty() && id_ != snapshot.meta.id)
    throw Error(Code::kNotFound, "the repository " + name + " was deleted and made again");
  return snapshot;
}

Snapshot Repository::read_meta() const {
  return snapshot_of(forge.node.kv_get(key("meta"), {.timeout = forge.timeout}).get());
}

Snapshot Repository::read() const {
  aspen::Scan rows =
      forge.node.kv_scan({.timeout = forge.timeout, .start = key("meta"), .end = key("refs0")});
  const std::optional<aspen::Entry> first = rows.read();
  Snapshot snapshot = snapshot_of(first && first->key == key("meta") ? first : std::nullopt);
  const size_t prefix_size = key("").size();
  for (const aspen::Entry& entry : rows) {
    const string rest = entry.key.substr(prefix_size);
    if (rest.starts_with("packs/")) snapshot.packs[rest.substr(6)] = parse_pack(entry, rest.substr(6));
    if (rest == "policy") snapshot.policy = parse_policy(entry);
    if (rest == "pushed") snapshot.pushed = parse_pushed(entry);
    if (!rest.starts_with("refs/")) continue;
    if (!is_ref_name(rest) || !is_id(entry.value)) damaged_row(entry.key);
    snapshot.refs[rest] = entry.value;
  }
  return snapshot;
}

Snapshot Repository::read_again(const Snapshot& before, unsigned attempt) const {
  if (forge.stop.stop_requested()) throw Error(Code::kCancelled, "the change of " + name + " was cancelled");
  if (attempt > kConflictsMax)
    throw Error(Code::kOverloaded, "the repository " + name + " changes too often; try again");
  layers::sleep_randomly(std::chrono::milliseconds(attempt));
  return Repository(forge, name, before.meta.id).read();
}

bool Repository::commit(const Snapshot& base, const std::function<void(aspen::Batch&)>& fill) const {
  aspen::Batch batch;
  batch.check(key("meta"), aspen::If::revision(base.meta_revision));
  batch.put(key("meta"), meta_row(base.meta));
  fill(batch);
  return forge.node.kv_apply(batch, {.timeout = forge.timeout}).get().succeeded;
}

void Repository::set_policy(aspen::Batch& batch, const Policy& policy) const {
  const Json row{{"require_ci", policy.require_ci},
                 {"branch_chosen", policy.branch_chosen},
                 {"writers_ref", policy.writers_ref},
                 {"writers_branches", policy.writers_branches}};
  policy == Policy() ? batch.erase(key("policy")) : batch.put(key("policy"), layers::json_text(row));
}

void Repository::add_pack(aspen::Batch& batch, const Pack& pack) const {
  const Json row{{"pack_bytes", pack.pack_bytes}, {"index_bytes", pack.index_bytes}};
  batch.put(key("packs/" + pack.digest), layers::json_text(row)).pin(pack.digest, pin());
}

void Repository::drop_pack(aspen::Batch& batch, const string& digest) const {
  batch.erase(key("packs/" + digest)).unpin(digest, pin());
}

void Repository::set_status(const string& commit, const string& context, const Json& given) const {
  if (!is_id(commit)) throw Error(Code::kInvalidArgument, "`commit` must be a full commit id");
  if (context.empty()) throw Error(Code::kInvalidArgument, "`context` is empty; name the check");
  const Json status = checked_status(given);
  check_line("context", context);
  for (const char* text : {"description", "url"}) check_line(text, field<string>(status, text));
  read_meta();
  const string under = key("status/" + commit + "/");
  const aspen::Page page =
      forge.node
          .kv_range({.timeout = forge.timeout, .prefix = under, .limit = kStatusesMax, .keys_only = true})
          .get();
  if (page.entries.size() == kStatusesMax &&
      std::ranges::count(page.entries, under + context, &aspen::Entry::key) == 0)
    throw Error(Code::kLimitExceeded, "a commit has at most 100 statuses; reuse a context");
  aspen::Batch batch;
  batch.check(key("meta"), aspen::If::present()).put(under + context, layers::json_text(status));
  if (!forge.node.kv_apply(batch, {.timeout = forge.timeout}).get().succeeded) snapshot_of(std::nullopt);
}

std::vector<Json> Repository::statuses(const Strings& commits) const {
  constexpr size_t kReadsAtOnce = 100;
  const layers::CommitResults rows = results();
  const std::vector<layers::QueuedPush> queued = rows.queued(commits.size() == 1 ? commits[0] : "");
  std::vector<Json> all;
  while (all.size() < commits.size()) {
    std::vector<aspen::Op<aspen::Page>> reads;
    for (size_t i = all.size(); i < commits.size() && reads.size() < kReadsAtOnce; ++i)
      reads.push_back(rows.read(rows.results_key(commits[i])));
    for (const auto& reading : reads) {
      const aspen::Page page = reading.get();
      std::vector<Json> found = counting_statuses(rows, page);
      if (page.more) found.push_back(pending_status("ci:more", "over 1,000 results; use `aspen ci wait`", 0));
      for (const layers::QueuedPush& push : queued) {
        if (!push.abandoned && push.commit == commits[all.size()])
          found.push_back(pending_status("ci:queued", push.description(), push.time));
      }
      all.push_back(summary_of(found));
    }
  }
  return all;
}

Json describe(const string& name, const Meta& meta) {
  return {{"name", name},
          {"id", meta.id},
          {"description", meta.description},
          {"default_branch", meta.default_branch},
          {"protected", meta.protected_branches},
          {"created", meta.created},
          {"updated", meta.updated}};
}

std::vector<Json> list_repositories(const Forge& forge, const string& after, size_t limit) {
  std::set<string> readable;
  for (const string& allowed : own_prefixes(forge.node, "kv-read")) {
    if (forge.prefix.starts_with(allowed)) readable.insert(forge.prefix);
    if (allowed.starts_with(forge.prefix)) readable.insert(allowed);
  }
  std::vector<Json> found;
  string from = after.empty() ? forge.prefix : end_of(forge.prefix + after + "/");
  for (const string& allowed : readable) {
    // Reads the first key of each name, and skips its other keys.
    for (from = std::max(from, allowed); found.size() < limit && from < end_of(allowed);) {
      const aspen::Page page =
          forge.node.kv_range({.timeout = forge.timeout, .start = from, .end = end_of(allowed), .limit = 1})
              .get();
      if (page.entries.empty()) break;
      const aspen::Entry& entry = page.entries[0];
      const size_t slash = entry.key.find('/', forge.prefix.size());
      from = slash == string::npos ? entry.key + '\0' : end_of(entry.key.substr(0, slash + 1));
      if (slash == string::npos || entry.key.substr(slash) != "/meta") continue;
      found.push_back(describe(entry.key.substr(0, slash).substr(forge.prefix.size()), parse_meta(entry)));
    }
  }
  return found;
}

bool covers(const Strings& prefixes, const string& name) {
  return std::ranges::any_of(prefixes, [&](const string& prefix) { return name.starts_with(prefix); });
}

Strings own_prefixes(const aspen::Node& node, const char* permission) {
  Strings all;
  for (const aspen::AllowedPrefix& one : node.ticket_prefixes(node.name_in_store(permission)).get())
    all.push_back(one.prefix);
  return all;
}

}  // namespace forge
