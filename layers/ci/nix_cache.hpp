// A repository's binary cache for Nix. Nix signs and verifies; this only stores.
//
// Each store path has one key, PREFIX REPO/nix/HASH, with its narinfo, and one pin of the same name on its
// archive. Both change in one batch, so no path is listed without its archive, even if paths share one.
#pragma once

#include "layers/ci/ledger.hpp"

namespace ci {

struct CachedPath {
  string path;
  string narinfo;  // its URL is nar/HASH-DIGEST.nar
  string digest;
  uint64_t size = 0;
  int64_t added_ms = 0;
};

class NixCache {
 public:
  explicit NixCache(Ledger ledger) : ledger_(std::move(ledger)) {}

  // Nothing if the path is missing, or its archive is.
  std::optional<CachedPath> find(const string& hash) const;
  aspen::BlobReader open(const string& hash, const CachedPath& cached) const;
  // An archive, which expires unless add() follows.
  aspen::BlobWriter upload() const;
  // The first upload of a path wins, because clients remember its URL and hash. `archives` are the uploads by
  // their URLs. Throws kInvalidArgument.
  void add(const string& hash, const string& narinfo,
           const std::map<string, aspen::BlobInfo>& archives) const;
  // Removes the paths for which `chosen` holds, and returns them.
  Strings evict(const std::function<bool(const CachedPath&)>& chosen) const;

 private:
  string key(const string& hash) const { return ledger_.base + "nix/" + hash; }
  bool intact(const string& hash, const CachedPath& cached) const;

  const Ledger ledger_;
};

bool is_nix_hash(string_view text);
// From NAME:BASE64, as `nix key generate-secret` prints it. Throws aspen::UsageError.
string nix_public_key(const string& secret_key);

}  // namespace ci
