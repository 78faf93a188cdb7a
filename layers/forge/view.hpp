// A snapshot as a temporary bare repository, on which stock git can work.
//
// Its packs are hard links into a cache that the user's processes share, so making a view is cheap and
// nothing that another process evicts or repacks can change it. Thread safety: none.
#pragma once

#include "layers/forge/repository.hpp"

namespace forge {

// A directory that is removed at the end, or by a later process after a crash.
class Scratch {
 public:
  explicit Scratch(const fs::path& parent);
  Scratch(const Scratch&) = delete;
  ~Scratch();

  fs::path path;

 private:
  layers::Fd lock_;
};

// A pack of a view that no row names yet.
struct NewPack {
  fs::path stem;  // without .pack or .idx
  Pack stored{};  // once it is uploaded
};

class View {
 public:
  View(const Repository& of, Snapshot first);
  explicit View(const Repository& of) : View(of, of.read()) {}

  // Adds the packs of `next`, and takes its refs. If one of them was repacked meanwhile, `snapshot` is a
  // later one.
  void advance(Snapshot next);

  // The commit that an id, a branch, a tag or a full ref names; the default branch if it is empty.
  string resolve(const string& revision) const;

  // These give nothing for a pack without objects.
  // Reads a pack, and checks its objects and that all which they name exist. Throws kCorrupt.
  // With `unchecked`, only the latter.
  std::optional<NewPack> receive_pack(int fd, bool unchecked);
  // Packs what is reachable from `wanted` but not from `known`.
  std::optional<NewPack> pack_reachable(const Strings& wanted, const Strings& known);
  std::optional<NewPack> pack_together(const Strings& digests);
  std::optional<NewPack> pack_listed(const Strings& ids);

  Strings objects_in(const string& digest) const;

  // Stores the blob with a pin that expires, unless a batch makes it permanent.
  void upload(NewPack& pack) const;
  // Repository::commit that also adds uploaded packs.
  bool commit(const Snapshot& base, std::vector<NewPack>& packs,
              const std::function<void(aspen::Batch&)>& fill) const;

  const fs::path& path() const { return scratch_.path; }

  const Repository repository;
  Snapshot snapshot;

 private:
  void fetch(const Pack& pack) const;
  void evict() const;
  std::optional<NewPack> pack_objects(const char* mode, const string& input);

  const Scratch scratch_;
  const fs::path cached_;

 public:
  const Git git;
};

Strings tips_of(const Refs& refs);

}  // namespace forge
