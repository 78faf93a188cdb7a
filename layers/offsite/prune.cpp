#include "layers/offsite/prune.hpp"

#include <sstream>

#include "layers/offsite/assemble.hpp"
#include "layers/offsite/histories.hpp"
#include "layers/offsite/legacy/merged_histories.hpp"
#include "layers/support/defaults.hpp"

namespace offsite {
namespace {

constexpr int64_t kSilenceMaxMs = int64_t{15} * 60 * 1000;
constexpr int kPruneAttemptsMax = 3;

Candidate describe_candidate(const Repository& repository, const string& id, const Recipe& recipe,
                             const Listing& data) {
  Candidate backup{.id = id, .usable = recipe.confirmed && repository.lost_pack(recipe, data).empty()};
  backup.stores = recipe.stores;
  if (recipe.consistent && recipe.omitted_count == 0) return backup;
  try {
    const auto manifest = std::ranges::find(recipe.files, "manifest.json", &File::name);
    if (manifest == recipe.files.end()) return {id};
    backup.gaps = gaps_in(Json::parse(assemble(repository, recipe, *manifest)));
    return backup;
  } catch (const aspen::Error& error) {
    if (error.code != Code::kCorrupt) throw;
    return {id};
  }
}

using Blocks = std::map<string, std::vector<bool>>;  // by pack: the sealed blocks that a backup uses

Blocks blocks_of(const Recipe& recipe) {
  Blocks blocks;
  recipe.for_each_extent([&](const Extent& extent) {
    std::vector<bool>& used = blocks[recipe.packs[extent.pack]];
    const size_t end = (extent.offset + extent.length - 1) / Seal::kBlockBytes + 1;
    used.resize(std::max(used.size(), end));
    for (size_t i = extent.offset / Seal::kBlockBytes; i < end; ++i) used[i] = true;
  });
  return blocks;
}

bool uses_all(const Blocks& blocks, const string& pack, const std::vector<bool>& wanted) {
  const auto used = blocks.find(pack);
  return used != blocks.end() && wanted.size() <= used->second.size() &&
         std::equal(wanted.begin(), wanted.end(), used->second.begin(), std::less_equal<bool>());
}

// One attempt. Its methods are called in their order here.
class Pruning {
 public:
  Pruning(Repository& repository, Pruned& pruned)
      : repository_(repository),
        pruned_(pruned),
        recipes_(repository.list(kRecipes)),
        data_(repository.list(kData)),
        newest_(newest_in(recipes_)) {}

  void read_backups(const Policy& policy) {
    for (const auto& [id, object] : recipes_) {
      now_ms_ = std::max(now_ms_, object.modified_ms);
      if (std::optional<Recipe> recipe = repository_.recipe(id)) {
        candidates_[id] =
            policy.keeps_all() ? Candidate{id} : describe_candidate(repository_, id, *recipe, data_);
        lineages_[id] = *recipe;
        blocks_[id] = blocks_of(*recipe);
      } else if (repository_.has(kRecipes + id)) {
        candidates_[id] = {id};
      }
    }
  }

  void delete_backups(const PrunePlan& plan) {
    const std::map<string, std::vector<Candidate>> histories = histories_of(plan);
    pruned_.histories = histories.size();
    for (const auto& [history, backups] : histories) {
      const std::set<string> kept =
          plan.deletes_history ? std::set<string>() : choose_verified(backups, plan);
      for (const Candidate& backup : backups) {
        if (kept.contains(backup.id)) continue;
        repository_.remove(kRecipes + backup.id);
        candidates_.erase(backup.id);
        ++pruned_.backups;
      }
    }
    for (const auto& [id, backup] : candidates_) {
      if (blocks_.contains(id)) {
        for (const auto& [pack, used] : blocks_[id]) needed_.insert(pack);
      } else {
        note_unreadable(kRecipes + id);
      }
    }
  }

  void read_claims() {
    for (const auto& [id, claim] : repository_.list(kClaims)) {
      if (id < newest_ && now_ms_ - last_sign_ms(claim) > kSilenceMaxMs) {
        repository_.remove(kClaims + id);
      } else if (const std::optional<string> text = repository_.read(kClaims + id)) {
        running_.insert(id);
        std::istringstream lines(*text);
        for (string pack; std::getline(lines, pack);) needed_.insert(pack);
      } else {
        note_unreadable(kClaims + id);
      }
    }
  }

  bool saw_all_backups() const {
    return std::ranges::all_of(repository_.list(kRecipes),
                               [&](const auto& each) { return recipes_.contains(each.first); });
  }

  void delete_data() {
    if (!unreadable_.empty())
      return warn(
          repository_.place() + '/' + unreadable_ +
          " is damaged; no space is freed until it is repaired, deleted, or pruned by `aspen offsite prune`");
    aspen::Strings unused;
    for (const auto& [name, object] : data_) {
      const string id = id_in(name);
      if (id > newest_ || running_.contains(id) || needed_.contains(name.substr(0, name.rfind('.'))))
        continue;
      unused.push_back(kData + name);
      pruned_.bytes += object.bytes;
    }
    in_parallel(unused.size(), [&](size_t i) { repository_.remove(unused[i]); });
  }

 private:
  // The backups that the plan concerns. One whose recipe is damaged ages with the next readable one. It could
  // be the last of a lost cluster, so a backup prunes it only between two of its own history.
  std::map<string, std::vector<Candidate>> histories_of(const PrunePlan& plan) const {
    const std::map<string, string> names =
        plan.history.empty() && layers::has_default("backup_histories", "false")
            ? legacy::merged_histories(lineages_, plan.own_backup)
            : assign_histories(lineages_);
    const auto own = lineages_.find(plan.own_backup);
    if (!plan.own_backup.empty() && own == lineages_.end()) return {};
    const auto is_concerned = [&](const string& id, const string& history) {
      if (own == lineages_.end()) return history.starts_with(plan.history);
      // Without a history, only a higher revision shows that a backup is of an earlier cluster.
      return history == names.at(own->first) &&
             (!own->second.history.empty() || lineages_.at(id).revision <= own->second.revision);
    };
    std::map<string, std::vector<Candidate>> histories;
    for (const auto& [id, backup] : candidates_) {
      const auto readable = names.lower_bound(id);
      if (readable == names.end()) continue;
      const bool is_known = readable->first == id || own == lineages_.end() ||
                            (readable != names.begin() && std::prev(readable)->second == readable->second);
      if (is_known && is_concerned(readable->first, readable->second))
        histories[readable->second].push_back(backup);
    }
    if (plan.history.empty() || (histories.empty() && pruned_.backups > 0)) return histories;
    if (histories.size() != 1)
      fail(histories.empty() ? Code::kNotFound : Code::kInvalidArgument,
           std::to_string(histories.size()) + " histories of " + repository_.place() + " begin with " +
               plan.history + "; `aspen offsite list` shows them");
    if (plan.deletes_history && histories.begin()->second.back().id == newest_)
      fail(Code::kInvalidArgument, "history " + plan.history +
                                       " has the repository's newest backup; first make a backup of the "
                                       "cluster that stays, or delete the whole repository");
    return histories;
  }

  // Damage only adds to the kept backups, because it may be in a part of a pack that they do not use.
  std::set<string> choose_verified(std::vector<Candidate> backups, const PrunePlan& plan) {
    std::set<string> kept = choose_kept(backups, plan.policy);
    for (;;) {
      for (Candidate& backup : backups) backup.usable = backup.usable && !pruned_.damaged.contains(backup.id);
      kept.merge(choose_kept(backups, plan.policy));
      aspen::Strings unread;
      for (const string& pack : packs_at_risk(backups, kept)) {
        if (id_in(pack) != plan.own_backup && read_packs_.insert(pack).second) unread.push_back(pack);
      }
      if (unread.empty()) return kept;
      std::mutex noting;
      in_parallel(unread.size(), [&](size_t i) {
        if (repository_.read(kData + unread[i] + kPackSuffix)) return;
        const std::lock_guard lock(noting);
        note_damaged(unread[i]);
      });
    }
  }

  // The packs whose damage would spare a deleted backup and ruin its successors. Those are the next kept
  // backups, up to the first that omits no more than it does. So a schedule reads about one increment.
  std::set<string> packs_at_risk(const std::vector<Candidate>& backups, const std::set<string>& kept) const {
    std::set<string> packs;
    for (auto old = backups.begin(); old != backups.end(); ++old) {
      if (kept.contains(old->id) || !blocks_.contains(old->id)) continue;
      for (auto next = old; next != backups.end(); ++next) {
        if (!next->usable || !kept.contains(next->id)) continue;
        for (const auto& [pack, used] : blocks_.at(next->id)) {
          if (!uses_all(blocks_.at(old->id), pack, used)) packs.insert(pack);
        }
        if (std::ranges::includes(old->gaps, next->gaps)) break;
      }
    }
    return packs;
  }

  void note_damaged(const string& pack) {
    for (const auto& [id, blocks] : blocks_) {
      if (blocks.contains(pack)) pruned_.damaged.insert(id);
    }
    // Another pruning may have deleted it.
    if (const string name = kData + pack + kPackSuffix; repository_.has(name))
      warn(repository_.place() + '/' + name +
           " is damaged, so earlier backups stay; run `aspen verify`, and make a backup with --full if that "
           "fails");
  }

  // A damaged object could name any pack.
  void note_unreadable(const string& name) {
    if (repository_.has(name)) unreadable_ = name;
  }

  int64_t last_sign_ms(const Listed& claim) const {
    int64_t last = claim.modified_ms;
    for (auto each = data_.lower_bound(claim.name);
         each != data_.end() && each->first.starts_with(claim.name); ++each)
      last = std::max(last, each->second.modified_ms);
    return last;
  }

  Repository& repository_;
  Pruned& pruned_;
  const Listing recipes_;
  const Listing data_;
  const string newest_;
  int64_t now_ms_ = 0;  // the latest time that the storage's clock is known to have shown
  std::map<string, Candidate> candidates_;
  Lineages lineages_;                // of those with a readable recipe
  std::map<string, Blocks> blocks_;  // likewise
  std::set<string> read_packs_;
  std::set<string> needed_;
  std::set<string> running_;
  string unreadable_;
};

}  // namespace

Pruned prune(Repository& repository, const PrunePlan& plan) {
  Pruned pruned;
  // If all attempts are overtaken, the uploader that overtook the last one prunes.
  for (int attempt = 0; attempt < kPruneAttemptsMax; ++attempt) {
    Pruning pruning(repository, pruned);
    pruning.read_backups(plan.policy);
    pruning.delete_backups(plan);
    pruning.read_claims();
    if (!pruning.saw_all_backups()) continue;
    pruning.delete_data();
    break;
  }
  return pruned;
}

}  // namespace offsite
