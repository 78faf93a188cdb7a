// Backups that share their records. Objects never change, and their names are never used twice.
//
// Uploads and pruning take no lock. Claims work as hazard pointers do:
//   1. An upload reuses only packs of the newest backup, and packs with a later id. Pruning spares both.
//   2. It names them in a claim, and then checks that the newest backup is still the same.
//   3. It writes its recipe before it deletes the claim.
//   4. Pruning lists the packs, then reads recipes and claims, then checks that no recipe has appeared.
//   5. Pruning deletes a silent upload's claim only if a later backup exists. So that upload cannot become
//      the newest backup, and it fails when it finds its claim gone.
//   6. Pruning never deletes the newest backup.
//
// Thread safety: full.
#pragma once

#include "layers/offsite/formats.hpp"
#include "layers/offsite/storage.hpp"

namespace offsite {

inline constexpr const char* kRecipes = "backups/";
inline constexpr const char* kClaims = "running/";
inline constexpr const char* kData = "data/";
inline constexpr const char* kPackSuffix = ".pack";
inline constexpr const char* kIndexSuffix = ".index";

// What opens a repository.
struct Access {
  Location location;
  Seal seal;
  LoadProfile load_profile;
};

using Listing = std::map<string, Listed>;  // by name, and so by id

inline string newest_in(const Listing& recipes) {
  return recipes.empty() ? "" : recipes.rbegin()->first;
}

class Repository {
 public:
  // Checks the key. `stop` interrupts all later calls too.
  Repository(const Access& access, bool create, Stop stop = {});

  const string& place() const { return place_; }
  const string& id() const { return id_; }
  const Seal& seal() const { return seal_; }
  uint64_t sent_bytes() const { return sent_bytes_; }

  // Leaves out the objects that this layer did not name.
  Listing list(const string& folder) const;
  bool has(const string& name) const { return storage_->size(stop_, name).has_value(); }
  // These give nothing if the object is missing or damaged.
  std::optional<string> read(const string& name) const;
  std::optional<Recipe> recipe(const string& id) const;
  std::optional<Lineage> lineage(const string& id) const;
  // Throws kCorrupt if the object is missing or damaged.
  string read_range(const string& name, Range range) const;
  // A pack that the listing of kData shows to be missing or too short for the recipe, or an empty text.
  string lost_pack(const Recipe& recipe, const Listing& data) const;

  void write(const string& name, string_view bytes);
  void remove(const string& name) { storage_->remove(stop_, name); }
  // Tries for a short time, also after the stop, and does not throw.
  void discard(const string& name);

 private:
  std::optional<string> find_marker(bool create);
  void check_marker(const string& text);

  const string place_;
  const Seal seal_;
  const Stop stop_;
  const std::unique_ptr<Storage> storage_;
  string id_;
  std::atomic<uint64_t> sent_bytes_ = 0;
};

}  // namespace offsite
