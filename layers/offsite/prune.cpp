#include "layers/offsite/prune.hpp"

#include <set>
#include <sstream>

namespace offsite {
namespace {

constexpr int64_t kSilenceMaxMs = int64_t{15} * 60 * 1000;
constexpr int kPruneAttemptsMax = 3;

// One attempt. Its methods are called in their order here.
class Pruning {
 public:
  Pruning(Repository& repository, Pruned& pruned)
      : repository_(repository),
        pruned_(pruned),
        recipes_(repository.list(kRecipes)),
        data_(repository.list(kData)),
        newest_(newest_in(recipes_)) {}

  void choose_backups(uint64_t keep, const string& network_id) {
    uint64_t whole = 0;
    for (auto each = recipes_.rbegin(); each != recipes_.rend(); ++each) {
      const string& id = each->first;
      now_ms_ = std::max(now_ms_, each->second.modified_ms);
      const std::optional<Recipe> recipe = repository_.recipe(id);
      const bool foreign = recipe && !network_id.empty() && recipe->network_id != network_id;
      if (keep > 0 && whole >= keep && !foreign) {
        repository_.remove(kRecipes + id);
        ++pruned_.backups;
      } else if (recipe) {
        needed_.insert(recipe->packs.begin(), recipe->packs.end());
        if (!foreign && recipe->confirmed && missing_pack(*recipe, data_).empty()) ++whole;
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
      return warn(repository_.place() + '/' + unreadable_ +
                  " is damaged; no space is freed until it is pruned or deleted");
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
  std::set<string> needed_;
  std::set<string> running_;
  string unreadable_;
};

}  // namespace

Pruned prune(Repository& repository, uint64_t keep, const string& network_id) {
  Pruned pruned;
  // If all attempts are overtaken, the uploader that overtook the last one prunes.
  for (int attempt = 0; attempt < kPruneAttemptsMax; ++attempt) {
    Pruning pruning(repository, pruned);
    pruning.choose_backups(keep, network_id);
    pruning.read_claims();
    if (!pruning.saw_all_backups()) continue;
    pruning.delete_data();
    break;
  }
  return pruned;
}

}  // namespace offsite
