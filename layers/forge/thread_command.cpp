// aspen issue and aspen patch
#include <unistd.h>

#include <iostream>

#include "layers/forge/browse.hpp"
#include "layers/forge/commands.hpp"

namespace forge {
namespace {

void print_lines(const string& text, const char* indent) {
  for (string row : split(text, '\n')) {
    if (row.ends_with('\r')) row.pop_back();
    string shown;
    for (const string& part : split(row + "\t", '\t')) shown += layers::display(part) + "\t";
    shown.pop_back();
    std::cout << (row.empty() ? "" : indent) << shown << '\n';
  }
}

// The key comes first, since a name could imitate what follows it.
string signer_text(const Json& event) {
  const string role = event.at("maintainer") == true ? "maintainer" : cell(event, "key").substr(0, 19);
  return "[" + role + "] " + layers::display(cell(event, "author"), 40);
}

void print_thread(const Json& thread) {
  std::cout << layers::display(cell(thread, "title")) << "\n\n";
  for (const char* name : {"id", "state", "target", "commit", "reviewed", "status"}) {
    if (!cell(thread, name).empty()) std::cout << name << ": " << layers::display(cell(thread, name)) << '\n';
  }
  if (!thread.value("statuses", Json()).empty()) std::cout << '\n', print_statuses(thread.at("statuses"));
  for (const Json& event : thread.at("events")) {
    const string op = cell(event, "op"), commit = cell(event, "commit");
    std::cout << '\n'
              << date_of(event, "time") << ' '
              << layers::display(op == "review" ? cell(event, "verdict") : op)
              << (commit.empty() ? "" : " " + commit.substr(0, 12)) << " by " << signer_text(event) << '\n';
    print_lines(cell(event, "body"), "    ");
  }
}

class ThreadCommand {
 public:
  ThreadCommand(aspen::PluginCommand& command, bool patches)
      : command_(command),
        patches_(patches),
        under_(patches ? kPatches : kIssues),
        noun_(patches ? "patch" : "issue"),
        cli_(command, patches ? "propose, review and merge changes" : "track a repository's issues",
             "It works in the clone around the current directory, and exchanges changes with its remote "
             "unless\n"
             "--offline is given. With --repo it works on the cluster, without a clone.") {}

  int run() {
    Command opening = writing("open", "open one, and print its id", [this] { return open(); });
    opening.argument("TITLE", title_, "one line")
        .option("--body", "TEXT", body_, "the description; - reads it");
    reading("list", "list them", [this] { return list(); })
        .alias("ls")
        .option("--state", "STATE", state_,
                patches_ ? "open (default), closed, merged or all" : "open (default), closed or all");
    with_id(reading("show", "print one with its discussion", [this] { return show(); }));
    with_id(extending("comment", "add a comment")).argument("TEXT", body_, "the comment; - reads it");
    with_id(extending("edit", "change the title or the description"))
        .option("--title", "TITLE", title_, "one line")
        .option("--body", "TEXT", body_, "the description; - reads it");
    with_id(extending("close", "close one"));
    with_id(extending("reopen", "open one again"));
    reading("sync", "exchange all issues and patches with the remote", [this] { return sync(); });
    if (patches_) add_patch_commands(opening);
    return cli_.run();
  }

 private:
  using Command = layers::Cli::Command;

  void add_patch_commands(Command& opening) {
    opening.option("--commit", "REV", revision_, "what to propose (in a clone: HEAD)")
        .option("--target", "BRANCH", target_, "where to merge it (the default branch)");
    with_id(writing("update", "propose another commit; earlier approvals do not count for it", [this] {
      return extend("revise");
    })).option("--commit", "REV", revision_, "what to propose (in a clone: HEAD)");
    with_id(reading("diff", "print what it changes", [this] { return diff(); }));
    with_id(extending("review", "sign a verdict on one commit"))
        .flag("--approve", approve_, "it may be merged")
        .flag("--reject", reject_, "it may not")
        .option("--body", "TEXT", body_, "a comment; - reads it")
        .option("--commit", "REV", revision_, "the commit that you have read")
        .required();
    with_id(writing("merge", "merge an approved patch into its target, on the cluster",
                    [this] { return merge(); }));
  }

  Command reading(const char* name, const char* summary, layers::Cli::Action action) {
    return cli_.command(name, summary, std::move(action))
        .option("--repo", "NAME", name_, "work on this repository of the cluster")
        .option("--remote", "REMOTE", remote_, "the clone's remote (origin)")
        .flag("--offline", offline_, "use only the clone");
  }
  Command writing(const char* name, const char* summary, layers::Cli::Action action) {
    Command added = reading(name, summary, std::move(action));
    add_signer_options(added, signer_);
    return added;
  }
  Command extending(const char* op, const char* summary) {
    return writing(op, summary, [this, op] { return extend(op); });
  }
  Command with_id(Command command) { return command.argument("ID", id_, "its id, or the first digits"); }

  fs::path cache() const { return cache_directory(command_.settings["cache"]); }
  Thread load(Threads& threads) const { return threads.load(threads.find(under_, id_)); }

  // Chooses between the cluster and the clone.
  void locate() {
    if (!name_.empty() && offline_) throw aspen::UsageError("--offline works in a clone, not with --repo");
    if (!name_.empty()) return void(repository_.emplace(open_url(command_, name_)));
    clone_.emplace(remote_);
    if (offline_) return;
    const string url = clone_->url();
    const std::optional<string> store = clone_->store();
    if (url.starts_with("aspen://") && patches_) repository_.emplace(open_url(command_, url, store));
    clone_->fetch();
  }

  Json read(const std::function<Json(Threads&, const Repository*)>& look) {
    locate();
    std::optional<View> view;
    if (!clone_) view.emplace(*repository_);
    const Refs refs = clone_ ? clone_->refs() : view->snapshot.refs;
    Threads threads(clone_ ? clone_->git : view->git, refs, cache());
    return look(threads, repository_ ? &*repository_ : nullptr);
  }

  // Requires: locate().
  Update write(const std::function<Update(Threads&)>& change) {
    if (!clone_)
      return change_cluster(*repository_, [&](Threads& threads) { return std::vector{change(threads)}; });
    const Refs refs = clone_->refs();
    Threads threads(clone_->git, refs, cache());
    Update update = change(threads);
    clone_->apply(update);
    try {
      if (!offline_) clone_->send({update.ref});
    } catch (const Error& error) {
      throw Error(error.code, "it is saved in this clone as " + update.ref + ", and `aspen " + noun_ +
                                  " sync` sends it; " + error.what());
    }
    return update;
  }

  string commit_of_revision() const {
    if (!clone_ && revision_.empty()) throw aspen::UsageError("with --repo, give --commit");
    if (!clone_) return View(*repository_).resolve(revision_);
    const string name = revision_.empty() ? "HEAD" : revision_;
    string commit = clone_->git.find(name + "^{commit}");
    if (commit.empty()) throw Error(Code::kNotFound, "this clone has no commit " + in_quotes(name));
    return commit;
  }

  string target() const {
    if (!target_.empty()) return target_;
    if (repository_) return repository_->read_meta().meta.default_branch;
    const string theirs = "refs/remotes/" + remote_ + "/";
    const string head = first_line(clone_->git.attempt({"symbolic-ref", theirs + "HEAD"}).output);
    return head.starts_with(theirs) ? head.substr(theirs.size()) : "main";
  }

  Json texts() const {
    Json fields = Json::object();
    if (title_ != kNotGiven) fields["title"] = title_;
    if (body_ != kNotGiven)
      fields["body"] = body_ == "-" ? layers::decode_text_file(layers::read_value("-")) : body_;
    return fields;
  }

  int open() {
    const Signer signer = complete_signer(signer_);
    Json fields = texts();
    locate();
    if (patches_) fields.update({{"commit", commit_of_revision()}, {"target", target()}});
    const string id =
        write([&](Threads& threads) { return open_thread(threads, signer, under_, fields); }).new_id;
    return report({{"id", id}}, id + "\n");
  }

  int extend(const string& op) {
    Json fields = texts();
    if (op == "edit" && fields.empty()) throw aspen::UsageError("give --title or --body");
    if (approve_ && reject_) throw aspen::UsageError("give --approve or --reject, not both");
    if (op == "review" && !approve_ && !reject_ && fields.empty())
      throw aspen::UsageError("give --approve, --reject or --body");
    const Signer signer = complete_signer(signer_);
    locate();
    fields["op"] = op;
    if (op == "review") fields["verdict"] = approve_ ? "approve" : reject_ ? "reject" : "comment";
    if (op == "review" || op == "revise") fields["commit"] = commit_of_revision();
    const Update done =
        write([&](Threads& threads) { return extend_thread(threads, signer, load(threads), fields); });
    return report({{"id", done.new_id}}, "");
  }

  int merge() {
    const Signer signer = complete_signer(signer_);
    locate();
    if (!repository_)
      throw aspen::UsageError("a merge happens on the cluster; give --repo NAME, and no --offline");
    if (clone_) {
      const Refs refs = clone_->refs();
      clone_->send({Threads(clone_->git, refs, cache()).find(under_, id_)});
    }
    const Update moved = change_cluster(
        *repository_, [&](Threads& threads) { return merge_patch(threads, signer, load(threads)); });
    return report({{"ref", moved.ref}, {"commit", moved.new_id}}, moved.new_id + "\n");
  }

  int list() {
    const Json reply = read([&](Threads& threads, const Repository* in) {
      return threads_json(threads, in, under_, state_, {});
    });
    if (cli_.json()) return report(reply, "");
    std::multimap<int64_t, Strings, std::greater<>> by_time;
    for (const Json& one : reply.at(patches_ ? "patches" : "issues")) {
      Strings row{cell(one, "id").substr(0, 12), cell(one, "state"), cell(one, "author"), cell(one, "title")};
      if (patches_)
        row.insert(row.begin() + 2, {one.at("reviewed") == true ? "yes" : "no", cell(one, "status")});
      by_time.emplace(field<int64_t>(one, "time"), std::move(row));
    }
    std::vector<Strings> rows;
    for (const auto& each : by_time) rows.push_back(each.second);
    Strings head{"ID", "STATE", "AUTHOR", "TITLE"};
    if (patches_) head.insert(head.begin() + 2, {"REVIEWED", "STATUS"});
    layers::print_table(head, rows);
    return 0;
  }

  int show() {
    const Json reply = read(
        [&](Threads& threads, const Repository* in) { return thread_json(threads, in, load(threads), {}); });
    cli_.json() ? layers::print_json(reply) : print_thread(reply);
    return 0;
  }

  int diff() {
    const Json reply = read([&](Threads& threads, const Repository*) {
      const Thread patch = load(threads);
      Json changes = diff_json(threads.git, patch_base(threads, patch, patch.commit), patch.commit, {});
      changes["commit"] = patch.commit;
      return changes;
    });
    const string text = "commit " + cell(reply, "commit") + "\n" + cell(reply, "diff");
    if (cli_.json() || isatty(STDOUT_FILENO) == 0) return report(reply, text);  // exact, for `git apply`
    print_lines(text, "");
    return 0;
  }

  int sync() {
    if (!name_.empty() || offline_) throw aspen::UsageError("sync needs a clone and its remote");
    const Clone clone(remote_);
    clone.url();
    clone.fetch();
    clone.send({kIssues, kPatches});
    return report(Json::object(), "");
  }

  int report(const Json& reply, const string& text) const {
    if (cli_.json()) return layers::print_json(reply), 0;
    std::cout << text;
    return 0;
  }

  aspen::PluginCommand& command_;
  const bool patches_;
  const string under_, noun_;
  layers::Cli cli_;
  string name_, id_, revision_, target_, remote_ = "origin", state_ = "open", title_{kNotGiven},
                                         body_{kNotGiven};
  bool offline_ = false, approve_ = false, reject_ = false;
  Signer signer_;
  std::optional<Clone> clone_;
  std::optional<Repository> repository_;
};

}  // namespace

int issue_command(aspen::PluginCommand& command) {
  return ThreadCommand(command, false).run();
}

int patch_command(aspen::PluginCommand& command) {
  return ThreadCommand(command, true).run();
}

void add_signer_options(layers::Cli::Command& command, Signer& signer) {
  command.option("--key", "FILE", signer.key, "the SSH key that signs (git's user.signingKey)")
      .option("--author", "NAME", signer.name, "your name (git's user.name)");
}

Signer complete_signer(Signer signer) {
  const Git git = Git::here();
  if (!signer.key.empty()) signer.key = fs::absolute(signer.key);
  if (signer.key.empty())
    signer.key = first_line(git.attempt({"config", "--type=path", "user.signingKey"}).output);
  if (signer.key.empty())
    throw aspen::UsageError(
        "this must be signed; give --key with an SSH key's file, or set git's user.signingKey to one");
  if (signer.name.empty()) signer.name = first_line(git.attempt({"config", "user.name"}).output);
  if (signer.name.empty()) signer.name = "unnamed";
  return signer;
}

}  // namespace forge
