#include "layers/offsite/source.hpp"

#include <iostream>
#include <ranges>

#include "layers/offsite/assemble.hpp"
#include "layers/offsite/histories.hpp"
#include "layers/offsite/outside.hpp"
#include "layers/offsite/progress.hpp"
#include "layers/support/defaults.hpp"
#include "layers/support/process.hpp"

namespace offsite {
namespace {

constexpr std::chrono::seconds kVerifyPatience(10);
constexpr uint64_t kRevisionsBehindMax = 1U << 30U;  // of the member that answers; far less than a leap
constexpr int kChoicesMax = 50;                      // an answer has at most 16 KiB

// Takes the id off the end of the location, if it has one.
string take_id(Location& location) {
  string id = location.last_part();
  if (location.path.empty() || !is_id(id)) return "";
  location.path.resize(location.path.size() - std::min(location.path.size(), id.size() + 1));
  return id;
}

void warn_of_outside(const Recipe& recipe) {
  if (recipe.outside_blobs == 0) return;
  warn("this backup needs outside storage for " + std::to_string(recipe.outside_blobs) + " of its blobs" +
       (recipe.confirmed ? "" : "; some were missing or out of reach when the backup was made"));
}

// Leaves the backups that the running cluster can have made, if there are any. A cluster that is restored
// with the same tickets has the same network id, but its revisions leap.
void keep_own(Lineages& backups, const aspen::Node& cluster) {
  const Json status = Json::parse(cluster.status({.timeout = kVerifyPatience}).get());
  Lineages own = backups;
  std::erase_if(own, [&](const auto& one) {
    return one.second.network_id != status.value("network_id", "") ||
           one.second.revision > status.value("commit", uint64_t{0}) + kRevisionsBehindMax;
  });
  if (!own.empty()) backups = std::move(own);
}

string choose_backup(const Repository& repository, const SourcePlan& plan) {
  const bool takes_newest = plan.takes_newest;
  const Listing recipes = repository.list(kRecipes);
  if (recipes.empty())
    fail(Code::kNotFound,
         repository.place() + " has no backup: its first upload is running or was interrupted");
  Lineages backups;
  for (const auto& [id, object] : recipes) {
    if (std::optional<Lineage> lineage = repository.lineage(id)) backups[id] = *std::move(lineage);
  }
  string newest = newest_in(recipes);
  // The descendant may be a rehearsal.
  if (plan.is_for_cluster && backups.contains(newest) && group_by_history(backups).size() > 1 &&
      newest_succeeds_all(backups)) {
    keep_own(backups, plan.connect());
    newest = backups.rbegin()->first;
  }
  const std::map<string, aspen::Strings> histories = group_by_history(backups);
  if (histories.size() == 1 || !backups.contains(newest)) return newest;
  const string subject =
      repository.place() + " has backups of " + std::to_string(histories.size()) + " histories";
  if (newest_succeeds_all(backups)) {
    warn(subject + "; using the newest backup, " + newest + ", whose history descends from the others");
    return newest;
  }
  std::map<string, string, std::greater<>> last_backups;
  for (const auto& [history, ids] : histories) last_backups[ids.back()] = history;
  string choices;
  for (const auto& [id, history] : last_backups | std::views::take(kChoicesMax))
    choices += (choices.empty() ? "" : ", ") + id + " (history " + short_history(history) + ')';
  const string doubt = subject + ", and the newest may be of an empty replacement or a rehearsal; ";
  const string remedy = "name a backup as " + repository.place() +
                        "/ID. The newest of each history: " + choices +
                        ". `aspen offsite list` shows their sizes";
  if (!takes_newest && !layers::has_default("backup_histories", "false"))
    fail(Code::kInvalidArgument, doubt + remedy + layers::release_hint("took the newest"));
  warn(doubt + "using " + newest + (takes_newest ? ". A restore must " : ". For another, ") + remedy);
  return newest;
}

class Source {
 public:
  Source(Access access, const SourcePlan& plan) : id_(take_id(access.location)), repository_(access, false) {
    if (id_.empty()) id_ = choose_backup(repository_, plan);
    std::optional<Recipe> recipe = repository_.recipe(id_);
    if (!recipe) {
      check_kept();
      fail(Code::kCorrupt, repository_.place() + '/' + kRecipes + id_ +
                               " is damaged; `aspen offsite list` shows other backups");
    }
    recipe_ = *std::move(recipe);
    warn_of_outside(recipe_);
    total_bytes_ = recipe_.bytes();
    for (const File& file : recipe_.files) files_[file.name] = &file;
  }

  string list() const {
    string lines;
    for (const File& file : recipe_.files) lines += std::to_string(file.bytes()) + ' ' + file.name + '\n';
    return lines;
  }

  string get(const string& name) try {
    const auto found = files_.find(name);
    if (found == files_.end())
      fail(Code::kNotFound, "backup " + id_ + " has no file " + layers::display(name, 100));
    string content = assemble(repository_, recipe_, *found->second);
    read_bytes_ += content.size();
    progress_.show("downloaded " + mib_text(read_bytes_) + "; the backup has " + mib_text(total_bytes_));
    if (found->second + 2 >= recipe_.files.data() + recipe_.files.size())
      progress_.clear();  // the caller prints next
    return content;
  } catch (const aspen::Error& error) {
    if (error.code == Code::kCorrupt) check_kept();
    throw;
  }

  // Throws kCorrupt if an object is lost, and warns if it cannot tell.
  void check_outside(const std::function<aspen::Node()>& connect) const {
    if (recipe_.outside_blobs == 0) return;
    const auto unchecked = [](const string& why) { warn("its outside objects were not checked: " + why); };
    if (layers::has_default("verify_outside", "false"))
      return unchecked(
          "under these defaults `aspen verify` does not read those, and `aspen health` checks them");
    if (recipe_.outside_lists.empty()) return unchecked("an earlier release made it, and did not list them");
    if (variable("ASPEN_TICKET").empty())
      return unchecked("set ASPEN_TICKET to a cluster that has their outside stores");
    std::optional<aspen::Node> node;
    string network;
    try {
      node = connect();
      network = Json::parse(node->status({.timeout = kVerifyPatience}).get()).value("network_id", "");
    } catch (const aspen::Error& error) {
      return unchecked(error.what());
    }
    OutsideCheck check(*node, {}, kVerifyPatience);
    for (const File& list : recipe_.outside_lists) {
      const std::optional<MovedBlobs> blobs = decode_moved_blobs(assemble(repository_, recipe_, list));
      if (!blobs) fail(Code::kCorrupt, "backup " + id_ + " has a damaged list of outside objects");
      check.add(*blobs);
    }
    if (check.lost() == check.blobs() && network != recipe_.network_id)
      return unchecked("the cluster of ASPEN_TICKET is another network, and its stores have none of them");
    if (const string hint = layers::release_hint("did not check them"); check.lost() > 0 && !hint.empty())
      warn("lost outside objects fail the check" + hint);
    if (check.lost() > 0)
      fail(Code::kCorrupt, "outside storage has lost " + std::to_string(check.lost()) +
                               " of the blobs of backup " + id_ +
                               "; bring their objects back; the rest can still be restored");
    if (!check.obstacle().empty()) unchecked(check.obstacle());
  }

 private:
  void check_kept() const {
    if (!repository_.has(kRecipes + id_))
      fail(Code::kNotFound, repository_.place() + " has no backup " + id_ +
                                ": it was pruned or never finished; see `aspen offsite list`");
  }

  string id_;
  const Repository repository_;
  Recipe recipe_;
  std::map<string, const File*> files_;
  Progress progress_;
  uint64_t read_bytes_ = 0;
  uint64_t total_bytes_ = 0;
};

string error_line(Code code, string message) {
  constexpr std::array kKnown{Code::kNotFound, Code::kCorrupt, Code::kPermissionDenied,
                              Code::kInvalidArgument, Code::kIo};
  if (std::ranges::count(kKnown, code) == 0) code = Code::kUnavailable;
  std::ranges::replace(message, '\n', ' ');
  return string("error ") + aspen_error_name(static_cast<int32_t>(code)) + ' ' +
         layers::safe_message(message);
}

}  // namespace

void serve_source(const SourcePlan& plan) {
  std::optional<Source> source;
  constexpr std::streamsize kRequestBytesMax = 65'536;
  for (string buffer(kRequestBytesMax, '\0'); std::cin.getline(buffer.data(), kRequestBytesMax);) {
    const string request = buffer.substr(0, buffer.find('\0'));
    string line, body;
    try {
      if (request != "list" && request != "outside" && !request.starts_with("get "))
        fail(Code::kInvalidArgument, "a request is `list`, `get NAME` or `outside`");
      if (!source) source.emplace(plan.find(), plan);
      if (request == "outside") {
        source->check_outside(plan.connect);
      } else {
        body = request == "list" ? source->list() : source->get(request.substr(4));
      }
      line = "ok " + std::to_string(body.size());
    } catch (const aspen::Error& error) {
      line = error_line(error.code, error.what());
    } catch (const std::runtime_error& error) {
      line = error_line(Code::kInvalidArgument, error.what());
    }
    if (!layers::write_all(STDOUT_FILENO, line + '\n') || !layers::write_all(STDOUT_FILENO, body)) return;
  }
  if (!std::cin.eof()) fail(Code::kLimitExceeded, "a request is over 64 KiB; it is `list` or `get NAME`");
}

}  // namespace offsite
