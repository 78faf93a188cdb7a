#include "layers/forge/desk.hpp"

#include <fcntl.h>

#include <iostream>

#include "layers/forge/commands.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/store_names.hpp"

namespace forge {
namespace {

constexpr unsigned kChangeAttemptsMax = 20;

string merged_commit(const Git& git, const Signer& signer, const Thread& patch, const string& tip,
                     const string& base) {
  if (tip == kNoObject || base == tip) return patch.commit;
  if (base == patch.commit) return tip;
  const layers::Finished merged =
      git.attempt({"merge-tree", "--write-tree", "--name-only", tip, patch.commit});
  const Strings rows = split(merged.output, '\n');
  if (merged.status != 0) {
    throw Error(Code::kInvalidArgument,
                "the patch does not merge into " + patch.target + ": " +
                    (rows.size() > 1 ? "a conflict in " + in_quotes(rows[1]) : complaint(merged)) +
                    "; rebase it, and run `aspen patch update`");
  }
  return write_commit(git, signer, rows.at(0), {tip, patch.commit},
                      "Merge patch " + patch.id.substr(0, 12) + ": " + layers::display(patch.title) + "\n");
}

string ref_command(const string& ref, const string& from, const string& to) {
  return "update " + ref + " " + to + (from.empty() ? "" : " " + from) + "\n";
}

}  // namespace

Update change_cluster(const Repository& repository, const Change& change) {
  View view(repository);
  for (unsigned attempt = 1;; view.advance(repository.read_again(view.snapshot, 10 * attempt++))) {
    Threads threads(view.git, view.snapshot.refs, repository.forge.cache);
    Push push{change(threads), true};
    Strings wanted;
    for (const Update& update : push.updates) {
      if (update.new_id != kNoObject) wanted.push_back(update.new_id);
    }
    layers::Fd file;
    if (const std::optional<NewPack> pack = view.pack_reachable(wanted, tips_of(view.snapshot.refs)))
      file = layers::Fd(open((pack->stem.string() + ".pack").c_str(), O_RDONLY | O_CLOEXEC));
    push.pack = file.get();
    submit(repository, view.snapshot, push);
    if (push.updates[0].refusal.empty()) return push.updates[0];
    if (std::ranges::count(push.updates, kMoved, &Update::refusal) > 0) {
      if (attempt < kChangeAttemptsMax) continue;
      throw Error(Code::kOverloaded,
                  "others changed " + push.updates[0].ref + " 20 times meanwhile; try again");
    }
    const auto cause =
        std::ranges::find_if(push.updates, [](const Update& one) { return one.refusal != kOtherRefused; });
    const Update& refused = cause == push.updates.end() ? push.updates[0] : *cause;
    throw Error(Code::kPermissionDenied, refused.ref + " was refused: " + refused.refusal);
  }
}

Update open_thread(Threads& threads, const Signer& signer, const string& under, Json fields) {
  if (const string target = field<string>(fields, "target", "");
      under == kPatches && !threads.refs.contains("refs/heads/" + target))
    throw Error(Code::kNotFound,
                "there is no branch " + in_quotes(target) + " to merge into; fetch it, or give --target");
  fields["op"] = "open", fields["nonce"] = layers::random_hex(8);
  const Strings parents = under == kPatches ? Strings{field<string>(fields, "commit")} : Strings{};
  const string id = write_operation(threads.git, signer, parents, fields);
  return {under + id, kNoObject, id};
}

Update extend_thread(Threads& threads, const Signer& signer, const Thread& thread, Json fields) {
  const string op = field<string>(fields, "op"), commit = field<string>(fields, "commit", "");
  const string subject = "the " + thread.noun() + " " + thread.id.substr(0, 12);
  const bool needs_open = op == "close" || op == "revise" || op == "merge";
  if ((needs_open && thread.state != "open") || (op == "reopen" && thread.state != "closed"))
    throw Error(Code::kInvalidArgument, subject + " is " + thread.state);
  if (op == "review" && !thread.revisions.contains(commit))
    throw Error(Code::kInvalidArgument,
                in_quotes(commit) + " is no revision of " + subject + "; its latest is " + thread.commit);
  if (thread.all.size() >= kOperationsMax)
    throw Error(Code::kLimitExceeded, subject + " has 2000 operations; open another");
  fields["thread"] = thread.id;
  Strings parents{thread.head};
  if (op == "revise") parents.push_back(commit);
  const Operation written = threads.read(write_operation(threads.git, signer, parents, fields));
  if (!written.problem.empty())
    throw Error(Code::kInvalidArgument, "the operation is not valid: " + written.problem);
  if (thread.needs_maintainer(written) && !threads.maintainers().names.contains(written.key)) {
    throw Error(Code::kPermissionDenied, "only a maintainer" + string(op == "merge" ? "" : " or its author") +
                                             " can " + op + " " + subject + "; this key is " + written.key);
  }
  return {thread.ref, thread.head, written.id};
}

std::vector<Update> merge_patch(Threads& threads, const Signer& signer, const Thread& patch) {
  if (patch.state == "open" && patch.approvals(patch.commit, threads.maintainers()).empty()) {
    throw Error(Code::kPermissionDenied,
                "the commit " + patch.commit +
                    " needs a maintainer's approval and no "
                    "rejection; see `aspen patch review` and `aspen repo maintainer`");
  }
  const string branch = "refs/heads/" + patch.target, tip = id_of(threads.refs, branch);
  const string base = threads.git.merge_base(tip, patch.commit), list = id_of(threads.refs, kMaintainersRef);
  const Update marked =
      extend_thread(threads, signer, patch, {{"op", "merge"}, {"commit", patch.commit}, {"base", base}});
  return {{branch, tip, merged_commit(threads.git, signer, patch, tip, base)},
          marked,
          {kMaintainersRef, list, list}};
}

Update change_maintainer(Threads& threads, const Signer& signer, const string& key,
                         const std::optional<string>& name) {
  std::map<string, string> names = threads.maintainers().names;
  if (name) {
    names[key] = *name;
  } else if (names.erase(key) == 0) {
    throw Error(Code::kNotFound, in_quotes(key) + " is no maintainer's key");
  }
  const string head = id_of(threads.refs, kMaintainersRef);
  const Strings parents = head == kNoObject ? Strings{} : Strings{head};
  return {kMaintainersRef, head,
          write_operation(threads.git, signer, parents, {{"op", "maintainers"}, {"keys", names}})};
}

std::optional<string> remembered_store(const Git& git, const string& remote) {
  const layers::Finished done = git.attempt({"config", "--get", store_setting(remote)});
  return done.status == 0 ? std::optional(first_line(done.output)) : std::nullopt;
}

Clone::Clone(string remote) : remote_(std::move(remote)) {
  if (git.attempt({"rev-parse", "--git-dir"}).status != 0)
    throw aspen::UsageError("this is no git clone; run it in one, or give --repo NAME");
}

string Clone::url() const {
  const layers::Finished done = git.attempt({"remote", "get-url", "--", remote_});
  if (done.status != 0)
    throw aspen::UsageError("this clone has no remote " + in_quotes(remote_) +
                            "; give --remote, --repo or --offline");
  return first_line(done.output);
}

std::optional<string> Clone::store() const {
  const string named = split_url_store(url()).second, asked = layers::store_of_command();
  std::optional<string> its = named.empty() ? remembered_store(git, remote_) : named;
  if (!its || asked.empty() || *its == asked) return its;
  throw aspen::UsageError("this is a clone of " + store_text(*its) + ", but --store or ASPEN_STORE names " +
                          in_quotes(asked));
}

Refs Clone::refs() const {
  Refs all = git.refs({kIssues, kPatches, kMaintainersRef, "refs/heads/", "refs/remotes/" + remote_ + "/"});
  // Patches are compared with the remote's branches.
  const string theirs = "refs/remotes/" + remote_ + "/";
  for (auto each = all.lower_bound(theirs); each != all.end() && each->first.starts_with(theirs); ++each)
    all["refs/heads/" + each->first.substr(theirs.size())] = each->second;
  return all;
}

Refs Clone::tracked() const {
  Refs theirs;
  const string under = tracking("refs/");
  for (const auto& [name, id] : git.refs({under})) theirs["refs/" + name.substr(under.size())] = id;
  return theirs;
}

void Clone::fetch() const {
  const Refs before = tracked();
  Strings arguments{"fetch",        "--quiet",   "--prune", "--no-tags", "--no-write-fetch-head",
                    "--no-auto-gc", "--refmap=", "--",      remote_};
  for (const string under : {kIssues, kPatches, "refs/meta/"})
    arguments.push_back("+" + under + "*:" + tracking(under) + "*");
  if (const layers::Finished done = git.attempt(arguments); done.status != 0)
    throw Error(Code::kUnavailable,
                "cannot fetch: " + complaint(done) + "; --offline works without the remote");
  const Refs ours = refs(), theirs = tracked();
  Refs named = before;
  named.insert(theirs.begin(), theirs.end());
  string commands;
  for (const auto& each : named) {
    const string &ref = each.first, own = id_of(ours, ref);
    string next = id_of(theirs, ref);
    if (own == next || (!is_thread_ref(ref) && ref != kMaintainersRef)) continue;
    if (own != kNoObject && (next == kNoObject || !git.is_ancestor(own, next))) {
      if (is_thread_ref(ref) && own != id_of(before, ref)) {
        if (next == kNoObject || git.is_ancestor(next, own)) continue;
        next = write_join(git, own, next);
      } else {
        // A maintainer has removed something, or a backup was restored. Follow that, but lose nothing.
        const string kept = "refs/aspen-dropped/" + own;
        commands += ref_command(kept, "", own);
        std::cerr << "warning: the remote has dropped commits of " << layers::display(ref)
                  << "; they are kept as " << kept << '\n';
      }
    }
    commands += ref_command(ref, own, next);
  }
  if (!commands.empty()) git.run({"update-ref", "--stdin"}, commands);
}

void Clone::send(const Strings& under) const {
  for (unsigned attempt = 1;; ++attempt) {
    const Refs theirs = tracked();
    Strings arguments{"push", "--quiet", "--no-verify", "--no-follow-tags", "--", remote_};
    string commands;
    for (const auto& [ref, id] : refs()) {
      if (!covers(under, ref) || id == id_of(theirs, ref)) continue;
      arguments.push_back(string(id).append(":").append(ref));
      commands += ref_command(tracking(ref), id_of(theirs, ref), id);
    }
    if (commands.empty()) return;
    const layers::Finished done = git.attempt(arguments);
    if (done.status == 0) return static_cast<void>(git.run({"update-ref", "--stdin"}, commands));
    fetch();
    if (attempt == kChangeAttemptsMax || tracked() == theirs)
      throw Error(Code::kUnavailable, "cannot push: " + complaint(done));
  }
}

void Clone::apply(const Update& update) const {
  git.run({"update-ref", "--stdin"}, ref_command(update.ref, update.old_id, update.new_id));
}

}  // namespace forge
