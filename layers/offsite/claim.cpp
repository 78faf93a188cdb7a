#include "layers/offsite/claim.hpp"

namespace offsite {
namespace {

constexpr std::chrono::minutes kRenewalPeriod(1);
constexpr int kClaimAttemptsMax = 20;
constexpr size_t kSmallPackBytes = 2 * kMiB, kSmallPacksMax = 16;

// Each backup adds small packs. Sending the smallest again merges them, for at most 1% of all bytes.
void drop_smallest(std::vector<Listed>& packs) {
  std::ranges::sort(packs, std::greater(), &Listed::bytes);
  if (packs.size() <= kSmallPacksMax || packs[packs.size() - kSmallPacksMax - 1].bytes >= kSmallPackBytes)
    return;
  uint64_t budget = 0;
  for (const Listed& pack : packs) budget += pack.bytes;
  for (budget /= 100; !packs.empty() && packs.back().bytes < std::min(budget, kSmallPackBytes);
       packs.pop_back())
    budget -= packs.back().bytes;
}

// A pack that is mostly unused is left out. Its live records are then sent again, and pruning can delete it.
std::vector<Listed> reusable_packs(const Repository& repository, const string& newest) {
  std::map<string, uint64_t> used;
  if (const auto recipe = newest.empty() ? std::nullopt : repository.recipe(newest))
    recipe->for_each_extent([&](const Extent& extent) { used[recipe->packs[extent.pack]] += extent.length; });
  std::vector<Listed> packs;
  const Listing data = repository.list(kData);
  for (const auto& [name, object] : data) {
    const string pack = name.substr(0, name.rfind('.'));
    if (name.ends_with(kPackSuffix) && data.contains(pack + kIndexSuffix) &&
        (id_in(name) > newest || 2 * used[pack] > object.bytes))
      packs.push_back({pack, object.bytes});
  }
  drop_smallest(packs);
  return packs;
}

}  // namespace

Claim::Claim(Repository& repository, bool full) : repository_(repository) {
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    const string newest = newest_in(repository.list(kRecipes));
    id_ = next_id(newest, layers::unix_ms());
    if (!full) packs_ = reusable_packs(repository, newest);
    string lines;
    for (const Listed& pack : packs_) lines += pack.name + '\n';
    repository.write(kClaims + id_, lines);
    if (newest_in(repository.list(kRecipes)) == newest) return;
    repository.discard(kClaims + id_);
  }
  fail(Code::kUnavailable, "other uploaders change " + repository.place() + " too often; run fewer of them");
}

// Writing the claim again could bring back one that pruning has deleted.
void Claim::renew() {
  const std::lock_guard lock(mutex_);
  if (Clock::now() - renewed_ < kRenewalPeriod) return;
  repository_.write(kData + id_ + ".alive", "");
  renewed_ = Clock::now();
}

void Claim::commit(const Recipe& recipe) {
  const string lost = repository_.lost_pack(recipe, repository_.list(kData));
  if (repository_.has(kClaims + id_)) {
    if (!lost.empty())
      fail(Code::kUnavailable,
           repository_.place() + '/' + lost + " was deleted or truncated during the backup; make it again");
    repository_.write(kRecipes + id_, recipe.encode());
    if (repository_.has(kClaims + id_)) return;
    repository_.remove(kRecipes + id_);
  }
  fail(Code::kUnavailable,
       "the upload stalled for so long that pruning has discarded it; make the backup again");
}

}  // namespace offsite
