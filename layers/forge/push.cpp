#include "layers/forge/push.hpp"

#include <iostream>
#include <span>

#include "layers/forge/repack.hpp"
#include "layers/forge/thread.hpp"
#include "layers/support/basics.hpp"

namespace forge {
namespace {

constexpr size_t kUpdatesPerBatchMax = 1000;
constexpr size_t kWritersBranchesMax = 100;

bool is_deletion(const Update& update) {
  return update.new_id == kNoObject;
}

bool changes(const Update& update) {
  return update.refusal.empty() && update.old_id != update.new_id;
}

// A ref that cannot exist beside `ref`, as a file cannot beside a directory of its name.
string clashing_ref(const Refs& refs, const string& ref) {
  for (size_t slash = ref.find('/'); slash != string::npos; slash = ref.find('/', slash + 1)) {
    if (refs.contains(ref.substr(0, slash))) return ref.substr(0, slash);
  }
  const auto below = refs.lower_bound(ref + "/");
  return below != refs.end() && below->first.starts_with(ref + "/") ? below->first : "";
}

// git does not say which branch is the pusher's HEAD. Empty if the push makes no branch.
string likely_default(const std::vector<Update>& updates) {
  Strings made;
  for (const Update& update : updates) {
    if (changes(update) && update.ref.starts_with("refs/heads/")) made.push_back(update.ref.substr(11));
  }
  for (const char* usual : {"main", "master", "trunk", "develop"}) {
    if (std::ranges::count(made, usual) > 0) return usual;
  }
  return made.empty() ? "" : made[0];
}

// The queue delivers the events of one key in order. A key is at most 255 bytes of UTF-8.
string event_key(const Meta& meta, string ref) {
  std::ranges::replace_if(ref, [](unsigned char c) { return c >= 128; }, '?');
  return (meta.id + ref).substr(0, 255);
}

// One push, from its checks to its commit.
class Receiver {
 public:
  Receiver(const Repository& repository, Snapshot snapshot, Push& push, const Strings& writable)
      : repository_(repository),
        push_(push),
        writable_(writable),
        maintains_(covers(writable, repository.key("write/"))),
        view_(repository, std::move(snapshot)),
        base_(view_.snapshot) {}

  void run() {
    if (push_.atomic && push_.updates.size() > kUpdatesPerBatchMax)
      throw Error(Code::kLimitExceeded,
                  "an atomic push changes at most 1000 refs; push fewer, or without --atomic");
    if ((push_.discard || push_.unchecked) && !maintains_)
      throw Error(Code::kPermissionDenied, "a push option needs a ticket with the role maintain");
    check_refs();
    if (!has_work()) return;
    if (push_.pack >= 0) set_pack(view_.receive_pack(push_.pack, push_.unchecked));
    check_objects();
    for (unsigned attempt = 0; has_work(); catch_up(attempt)) {
      attempt = commit_some() ? 0 : attempt + 1;
      if (!has_work()) break;
    }
  }

  bool leaves_many_packs() const { return done_ > 0 && base_.packs.size() >= kPacksBeforeMerge; }
  size_t done() const { return done_; }

 private:
  std::span<Update> pending() const { return std::span(push_.updates).subspan(done_); }

  // Also spreads a refusal over an atomic push.
  bool has_work() const {
    if (push_.atomic &&
        std::ranges::any_of(pending(), [](const Update& one) { return !one.refusal.empty(); })) {
      for (Update& update : pending()) {
        if (update.refusal.empty()) update.refusal = kOtherRefused;
      }
    }
    return std::ranges::any_of(pending(), changes);
  }

  void set_pack(std::optional<NewPack> pack) {
    packs_.clear();
    if (pack) packs_.push_back(*std::move(pack));
  }

  string rights_refusal(const Update& update) const {
    const string& ref = update.ref;
    if (!is_ref_name(ref) || ref == "refs/heads/HEAD") return "the name is not valid, or too long";
    if (!is_id(update.old_id) || !is_id(update.new_id)) return "an object id is not valid";
    if (update.old_id == update.new_id) return "";
    if (!covers(writable_, repository_.key("write/" + ref + "/"))) return "the ticket may not write this ref";
    const bool ordinary = is_thread_ref(ref) || covers({"refs/heads/", "refs/tags/", "refs/notes/"}, ref);
    if (!maintains_ && (!ordinary || base_.meta.protects(ref) || (is_thread_ref(ref) && is_deletion(update))))
      return "the ref is protected; this needs a ticket with the role maintain";
    if (is_deletion(update) && (is_thread_ref(ref) || ref == kMaintainersRef) && !push_.discard)
      return "issues, patches and maintainers are kept; only `git push -o discard` deletes them";
    if (ref.starts_with("refs/tags/") && base_.meta.protects(ref) && update.old_id != kNoObject)
      return "a protected tag cannot be moved or deleted";
    if (is_deletion(update) && base_.meta.protects(ref)) return "a protected branch cannot be deleted";
    if (is_deletion(update) && ref == "refs/heads/" + base_.meta.default_branch)
      return "the default branch cannot be deleted";
    return "";
  }

  // What depends only on the rows, and is checked again after each conflict.
  void check_refs() const {
    Refs refs = base_.refs;
    std::set<string> seen;
    for (Update& update : pending()) {
      string& refusal = update.refusal;
      if (refusal.empty() && !seen.insert(update.ref).second) refusal = "the push names the ref twice";
      if (refusal.empty()) refusal = rights_refusal(update);
      if (refusal.empty() && id_of(refs, update.ref) != update.old_id) refusal = kMoved;
      if (!refusal.empty()) continue;
      if (is_deletion(update) && !push_.atomic) refs.erase(update.ref);
      if (update.old_id != kNoObject) continue;
      // As in git, a clash also refuses the deletion of a ref that does not exist.
      if (const string other = clashing_ref(refs, update.ref); !other.empty()) {
        refusal = "it cannot exist beside " + other;
      } else if (!is_deletion(update) && refs.size() >= kRefsMax) {
        refusal = "a repository has at most 100000 refs; delete some";
      } else if (!is_deletion(update) || push_.atomic) {
        refs[update.ref] = update.new_id;
      }
    }
  }

  // Since View::receive_pack has checked all links, an object that exists has its whole history.
  void check_objects() {
    string questions;
    std::vector<Update*> asked;
    for (Update& update : pending()) {
      if (!changes(update)) continue;
      events_[update.ref] = {{"repo", repository_.name},
                             {"repo_id", base_.meta.id},
                             {"ref", update.ref},
                             {"old", update.old_id},
                             {"new", update.new_id},
                             {"commit", nullptr},
                             {"time", layers::unix_seconds()},
                             {"protected", base_.meta.protects(update.ref)}};
      if (update.ref.starts_with(kPatches))
        events_[update.ref]["patch"] = update.ref.substr(sizeof kPatches - 1);
      if (is_deletion(update)) continue;
      // The maintainers come first, because the push's threads are judged by its list.
      asked.insert(update.ref == kMaintainersRef ? asked.begin() : asked.end(), &update);
    }
    for (const Update* update : asked) questions += update->new_id + "^{}\n";
    if (asked.empty()) return;
    const Strings answers =
        split(view_.git.run({"cat-file", "--batch-check=%(objectname) %(objecttype)"}, questions), '\n');
    std::optional<Threads> threads;
    for (size_t i = 0; i < asked.size(); ++i) {
      Update& update = *asked[i];
      const bool is_signed = is_thread_ref(update.ref) || update.ref == kMaintainersRef;
      if (is_signed && !threads) threads.emplace(view_.git, view_.snapshot.refs, repository_.forge.cache);
      if (answers.at(i).ends_with(" missing")) {
        update.refusal = "the object " + update.new_id + " is missing";
      } else if ((is_signed || update.ref.starts_with("refs/heads/")) &&
                 answers[i] != update.new_id + " commit") {
        update.refusal = "this ref must name a commit";
      } else if (is_signed) {
        update.refusal = update.ref == kMaintainersRef ? maintainers_refusal(*threads, update)
                                                       : thread_refusal(*threads, update);
      } else if (base_.meta.protects(update.ref) && !is_fast_forward(update)) {
        update.refusal = "a protected branch can only be fast-forwarded; fetch first";
      } else if (answers[i].ends_with(" commit") && covers({"refs/heads/", "refs/tags/"}, update.ref)) {
        events_[update.ref]["commit"] = answers[i].substr(0, 40);
      }
    }
    find_pipelines();
  }

  // The events whose commits have one get an id, and with it a row that shows the push as queued.
  void find_pipelines() {
    string questions;
    std::vector<Json*> asked;
    for (auto& [ref, event] : events_) {
      if (event.at("commit").is_null()) continue;
      for (const char* file : layers::kPipelineFiles) {
        questions += field<string>(event, "commit") + ":" + file + "\n";
        asked.push_back(&event);
      }
    }
    if (asked.empty()) return;
    const Strings types = split(view_.git.run({"cat-file", "--batch-check=%(objecttype)"}, questions), '\n');
    for (size_t i = 0; i < asked.size(); ++i) {
      if (types.at(i) == "blob") (*asked[i])["push"] = layers::random_hex(8);
    }
  }

  bool is_fast_forward(const Update& update) const {
    return update.old_id == kNoObject || view_.git.is_ancestor(update.old_id, update.new_id);
  }

  string maintainers_refusal(Threads& threads, const Update& update) const {
    return is_fast_forward(update) ? threads.adopt_maintainers(update.new_id)
                                   : "the list can only be extended";
  }

  string thread_refusal(Threads& threads, const Update& update) {
    const Thread after = threads.load(update.ref, update.new_id);
    if (!after.problem.empty()) return after.problem;
    const Thread before = update.old_id == kNoObject ? Thread() : threads.load(update.ref, update.old_id);
    if (update.old_id != kNoObject && !after.all.contains(update.old_id) && !push_.discard)
      return "it would drop operations; run `aspen " + after.noun() + " sync`";
    const Maintainers& maintainers = threads.maintainers();
    // Also what the fold has skipped: it would come into force if its signer became a maintainer.
    for (const string& id : after.all) {
      if (before.all.contains(id)) continue;
      const Operation operation = threads.read(id);
      const std::set<string>& ever = maintainers.ever;
      const bool entitled =
          maintainers.names.contains(operation.key) || (maintains_ && ever.contains(operation.key));
      if (operation.text("op") != "join" && after.needs_maintainer(operation) && !entitled)
        return "the commit " + id + " needs a maintainer's key";
    }
    if (after.state == "merged" && before.state != "merged" && update.old_id != kNoObject)
      return merge_refusal(after);
    if (!after.is_patch() || after.state != "open") return "";
    const bool reviewed = !after.approvals(after.commit, maintainers).empty();
    if (after.commit != before.commit || (reviewed && before.approvals(after.commit, maintainers).empty()))
      events_[update.ref].update({{"commit", after.commit}, {"reviewed", reviewed}});
    return "";
  }

  string merge_refusal(const Thread& patch) const {
    if (!is_named(base_.policy.require_ci, "refs/heads/" + patch.target)) return "";
    const string rule =
        "a merge into " + patch.target + " needs a passed run of " + patch.commit.substr(0, 12);
    const Json results = repository_.statuses({patch.commit})[0];
    bool has_run = false;
    for (const Json& one : results.at("statuses")) {
      const string context = field<string>(one, "context");
      if (one.at("state") != "success")
        return rule + ", but " + in_quotes(context) + " says " + field<string>(one, "state") +
               "; see `aspen patch show`";
      has_run = has_run || context.starts_with("ci:");
    }
    return has_run ? "" : rule + ", which has none; its pipeline needs a step for refs/patches/*";
  }

  void settle_default_branch() {
    string& branch = base_.meta.default_branch;
    const auto first = base_.refs.lower_bound("refs/heads/");
    const bool has_branch = first != base_.refs.end() && first->first.starts_with("refs/heads/");
    if (!has_branch && branch == "main" && !base_.policy.branch_chosen &&
        !base_.meta.protects("refs/heads/main")) {
      if (const string likely = likely_default(push_.updates); !likely.empty()) branch = likely;
    }
    // A maintainer's next push would carry the writer's commits to the secrets.
    for (const Update& update : pending()) {
      if (maintains_ || !changes(update) || !update.ref.starts_with("refs/heads/")) continue;
      if (update.ref == "refs/heads/" + branch) base_.policy.writers_ref = update.ref;
      Strings& shared = base_.policy.writers_branches;
      if (!is_named(shared, update.ref)) shared.push_back(update.ref.substr(11));
      if (shared.size() > kWritersBranchesMax) shared = {"*"};
    }
  }

  string add_event(aspen::Batch& batch, const string& ref) const {
    Json event = events_.at(ref);
    event["maintained"] = maintains_ && (base_.meta.protects(ref) || ref != base_.policy.writers_ref);
    if (ref != "refs/heads/" + base_.meta.default_branch && is_named(base_.policy.writers_branches, ref))
      event["shared"] = true;
    string text = layers::json_text(event);
    batch.enqueue(repository_.queue(), text, {.key = event_key(base_.meta, ref)});
    if (event.contains("push"))
      batch.put(repository_.results().queued_key(event["commit"], event["push"]), text);
    return text;
  }

  // Within one push, the commits that have a pipeline come first.
  void list_commits(aspen::Batch& batch, std::span<Update> updates) const {
    Strings commits;
    const auto add = [&](const string& commit) {
      if (commits.size() < layers::kPushedCommitsMax && std::ranges::count(commits, commit) == 0)
        commits.push_back(commit);
    };
    for (const bool has_pipeline : {true, false}) {
      for (const Update& update : updates) {
        if (!changes(update)) continue;
        const Json& event = events_.at(update.ref);
        if (!event.at("commit").is_null() && event.contains("push") == has_pipeline) add(event.at("commit"));
      }
    }
    std::ranges::for_each(base_.pushed, add);
    if (commits != base_.pushed)
      batch.put(repository_.key("pushed"), layers::json_text({{"commits", commits}}));
  }

  bool commit_some() {
    const std::span<Update> some = pending().first(std::min(pending().size(), kUpdatesPerBatchMax));
    for (NewPack& pack : packs_) {
      if (pack.stored.digest.empty()) view_.upload(pack);
    }
    Strings events;
    const Policy before = base_.policy;
    settle_default_branch();
    const bool applied = view_.commit(base_, packs_, [&](aspen::Batch& batch) {
      if (base_.policy != before) repository_.set_policy(batch, base_.policy);
      list_commits(batch, some);
      for (const Update& update : some) {
        if (!changes(update)) continue;
        const string key = repository_.key(update.ref);
        is_deletion(update) ? batch.erase(key) : batch.put(key, update.new_id);
        events.push_back(add_event(batch, update.ref));
      }
    });
    if (!applied) return false;
    done_ += some.size();
    packs_.clear();
    // The queue is the reliable record; a failed announcement does not undo the push.
    const aspen::PublishOptions options{.timeout = std::chrono::seconds(2)};
    static_cast<void>(
        repository_.forge.node.channel_publish_many(repository_.channel(), events, options).result());
    return true;
  }

  void catch_up(unsigned attempt) {
    base_ = repository_.read_again(base_, attempt);
    const Snapshot& checked = view_.snapshot;
    if (base_.meta.prunes == checked.meta.prunes && base_.policy.require_ci == checked.policy.require_ci &&
        base_.meta.protected_branches == checked.meta.protected_branches &&
        id_of(base_.refs, kMaintainersRef) == id_of(checked.refs, kMaintainersRef))
      return check_refs();
    const uint64_t prunes = checked.meta.prunes;
    view_.advance(base_);
    base_ = view_.snapshot;
    check_refs();
    check_objects();
    if (base_.meta.prunes == prunes) return;
    // Objects that the pack builds on may be gone from the store, but the view still has them.
    Strings wanted;
    for (const Update& update : pending()) {
      if (changes(update) && !is_deletion(update)) wanted.push_back(update.new_id);
    }
    set_pack(view_.pack_reachable(wanted, tips_of(base_.refs)));
  }

  const Repository& repository_;
  Push& push_;
  const Strings& writable_;
  const bool maintains_;
  View view_;
  Snapshot base_;                  // what the next batch compares
  std::vector<NewPack> packs_;     // none or one
  std::map<string, Json> events_;  // by ref
  size_t done_ = 0;                // updates that are decided
};

}  // namespace

void receive(const Repository& repository, Snapshot snapshot, Push& push, const Strings& writable) {
  Receiver receiver(repository, std::move(snapshot), push, writable);
  try {
    receiver.run();
  } catch (const Error& error) {
    if (receiver.done() == 0) throw;
    for (Update& update : std::span(push.updates).subspan(receiver.done())) update.refusal = explain(error);
    return;
  }
  try {
    if (receiver.leaves_many_packs()) merge_packs(repository);
  } catch (const std::exception& error) {
    std::cerr << "warning: the packs of " << repository.name
              << " were not merged: " << layers::safe_message(error.what()) << '\n';
  }
}

string explain(const Error& error) {
  return error.what() +
         string(error.applied == aspen::Applied::kMaybe ? "; it may have been applied, so fetch" : "");
}

}  // namespace forge
