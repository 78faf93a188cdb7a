#include "layers/forge/browse.hpp"

#include <charconv>

namespace forge {
namespace {

constexpr size_t kPageItemsMax = 1000;
constexpr size_t kPageBytes = 256 << 10;
constexpr size_t kFileBytesMax = 1 << 20;
constexpr size_t kMessageBytesMax = 16 << 10;
constexpr size_t kDiffFilesMax = 10'000;

uint64_t offset_in(std::string_view text) {
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (!text.empty() && (error != std::errc() || end != text.data() + text.size() || number > INT32_MAX))
    throw Error(Code::kInvalidArgument, "`after` must be the `next` of an earlier reply");
  return number;
}

Json next_offset(size_t end, size_t size) {
  return end < size ? Json(std::to_string(end)) : Json();
}

Json number_or_null(const string& text) {
  const size_t start = text.find_first_of("0123456789");
  return start == string::npos ? Json() : Json(std::strtoull(text.c_str() + start, nullptr, 10));
}

// The id and the size of what a commit has at a path.
std::pair<string, uint64_t> object_at(const View& view, const string& commit, const string& path,
                                      const string& type) {
  const string id = view.git.find(commit + ":" + path);
  const Strings found = split(id.empty() ? "" : view.git.line({"cat-file", "--batch-check"}, id + "\n"), ' ');
  if (found.size() == 3 && found[1] == type) return {id, std::stoull(found[2])};
  throw Error(Code::kNotFound, "the commit " + commit + " has no " +
                                   (type == "tree" ? "directory " : "file ") + in_quotes(path));
}

Json commits_json(const View& view, const Strings& selection) {
  Strings arguments{"log", "-z", "--format=%H%x00%P%x00%an%x00%ae%x00%at%x00%B"};
  arguments.insert(arguments.end(), selection.begin(), selection.end());
  const Strings fields = split(view.git.run(arguments), '\0');
  Json commits = Json::array();
  for (size_t i = 0; i + 6 <= fields.size(); i += 6) {
    const string message = fields[i + 5].substr(0, kMessageBytesMax);
    commits.push_back({{"id", fields[i]},
                       {"parents", split(fields[i + 1], ' ')},
                       {"author", fields[i + 2].substr(0, 256)},
                       {"email", fields[i + 3].substr(0, 256)},
                       {"time", std::strtoll(fields[i + 4].c_str(), nullptr, 10)},
                       {"subject", first_line(message)},
                       {"message", message}});
  }
  return commits;
}

void add_states(const Repository* repository, Json& items, const char* commit_field) {
  Strings commits;
  for (const Json& item : items) commits.push_back(field<string>(item, commit_field));
  const std::vector<Json> found = repository != nullptr ? repository->statuses(commits) : std::vector<Json>();
  for (size_t i = 0; i < items.size(); ++i)
    items[i]["status"] = found.empty() ? Json() : found[i].at("state");
}

// Leaves out an incomplete character at the end, if that makes it UTF-8.
std::string_view whole_characters(std::string_view bytes) {
  for (size_t cut = 0; cut < 4 && cut < bytes.size(); ++cut) {
    if (layers::is_utf8(bytes.substr(0, bytes.size() - cut))) return bytes.substr(0, bytes.size() - cut);
  }
  return bytes;
}

// A maintainer has the name in the signed list; anyone else's is only a claim.
Json signed_by(const Operation& operation, const Maintainers& maintainers) {
  const auto found = maintainers.names.find(operation.key);
  const bool maintainer = found != maintainers.names.end();
  return {{"author", maintainer && !found->second.empty() ? found->second : operation.author},
          {"key", operation.key},
          {"maintainer", maintainer},
          {"time", operation.time}};
}

Json event_json(const Operation& operation, const Maintainers& maintainers) {
  Json event = signed_by(operation, maintainers);
  event["id"] = operation.id;
  for (const char* name : {"op", "title", "body", "commit", "verdict"}) {
    if (!operation.text(name).empty()) event[name] = operation.text(name);
  }
  return event;
}

Json thread_summary(const Thread& thread, const Maintainers& maintainers) {
  Json summary = signed_by(thread.events[0], maintainers);
  const auto comments =
      std::ranges::count_if(thread.events, [](const Operation& one) { return one.text("op") == "comment"; });
  summary.update(
      {{"id", thread.id}, {"title", thread.title}, {"state", thread.state}, {"comments", comments}});
  if (!thread.is_patch()) return summary;
  const bool reviewed = !thread.approvals(thread.commit, maintainers).empty();
  summary.update({{"target", thread.target}, {"commit", thread.commit}, {"reviewed", reviewed}});
  return summary;
}

// The last review of each key.
Json reviews_json(const Thread& patch, const Maintainers& maintainers) {
  std::map<string, const Operation*> last;
  for (const Operation& event : patch.events) {
    if (event.text("op") != "review") continue;
    const Operation*& kept = last[event.key];
    if (kept == nullptr || event.text("verdict") != "comment" || kept->text("verdict") == "comment")
      kept = &event;
  }
  Json reviews = Json::array();
  for (const auto& [key, review] : last) {
    reviews.push_back(event_json(*review, maintainers));
    reviews.back().update({{"body", review->text("body").substr(0, kMessageBytesMax)},
                           {"current", review->text("commit") == patch.commit}});
  }
  return reviews;
}

}  // namespace

Paging::Paging(const Json& request)
    : limit(field<size_t>(request, "limit", 100)), after(field<string>(request, "after", "")) {
  if (limit == 0 || limit > kPageItemsMax) throw Error(Code::kInvalidArgument, "`limit` must be 1 to 1000");
}

uint64_t Paging::offset() const {
  return offset_in(after);
}

Json repository_json(const Repository& repository) {
  const Snapshot snapshot = repository.read();
  uint64_t bytes = 0;
  for (const auto& [digest, pack] : snapshot.packs) bytes += pack.pack_bytes + pack.index_bytes;
  Json reply = describe(repository.name, snapshot.meta);
  reply.update({{"refs", snapshot.refs.size()}, {"packs", snapshot.packs.size()}, {"bytes", bytes}});
  reply["require_ci"] = snapshot.policy.require_ci;
  return reply;
}

Json repositories_json(const Forge& forge, const Paging& paging) {
  std::vector<Json> found = list_repositories(forge, paging.after, paging.limit + 1);
  const bool more = found.size() > paging.limit;
  if (more) found.pop_back();
  return {{"repos", found}, {"next", more ? found.back().at("name") : Json()}};
}

Json refs_json(const Repository& repository, const string& prefix, const Paging& paging) {
  Json page = Json::array();
  for (const auto& [name, id] : repository.read().refs) {
    if (name <= paging.after || !name.starts_with(prefix)) continue;
    if (page.size() == paging.limit) return {{"refs", page}, {"next", page.back().at("name")}};
    page.push_back({{"name", name}, {"id", id}});
  }
  return {{"refs", page}, {"next", nullptr}};
}

Json tree_json(const View& view, const string& revision, const string& path, const Paging& paging) {
  const string commit = view.resolve(revision);
  const Strings rows =
      split(view.git.run({"ls-tree", "-z", "--long", object_at(view, commit, path, "tree").first}), '\0');
  Json entries = Json::array();
  size_t i = paging.offset();
  for (; i < rows.size() && entries.size() < paging.limit; ++i) {
    const size_t tab = rows[i].find('\t');
    const Strings words = split(rows[i].substr(0, tab), ' ');
    entries.push_back({{"name", rows[i].substr(tab + 1)},
                       {"mode", words.at(0)},
                       {"type", words.at(1)},
                       {"id", words.at(2)},
                       {"size", number_or_null(words.back())}});
  }
  return {{"commit", commit}, {"entries", entries}, {"next", next_offset(i, rows.size())}};
}

Json file_json(const View& view, const string& revision, const string& path, uint64_t offset,
               uint64_t length) {
  const string commit = view.resolve(revision);
  const auto [id, size] = object_at(view, commit, path, "blob");
  offset = std::min(offset, size);
  const uint64_t end =
      std::min(size, offset + (length == 0 ? kFileBytesMax : std::min<uint64_t>(length, kFileBytesMax)));
  const layers::Process reader(view.git.spawn({"cat-file", "blob", id}));
  string bytes;
  for (uint64_t at = 0; at < end;) {
    const string part =
        read_some(reader.output.get(), std::min<uint64_t>(64 << 10, (at < offset ? offset : end) - at));
    if (part.empty()) throw Error(Code::kCorrupt, "git cannot read the object " + id);
    if (at >= offset) bytes += part;
    at += part.size();
  }
  if (end < size) bytes.resize(whole_characters(bytes).size());
  const bool binary = bytes.find('\0') != string::npos || !layers::is_utf8(bytes);
  return {{"commit", commit},
          {"id", id},
          {"size", size},
          {"binary", binary},
          {binary ? "base64" : "text", binary ? layers::to_base64(bytes) : bytes},
          {"next", end < size ? Json(offset + bytes.size()) : Json()}};
}

Json log_json(const View& view, const string& revision, const string& path, const Paging& paging) {
  // The position names its first commit, so pages stay aligned when the branch moves.
  const string start = view.resolve(paging.after.empty() ? revision : paging.after.substr(0, 40));
  const uint64_t skip = offset_in(paging.after.substr(std::min<size_t>(41, paging.after.size())));
  Strings selection{"--skip=" + std::to_string(skip), "--max-count=" + std::to_string(paging.limit + 1),
                    start, "--"};
  if (!path.empty()) selection.push_back(path);
  Json commits = commits_json(view, selection);
  const bool more = commits.size() > paging.limit;
  if (more) commits.erase(paging.limit);
  add_states(&view.repository, commits, "id");
  return {{"commits", commits},
          {"next", more ? Json(start + "+" + std::to_string(skip + paging.limit)) : Json()}};
}

Json commit_json(const View& view, const string& revision, const Paging& paging) {
  const string id = view.resolve(revision);
  Json commit = commits_json(view, {"--max-count=1", id, "--"}).at(0);
  const Json results = view.repository.statuses({id})[0];
  commit.update({{"status", results.at("state")}, {"statuses", results.at("statuses")}});
  const Strings parents = field<Strings>(commit, "parents");
  commit.update(diff_json(view.git, parents.empty() ? "" : parents[0], id, paging));
  return commit;
}

Json diff_json(const Git& git, const string& base, const string& commit, const Paging& paging) {
  const string from = base.empty() ? kEmptyTree : base;
  Json files = Json::array();
  for (const string& row : split(git.run({"diff-tree", "-r", "-z", "--numstat", from, commit}), '\0')) {
    const size_t first = row.find('\t'), second = row.find('\t', first + 1);
    if (files.size() == kDiffFilesMax) break;
    files.push_back({{"path", row.substr(second + 1)},
                     {"added", number_or_null(row.substr(0, first))},
                     {"deleted", number_or_null(row.substr(first, second - first))}});
  }
  const string all = git.run({"diff-tree", "-r", "--patch", from, commit});
  const size_t start = std::min<size_t>(paging.offset(), all.size());
  std::string_view page =
      std::string_view(all).substr(start, paging.limit > kPageItemsMax ? string::npos : kPageBytes);
  if (start + page.size() < all.size()) {
    const size_t line_end = page.rfind('\n');
    page = line_end == page.npos ? whole_characters(page) : page.substr(0, line_end + 1);
  }
  return {{"files", files}, {"diff", page}, {"next", next_offset(start + page.size(), all.size())}};
}

void check_out(const View& view, const string& commit, const Checkout& into) {
  const bool indexed = !into.index.empty();
  if (indexed && (into.history || !into.index.is_absolute()))
    throw Error(Code::kInvalidArgument, "`index` must be an absolute path, and does not go with `history`");
  std::error_code error;
  const bool updates = indexed && fs::exists(into.index, error);
  if (into.directory.is_absolute()) fs::create_directories(into.directory, error);
  if (!into.directory.is_absolute() || error || !(updates || fs::is_empty(into.directory, error))) {
    throw Error(Code::kInvalidArgument, in_quotes(into.directory.string()) +
                                            " must be the absolute path of a new or empty directory");
  }
  const auto there = [&](const Strings& arguments) {
    layers::Spawn spawn = view.git.spawn(arguments);
    spawn.directory = into.directory;
    spawn.environment["GIT_LITERAL_PATHSPECS"] = std::nullopt;
    if (into.history) spawn.environment["GIT_DIR"] = std::nullopt;
    if (!into.history) spawn.environment["GIT_WORK_TREE"] = into.directory.string();
    if (indexed) spawn.environment["GIT_INDEX_FILE"] = into.index.string();
    return spawn;
  };
  // Attributes decide how unchanged files are written, too.
  if (updates &&
      view.git.attempt(there({"diff-index", "--cached", "--quiet", commit, "--", "*.gitattributes"}))
              .status != 0)
    throw Error(Code::kInvalidArgument, "the index does not fit this commit; start with an empty directory");
  if (into.history) {
    // A copy: through links to the cache, whatever runs in the checkout could change other checkouts.
    view.git.run(there({"init", "--quiet", "--template=", "."}));
    // git brings the tags in the commit's history along only if it fetches into a ref.
    view.git.run(there({"fetch", "--quiet", "--no-write-fetch-head", "--no-auto-gc", view.path(),
                        commit + ":refs/checkout"}));
    view.git.run(there({"update-ref", "-d", "refs/checkout"}));
    view.git.run(there({"checkout", "--quiet", "--detach", commit}));
  } else if (const auto done = view.git.attempt(there({"read-tree", "-u", "--reset", commit}));
             done.status != 0) {
    const bool on_any_host = done.errors.find("invalid path") != string::npos ||
                             done.errors.find("File name too long") != string::npos;
    throw Error(on_any_host ? Code::kInvalidArgument : Code::kIo, "cannot check out: " + complaint(done));
  }
}

Json threads_json(Threads& threads, const Repository* repository, const string& under, const string& state,
                  const Paging& paging) {
  if (state != "all" && state != "open" && state != "closed" && (state != "merged" || under != kPatches))
    throw Error(Code::kInvalidArgument, "the state must be open, closed, all or, for patches, merged");
  Json page = Json::array(), next;
  for (auto each = threads.refs.upper_bound(under + paging.after);
       each != threads.refs.end() && each->first.starts_with(under); ++each) {
    const Thread thread = threads.load(each->first, each->second);
    if (thread.events.empty() || (state != "all" && state != thread.state)) continue;
    if (page.size() == paging.limit) {
      next = page.back().at("id");
      break;
    }
    page.push_back(thread_summary(thread, threads.maintainers()));
  }
  if (under == kPatches) add_states(repository, page, "commit");
  return {{under == kPatches ? "patches" : "issues", page}, {"next", next}};
}

Json thread_json(Threads& threads, const Repository* repository, const Thread& thread, const Paging& paging) {
  Json reply = thread_summary(thread, threads.maintainers()), events = Json::array();
  size_t i = paging.offset();
  for (size_t bytes = 0; i < thread.events.size() && events.size() < paging.limit; ++i) {
    if (paging.limit <= kPageItemsMax && bytes > kFileBytesMax) break;
    events.push_back(event_json(thread.events[i], threads.maintainers()));
    bytes += thread.events[i].text("body").size();
  }
  reply.update({{"body", thread.body}, {"events", events}, {"next", next_offset(i, thread.events.size())}});
  if (!thread.is_patch()) return reply;
  const Json results = repository != nullptr ? repository->statuses({thread.commit})[0]
                                             : Json{{"state", nullptr}, {"statuses", Json::array()}};
  reply.update({{"base", patch_base(threads, thread, thread.commit)},
                {"reviews", reviews_json(thread, threads.maintainers())},
                {"status", results.at("state")},
                {"statuses", results.at("statuses")}});
  return reply;
}

Json maintainers_json(Threads& threads) {
  Json all = Json::array();
  for (const auto& [key, name] : threads.maintainers().names) all.push_back({{"key", key}, {"name", name}});
  return {{"maintainers", all}};
}

string patch_base(const Threads& threads, const Thread& patch, const string& commit) {
  const string tip =
      patch.state == "merged" ? patch.merged_base : id_of(threads.refs, "refs/heads/" + patch.target);
  return tip.empty() ? "" : threads.git.merge_base(tip, commit);
}

}  // namespace forge
