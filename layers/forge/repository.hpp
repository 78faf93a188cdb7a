// A repository's rows in the store, under PREFIX/NAME/:
//
//   meta                     its settings
//   packs/DIGEST             a blob with a git pack and its index
//   policy                   further settings, apart because release 0.2 would drop them from `meta`
//   pushed                   the commits of the last pushes, newest first
//   refs/...                 an object id
//   status/...               results, such as a build's (support/commit_results.hpp)
//
// Invariants: every change of packs or refs compares and rewrites `meta`, so it applies to exactly the state
// that was checked. The packs together hold every object that a ref or one of their own objects names.
// Thread safety: full.
#pragma once

#include "layers/forge/git.hpp"
#include "layers/support/commit_results.hpp"

namespace forge {

inline constexpr size_t kPinsPerBatchMax = 200;

// What all repositories of one prefix share.
struct Forge {
  aspen::Node node;
  string prefix;
  fs::path cache;
  aspen::Duration timeout{};  // of one operation on the store
  std::stop_token stop{};
};

// The setting, or else the user's cache directory.
fs::path cache_directory(const string& setting);
// Connects, and starts the plug-in. Without a `store`, it uses the command's.
Forge open_forge(const aspen::PluginCommand& command, const std::optional<string>& store = {});

struct Pack {
  string digest;
  uint64_t pack_bytes = 0;
  uint64_t index_bytes = 0;
};

struct Meta {
  string id;  // differs when the name is used again
  string default_branch;
  string description;
  Strings protected_branches;  // names, or beginnings followed by *; tags start with refs/tags/
  int64_t created = 0;
  int64_t updated = 0;
  uint64_t prunes = 0;  // how often unreachable objects were dropped

  bool protects(const string& ref) const;
};

struct Policy {
  Strings require_ci;          // the protected branches whose merges need a passed run
  bool branch_chosen = false;  // the first push does not set the default branch
  string writers_ref;          // the default branch, once it was pushed without a maintainer's right
  Strings writers_branches{};  // all that were pushed so; * once they are too many

  bool operator==(const Policy&) const = default;
};

// Whether the ref is among names such as Meta::protected_branches.
bool is_named(const Strings& patterns, const string& ref);

// A repository at one revision.
struct Snapshot {
  Meta meta;
  uint64_t meta_revision = 0;
  std::map<string, Pack> packs;
  Refs refs;
  Policy policy{};
  Strings pushed{};
};

class Repository {
 public:
  // Throws if the name is not valid. With an `id`, another repository of that name counts as missing.
  Repository(Forge shared, string repository_name, string id = {});

  const Forge forge;
  const string name;

  string key(const string& rest) const { return forge.prefix + name + "/" + rest; }
  string pin() const { return forge.node.name_in_store(key("packs")); }
  string channel() const { return forge.node.name_in_store(key("pushes")); }
  string queue() const { return forge.prefix + ".pushes"; }
  layers::CommitResults results() const { return {forge.node, forge.prefix, name, forge.timeout}; }

  // Without a default branch, the first push sets it.
  void create(const string& default_branch, const string& description) const;
  // After a crash, repeating it or create() removes what is left.
  void remove() const;
  void configure(const std::function<void(Meta&, Policy&)>& change) const;

  // These throw kNotFound. The first leaves out packs, refs and the policy.
  Snapshot read_meta() const;
  Snapshot read() const;
  // Reads again after a conflict, with a random pause that grows with `attempt`. Throws after too many.
  Snapshot read_again(const Snapshot& before, unsigned attempt) const;

  // Applies the batch and stores `base.meta`, unless the repository has changed since `base`.
  bool commit(const Snapshot& base, const std::function<void(aspen::Batch&)>& fill) const;
  void set_policy(aspen::Batch& batch, const Policy& policy) const;
  void add_pack(aspen::Batch& batch, const Pack& pack) const;
  void drop_pack(aspen::Batch& batch, const string& digest) const;

  void set_status(const string& commit, const string& context, const Json& status) const;
  // For each commit {"state", "statuses"}; the state is the worst of them, or null. Queued pushes are
  // pending.
  std::vector<Json> statuses(const Strings& commits) const;

 private:
  Snapshot snapshot_of(const std::optional<aspen::Entry>& meta) const;
  // Deletes the rows under a name that has no `meta`. True if there were any.
  bool remove_orphans() const;

  const string id_;
};

Json describe(const string& name, const Meta& meta);
// Up to `limit` of the repositories that the ticket may read, by name.
std::vector<Json> list_repositories(const Forge& forge, const string& after, size_t limit);
// Whether one of the prefixes of a permission covers the name.
bool covers(const Strings& prefixes, const string& name);
// Those that hold in the node's store.
Strings own_prefixes(const aspen::Node& node, const char* permission);

}  // namespace forge
