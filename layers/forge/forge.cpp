// The plug-in: its methods and commands. README.md is the guide.
#include "layers/forge/browse.hpp"
#include "layers/forge/commands.hpp"

namespace forge {
namespace {

// One call of a method.
struct Request {
  Forge forge;
  Json fields;
  const aspen::PluginCall& call;

  string text(const char* name) const { return field<string>(fields, name); }
  string optional(const char* name, const char* by_default = "") const {
    return field<string>(fields, name, by_default);
  }
  Paging paging() const { return Paging(fields); }
  Repository repository() const { return {forge, text("repo"), optional("repo_id")}; }
};

struct State {
  explicit State(aspen::PluginCall& start)
      : forge{start.node, start.claim_prefix(start.setting("prefix")),
              cache_directory(start.path(start.setting("cache")))} {}
  Forge forge;
};

auto answering(Json (*function)(const Request&)) {
  return [function](State& state, aspen::PluginCall& call) {
    const Json fields = call.data == "null" ? Json::object() : layers::request_of(call);
    Request request{state.forge, fields, call};
    request.forge.stop = call.stop_token();
    return layers::json_reply(function(request));
  };
}

// A repository's threads, for one call.
struct Reading {
  explicit Reading(const Request& request)
      : view(request.repository()), threads(view.git, view.snapshot.refs, request.forge.cache) {}
  Thread load(const string& under, const string& id) { return threads.load(threads.find(under, id)); }

  View view;
  Threads threads;
};

Json create_method(const Request& r) {
  r.repository().create(r.optional("default_branch"), r.optional("description"));
  return repository_json(r.repository());
}

Json repos_method(const Request& r) {
  return repositories_json(r.forge, r.paging());
}

Json repo_method(const Request& r) {
  return repository_json(r.repository());
}

Json refs_method(const Request& r) {
  return refs_json(r.repository(), r.optional("prefix"), r.paging());
}

Json tree_method(const Request& r) {
  return tree_json(View(r.repository()), r.optional("rev"), r.optional("path"), r.paging());
}

Json file_method(const Request& r) {
  return file_json(View(r.repository()), r.optional("rev"), r.text("path"),
                   field<uint64_t>(r.fields, "offset", 0), field<uint64_t>(r.fields, "length", 0));
}

Json log_method(const Request& r) {
  return log_json(View(r.repository()), r.optional("rev"), r.optional("path"), r.paging());
}

Json commit_method(const Request& r) {
  return commit_json(View(r.repository()), r.optional("rev"), r.paging());
}

Json diff_method(const Request& r) {
  const View view(r.repository());
  const string commit = view.resolve(r.optional("rev"));
  return diff_json(view.git, view.git.merge_base(view.resolve(r.text("base")), commit), commit, r.paging());
}

Json checkout_method(const Request& r) {
  const View view(r.repository());
  const string commit = view.resolve(r.optional("rev"));
  check_out(view, commit,
            {r.text("directory"), field<bool>(r.fields, "history", false), r.optional("index")});
  return {{"commit", commit}};
}

Json set_status_method(const Request& r) {
  r.repository().set_status(r.text("commit"), r.text("context"), r.fields);
  return Json::object();
}

Json statuses_method(const Request& r) {
  const Repository repository = r.repository();
  string commit = r.optional("rev");
  if (is_id(commit)) {
    repository.read_meta();
  } else {
    commit = View(repository).resolve(commit);
  }
  Json reply = repository.statuses({commit})[0];
  reply["commit"] = commit;
  return reply;
}

Json maintainers_method(const Request& r) {
  Reading reading(r);
  return maintainers_json(reading.threads);
}

template <const char* kUnder>
Json threads_method(const Request& r) {
  Reading reading(r);
  return threads_json(reading.threads, &reading.view.repository, kUnder, r.optional("state", "all"),
                      r.paging());
}

template <const char* kUnder>
Json thread_method(const Request& r) {
  Reading reading(r);
  return thread_json(reading.threads, &reading.view.repository, reading.load(kUnder, r.text("id")),
                     r.paging());
}

Json patch_diff_method(const Request& r) {
  Reading reading(r);
  const Thread patch = reading.load(kPatches, r.text("id"));
  const string commit = r.optional("commit", patch.commit.c_str());
  if (!patch.revisions.contains(commit))
    throw Error(Code::kNotFound, in_quotes(commit) + " is no revision of the patch");
  const string base = patch_base(reading.threads, patch, commit);
  Json reply = diff_json(reading.view.git, base, commit, r.paging());
  reply.update({{"commit", commit}, {"base", base}});
  return reply;
}

Json reviewed_method(const Request& r) {
  Reading reading(r);
  const Thread patch = reading.load(kPatches, r.text("patch"));
  const string commit = r.optional("commit", patch.commit.c_str());
  const Strings approvals = patch.approvals(commit, reading.threads.maintainers());
  return {{"reviewed", !approvals.empty()}, {"commit", commit}, {"approvals", approvals}};
}

Json append_signed(const Request& r, const string& under, const Json& fields) {
  if (r.text("key").empty()) throw Error(Code::kInvalidArgument, "`key` must be the path of an SSH key");
  const string author = r.optional("author");
  const Signer signer{r.call.path(r.text("key")), author.empty() ? "unnamed" : author};
  const Update done = change_cluster(r.repository(), [&](Threads& threads) {
    return std::vector{
        extend_thread(threads, signer, threads.load(threads.find(under, r.text("id"))), fields)};
  });
  return {{"id", done.new_id}};
}

Json review_method(const Request& r) {
  return append_signed(r, kPatches,
                       {{"op", "review"},
                        {"commit", r.text("commit")},
                        {"verdict", r.text("verdict")},
                        {"body", r.optional("body")}});
}

Json comment_method(const Request& r) {
  const string kind = r.text("kind");
  if (kind != "issue" && kind != "patch")
    throw Error(Code::kInvalidArgument, "`kind` must be issue or patch");
  return append_signed(r, kind == "patch" ? kPatches : kIssues,
                       {{"op", "comment"}, {"body", r.text("body")}});
}

aspen::Plugin<State> forge_plugin() {
  return aspen::Plugin<State>("forge", "1.0.0", "host git repositories with their issues and patches")
      .setting("prefix", "forge/", "where the keys, pins, queues and channels are")
      .setting("cache", "", "the directory for downloaded packs; by default $XDG_CACHE_HOME/aspen/forge")
      .method("create", answering(create_method), "make a repository")
      .method("repos", answering(repos_method), "list the repositories")
      .method("repo", answering(repo_method), "describe a repository")
      .method("refs", answering(refs_method), "list refs")
      .method("tree", answering(tree_method), "list a directory")
      .method("file", answering(file_method), "read a file")
      .method("log", answering(log_method), "list commits")
      .method("commit", answering(commit_method), "describe a commit, with its diff")
      .method("diff", answering(diff_method), "compare a commit with its merge base")
      .method("checkout", answering(checkout_method), "write a commit's files into a local directory")
      .method("set_status", answering(set_status_method), "record a result for a commit")
      .method("statuses", answering(statuses_method), "list a commit's results")
      .method("maintainers", answering(maintainers_method), "list the keys whose approvals count")
      .method("issues", answering(threads_method<kIssues>), "list issues")
      .method("issue", answering(thread_method<kIssues>), "describe an issue")
      .method("patches", answering(threads_method<kPatches>), "list patches")
      .method("patch", answering(thread_method<kPatches>), "describe a patch, with its reviews")
      .method("patch_diff", answering(patch_diff_method), "show what a patch changes")
      .method("reviewed", answering(reviewed_method), "say whether a maintainer approved a patch's commit")
      .method("review", answering(review_method), "sign a review with a local SSH key")
      .method("comment", answering(comment_method), "sign a comment with a local SSH key")
      .command("repo", repo_command, "manage git repositories")
      .command("issue", issue_command, "track a repository's issues")
      .command("patch", patch_command, "propose, review and merge changes")
      .command("git_remote", remote_helper, "");  // only git runs it, so help does not list it
}

}  // namespace
}  // namespace forge

ASPEN_PLUGIN(forge::forge_plugin())
