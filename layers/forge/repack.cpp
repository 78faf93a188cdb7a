#include "layers/forge/repack.hpp"

namespace forge {
namespace {

// Most of the packs, and each further one that is not much larger than they are together. So a byte is
// rewritten about once for each doubling of the repository.
Strings small_packs(const Snapshot& snapshot) {
  std::vector<Pack> packs;
  for (const auto& each : snapshot.packs) packs.push_back(each.second);
  std::ranges::sort(packs, {}, &Pack::pack_bytes);
  Strings chosen;
  uint64_t bytes = 0;
  for (const Pack& pack : packs) {
    const bool enough = packs.size() - chosen.size() <= kPacksBeforeMerge / 2;
    if (chosen.size() == kPinsPerBatchMax || (enough && pack.pack_bytes > 2 * bytes)) break;
    chosen.push_back(pack.digest);
    bytes += pack.pack_bytes;
  }
  return chosen;
}

bool replace_packs(const View& view, const Snapshot& base, const Strings& old, std::vector<NewPack>& packs) {
  return view.commit(base, packs, [&](aspen::Batch& batch) {
    for (const string& digest : old) {
      if (std::ranges::none_of(packs, [&](const NewPack& pack) { return pack.stored.digest == digest; }))
        view.repository.drop_pack(batch, digest);
    }
  });
}

void upload_into(std::vector<NewPack>& packs, const View& view, std::optional<NewPack> pack) {
  if (pack) view.upload(packs.emplace_back(*std::move(pack)));
}

void rewrite_all(const Repository& repository) {
  View view(repository);
  std::vector<NewPack> packs;
  Strings packed;  // the tips that `packs` hold
  for (unsigned attempt = 0;; view.advance(repository.read_again(view.snapshot, attempt++))) {
    if (view.snapshot.packs.size() > kPinsPerBatchMax) {
      merge_packs(repository);
      continue;
    }
    if (packs.size() == kPacksBeforeMerge)
      throw Error(Code::kOverloaded, "the repository " + repository.name + " changes too often; try again");
    // After the first round this is only what was pushed meanwhile.
    Strings tips = tips_of(view.snapshot.refs);
    if (tips != packed) upload_into(packs, view, view.pack_reachable(tips, packed));
    packed = std::move(tips);
    Snapshot base = view.snapshot;
    ++base.meta.prunes;
    Strings old;
    for (const auto& each : base.packs) old.push_back(each.first);
    if (replace_packs(view, base, old, packs)) return;
  }
}

// False after a conflict.
bool rewrite_wasteful(View& view) {
  const Strings listed = split(view.git.run({"rev-list", "--all", "--objects", "--no-object-names"}), '\n');
  const std::set<string> reachable(listed.begin(), listed.end());
  std::set<string> moving = reachable;
  Strings old;
  for (const auto& [digest, pack] : view.snapshot.packs) {
    const Strings ids = view.objects_in(digest);
    if (std::ranges::all_of(ids, [&](const string& id) { return reachable.contains(id); })) {
      for (const string& id : ids) moving.erase(id);
    } else {
      old.push_back(digest);
    }
  }
  if (old.empty()) return true;
  std::vector<NewPack> packs;
  try {
    upload_into(packs, view, view.pack_listed({moving.begin(), moving.end()}));
  } catch (const Error& error) {
    if (error.code != Code::kQuotaExceeded) throw;
    throw Error(error.code,
                "gc must copy " + std::to_string(packs[0].stored.pack_bytes + packs[0].stored.index_bytes) +
                    " bytes before it frees any; raise the quota until it is done: " + error.what());
  }
  Snapshot base = view.snapshot;
  ++base.meta.prunes;
  return replace_packs(view, base, old, packs);
}

}  // namespace

void merge_packs(const Repository& repository) {
  View view(repository);
  if (view.snapshot.packs.size() <= kPacksBeforeMerge) return;
  const Strings old = small_packs(view.snapshot);
  std::vector<NewPack> merged;
  upload_into(merged, view, view.pack_together(old));
  for (unsigned attempt = 0;; ++attempt) {
    const Snapshot base = repository.read_again(view.snapshot, attempt);
    if (base.meta.prunes != view.snapshot.meta.prunes) return;
    if (!std::ranges::all_of(old, [&](const string& digest) { return base.packs.contains(digest); })) return;
    if (replace_packs(view, base, old, merged)) return;
  }
}

void prune(const Repository& repository) {
  try {
    return rewrite_all(repository);
  } catch (const Error& error) {
    if (error.code != Code::kQuotaExceeded) throw;
  }
  View view(repository);
  for (unsigned attempt = 1; !rewrite_wasteful(view); ++attempt)
    view.advance(repository.read_again(view.snapshot, 10 * attempt));
}

}  // namespace forge
