#include "layers/forge/thread.hpp"

#include <sys/mman.h>

namespace forge {
namespace {

constexpr size_t kTitleBytesMax = 256;
constexpr size_t kBodyBytesMax = 64 << 10;
constexpr size_t kOperationBytesMax = 512 << 10;
constexpr size_t kMaintainersMax = 256;
constexpr size_t kFingerprintBytes = 50;

struct RawCommit {
  string tree, author, message;
  string payload, signature;  // the commit without its signature, and that
  Strings parents;
};

RawCommit parse_commit(const string& content) {
  RawCommit commit;
  const size_t gap = content.find("\n\n");
  if (gap == string::npos) return commit;
  bool in_signature = false;
  for (const string& row : split(content.substr(0, gap), '\n')) {
    in_signature = row.starts_with("gpgsig ") || (in_signature && row.starts_with(' '));
    const string value = row.substr(row.find(' ') + 1);
    (in_signature ? commit.signature : commit.payload) += (in_signature ? value : row) + "\n";
    if (row.starts_with("tree ")) commit.tree = value;
    if (row.starts_with("parent ")) commit.parents.push_back(value);
    if (row.starts_with("author ")) commit.author = value;
  }
  commit.message = content.substr(gap + 2);
  commit.payload += "\n" + commit.message;
  return commit;
}

layers::Finished ssh_keygen(Strings arguments, std::vector<int> extra = {}, std::string_view input = {}) {
  arguments.insert(arguments.begin(), "ssh-keygen");
  return layers::run(
      {.arguments = std::move(arguments), .extra = std::move(extra), .package = "openssh-client"},
      {.input = input, .timeout = std::chrono::minutes(1)});
}

bool is_fingerprint(const string& text) {
  return text.starts_with("SHA256:") && text.size() == kFingerprintBytes;
}

string maintainers_problem(const Json& fields) {
  const auto keys = field<std::map<string, string>>(fields, "keys");
  if (keys.empty() || keys.size() > kMaintainersMax) return "a repository has 1 to 256 maintainers";
  for (const auto& [key, name] : keys) {
    if (!is_fingerprint(key) || name.size() > kTitleBytesMax)
      return "a maintainer's key or name is not valid";
  }
  return "";
}

// Oldest first.
std::vector<Operation> in_causal_order(std::map<string, Operation> operations) {
  std::multimap<string, string> followers;
  std::map<string, size_t> waiting;
  std::set<string> ready;
  for (const auto& [id, operation] : operations) {
    for (const string& before : operation.before) {
      if (operations.contains(before)) followers.emplace(before, id), ++waiting[id];
    }
    if (waiting[id] == 0) ready.insert(id);
  }
  std::vector<Operation> ordered;
  while (!ready.empty()) {
    const string id = ready.extract(ready.begin()).value();
    ordered.push_back(std::move(operations.at(id)));
    for (auto [each, end] = followers.equal_range(id); each != end; ++each) {
      if (--waiting[each->second] == 0) ready.insert(each->second);
    }
  }
  return ordered;
}

string misplaced(const Thread& thread, const Operation& operation) {
  const string op = operation.text("op");
  if (op == "join") return "";
  if (op == "maintainers" || (op == "open" ? operation.id : operation.text("thread")) != thread.id)
    return "it does not belong to this " + thread.noun();
  if (op == "open" && thread.is_patch() == operation.text("commit").empty())
    return "it opens no " + thread.noun();
  if (!thread.is_patch() && (op == "revise" || op == "review" || op == "merge"))
    return "it is only for patches";
  return "";
}

// False if it has no effect in this state.
bool apply_operation(Thread& thread, const Operation& operation) {
  const string op = operation.text("op"), commit = operation.text("commit");
  if ((op == "review" || op == "merge") && !thread.revisions.contains(commit)) return false;
  if (thread.state == "merged" && op != "comment" && op != "edit" && op != "review") return false;
  if (op == "open" || op == "edit") {
    thread.title = field<string>(operation.fields, "title", thread.title);
    thread.body = field<string>(operation.fields, "body", thread.body);
  }
  if (op == "open") thread.target = operation.text("target");
  if ((op == "open" || op == "revise") && thread.is_patch()) thread.revisions.insert(thread.commit = commit);
  if (op == "close") thread.state = "closed";
  if (op == "reopen") thread.state = "open";
  if (op == "merge")
    thread.state = "merged", thread.commit = commit, thread.merged_base = operation.text("base");
  if (op == "review" && operation.text("verdict") != "comment")
    thread.verdicts[{commit, operation.key}] = operation.text("verdict");
  return true;
}

}  // namespace

string fields_problem(const Json& fields) try {
  if (!fields.is_object()) return "it is no operation";
  const auto text = [&](const char* name) { return field<string>(fields, name, ""); };
  const string op = text("op"), title = text("title"), body = text("body"), verdict = text("verdict");
  for (const char* name : {"thread", "commit", "base"}) {
    if (!text(name).empty() && !is_id(text(name))) return "`" + string(name) + "` must be a full id";
  }
  if (!layers::is_utf8(title) || !layers::is_utf8(body)) return "the text is not UTF-8";
  if (body.size() > kBodyBytesMax) return "the text has more than 64 KiB";
  if ((op == "open" || fields.contains("title")) &&
      (title.empty() || title.size() > kTitleBytesMax || title.find('\n') != string::npos))
    return "a title is one line of 1 to 256 bytes";
  if (const string target = text("target");
      op == "open" && !text("commit").empty() && !is_ref_name("refs/heads/" + target))
    return "the target " + in_quotes(target) + " is not a valid branch name";
  if (op == "comment" && body.empty()) return "the comment is empty";
  if (op == "review" && verdict != "approve" && verdict != "reject" && verdict != "comment")
    return "a verdict is approve, reject or comment";
  if (op == "revise" || op == "review" || op == "merge")
    return text("commit").empty() ? "it names no commit" : "";
  if (op == "maintainers") return maintainers_problem(fields);
  if (op == "join") return fields.size() == 1 ? "" : "a join has no fields";
  return op == "open" || op == "comment" || op == "edit" || op == "close" || op == "reopen"
             ? ""
             : "the operation " + in_quotes(op) + " is unknown to this version of aspen";
} catch (const aspen::BadRequest& error) {
  return error.what();
}

bool Thread::needs_maintainer(const Operation& operation) const {
  const string op = operation.text("op");
  if (op == "open" || op == "comment" || op == "review") return false;
  return op == "merge" || operation.key != events.at(0).key;
}

Strings Thread::approvals(const string& revision, const Maintainers& maintainers) const {
  Strings keys;
  for (const auto& [key, name] : maintainers.names) {
    const auto found = verdicts.find({revision, key});
    if (found == verdicts.end()) continue;
    if (found->second != "approve") return {};
    keys.push_back(key);
  }
  return keys;
}

Threads::Threads(const Git& in, const Refs& named, const fs::path& cache)
    : git(in), refs(named), verified_(cache / "signatures"), reader_(in) {}

string Threads::signer_of(const string& id, const string& payload, const string& signature) const {
  std::error_code ignored;
  if (string known = fs::read_symlink(verified_ / id, ignored); is_fingerprint(known)) return known;
  if (signature.empty()) return "";
  const layers::Fd file(memfd_create("signature", MFD_CLOEXEC));
  if (!file || !layers::write_all(file.get(), signature))
    throw Error(Code::kIo, "cannot make a temporary file");
  const layers::Finished done =
      ssh_keygen({"-Y", "check-novalidate", "-n", "git", "-s", "/proc/self/fd/3"}, {file.get()}, payload);
  const string said = first_line(done.output);
  string key = said.substr(said.rfind(' ') + 1);
  if (done.status != 0 || !said.starts_with("Good ") || !is_fingerprint(key)) return "";
  fs::create_directories(verified_, ignored);
  fs::create_symlink(key, verified_ / id, ignored);  // a record that appears whole or not at all
  return key;
}

Operation Threads::read(const string& id) {
  Operation operation{id};
  const RawCommit commit = parse_commit(reader_.commit(id, kOperationBytesMax).value_or(""));
  Json fields;
  try {
    fields = layers::parse_json(commit.message);
  } catch (const aspen::BadRequest&) {
  }
  if (commit.tree != kEmptyTree) return operation.problem = "it is no operation", operation;
  if (!commit.parents.empty()) operation.before = {commit.parents[0]};
  if (operation.problem = fields_problem(fields); !operation.problem.empty()) return operation;
  operation.fields = std::move(fields);
  operation.author = commit.author.substr(0, std::min(commit.author.find(" <"), kTitleBytesMax));
  operation.time = std::strtoll(commit.author.c_str() + (commit.author.rfind('>') + 1), nullptr, 10);

  const string op = operation.text("op"),
               code = op == "open" || op == "revise" ? operation.text("commit") : "";
  operation.before = commit.parents;
  if (!code.empty() && !commit.parents.empty()) operation.before.pop_back();
  const size_t follows = op == "join"                                                      ? 2
                         : op == "open" || (op == "maintainers" && commit.parents.empty()) ? 0
                                                                                           : 1;
  if (operation.before.size() != follows ||
      (!code.empty() && (commit.parents.empty() || commit.parents.back() != code))) {
    operation.problem = "it has the wrong parents";
  } else if (op != "join" && (operation.key = signer_of(id, commit.payload, commit.signature)).empty()) {
    operation.problem = "its signature is bad or missing";
  }
  return operation;
}

string Threads::find(const string& under, const string& id) const {
  const string noun = under == kPatches ? "patch" : "issue", start = under + id;
  const auto first = refs.lower_bound(start);
  if (id.empty() || first == refs.end() || !first->first.starts_with(start))
    throw Error(Code::kNotFound,
                "there is no " + noun + " " + in_quotes(id) + "; `aspen " + noun + " list` shows them");
  if (const auto second = std::next(first); second != refs.end() && second->first.starts_with(start))
    throw Error(Code::kInvalidArgument, "several ids begin with " + in_quotes(id) + "; give more digits");
  return first->first;
}

Thread Threads::load(const string& ref, const string& head) {
  Thread thread;
  thread.ref = ref, thread.id = ref.substr(ref.find('/', 5) + 1), thread.head = head;
  std::map<string, Operation> operations;
  for (Strings unread{head}; !unread.empty();) {
    const string id = unread.back();
    unread.pop_back();
    if (!thread.all.insert(id).second) continue;
    if (thread.all.size() > kOperationsMax)
      return thread.problem = "it has more than 2000 operations", thread;
    const Operation& operation = operations.emplace(id, read(id)).first->second;
    unread.insert(unread.end(), operation.before.begin(), operation.before.end());
  }
  for (Operation& operation : in_causal_order(std::move(operations))) {
    if (operation.problem.empty()) operation.problem = misplaced(thread, operation);
    if (!operation.problem.empty()) {
      if (thread.problem.empty())
        thread.problem = "the commit " + operation.id + " is not valid: " + operation.problem;
      continue;
    }
    if (operation.text("op") == "join" || (thread.events.empty() && operation.id != thread.id)) continue;
    if (thread.needs_maintainer(operation) && !maintainers().ever.contains(operation.key)) continue;
    if (apply_operation(thread, operation)) thread.events.push_back(std::move(operation));
  }
  return thread;
}

Thread Threads::load(const string& ref) {
  Thread thread = load(ref, refs.at(ref));
  if (thread.events.empty()) throw Error(Code::kCorrupt, ref + " cannot be read: " + thread.problem);
  return thread;
}

Maintainers Threads::load_maintainers(const string& head) {
  Maintainers list;
  std::vector<Operation> versions;
  for (string id = head; id != kNoObject;) {
    if (versions.size() == kOperationsMax) return list.problem = "it has more than 2000 versions", list;
    versions.push_back(read(id));
    id = versions.back().before.empty() ? kNoObject : versions.back().before[0];
  }
  for (auto version = versions.rbegin(); version != versions.rend(); ++version) {
    if (!version->problem.empty() || version->text("op") != "maintainers") {
      list.problem = "the commit " + version->id + " is no signed list of maintainers";
      break;
    }
    auto names = field<std::map<string, string>>(version->fields, "keys");
    if (!(list.names.empty() ? names : list.names).contains(version->key)) {
      list.problem = list.names.empty() ? "the first maintainer must add their own key"
                                        : "only a maintainer's key can change the maintainers";
      break;
    }
    list.names = std::move(names);
    for (const auto& each : list.names) list.ever.insert(each.first);
  }
  return list;
}

string Threads::adopt_maintainers(const string& head) {
  const Maintainers list = load_maintainers(head);
  if (list.problem.empty()) maintainers_ = list;
  return list.problem;
}

const Maintainers& Threads::maintainers() {
  if (!maintainers_) maintainers_ = load_maintainers(id_of(refs, kMaintainersRef));
  return *maintainers_;
}

string write_commit(const Git& git, const Signer& signer, const string& tree, const Strings& parents,
                    const string& message) {
  Strings arguments{"-c", "gpg.format=ssh", "-c", "i18n.commitEncoding=UTF-8", "commit-tree", tree};
  arguments.push_back(signer.key.empty() ? "--no-gpg-sign" : "--gpg-sign=" + signer.key);
  for (const string& parent : parents) arguments.insert(arguments.end(), {"-p", parent});
  layers::Spawn spawn = git.spawn(arguments);
  for (const string role : {"GIT_AUTHOR_", "GIT_COMMITTER_"})
    spawn.environment[role + "NAME"] = signer.name, spawn.environment[role + "EMAIL"] = "";
  const layers::Finished done = git.attempt(spawn, message);
  if (done.status != 0)
    throw Error(Code::kInvalidArgument,
                "cannot sign with the SSH key " + in_quotes(signer.key) + ": " + complaint(done));
  return first_line(done.output);
}

string write_operation(const Git& git, const Signer& signer, const Strings& parents, const Json& fields) {
  if (const string problem = fields_problem(fields); !problem.empty())
    throw Error(Code::kInvalidArgument, problem);
  return write_commit(git, signer, git.line({"mktree"}), parents, layers::json_text(fields) + "\n");
}

string write_join(const Git& git, const string& one, const string& other) {
  return write_operation(git, {"", "aspen"}, {one, other}, {{"op", "join"}});
}

std::pair<string, string> read_public_key(const string& path) {
  const string said = first_line(ssh_keygen({"-l", "-E", "sha256", "-f", fs::absolute(path)}).output);
  const size_t start = said.find("SHA256:"), name = start + kFingerprintBytes + 1, end = said.rfind(" (");
  if (start == string::npos || end == string::npos)
    throw Error(Code::kInvalidArgument,
                in_quotes(path) + " is no SSH key; `ssh-keygen -t ed25519` makes one");
  return {said.substr(start, kFingerprintBytes), end > name ? said.substr(name, end - name) : ""};
}

}  // namespace forge
