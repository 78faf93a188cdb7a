// Checks that a backup has every object that its store refers to, such as each pinned blob.
//
// Thread safety: none. Memory is that of the objects' rows in the catalogs.
#pragma once

#include "core/backup/backup_manifest.h"
#include "core/module/schema.h"

namespace aspen::node {

// The references of the part that has the named stores.
class StoreCounter : public module::References {
 public:
  // Those whose records have all passed, by name.
  virtual std::vector<BackedStore> stores() const = 0;
};

class BackupReferences {
 public:
  BackupReferences() = default;
  explicit BackupReferences(const module::Schema& schema);

  // Has the scan of the store feed this, which must then outlive it and stay in place.
  void follow(kv::SnapshotScan& scan);
  // Errors: CORRUPT.
  Result<> record(std::string_view part, BytesView record);
  // Those that are not among `known`.
  std::vector<module::Omission> missing(const std::vector<module::Omission>& known) const;
  // Errors: CORRUPT, naming them, if objects are missing that the manifest does not admit to.
  Result<> check(const BackupManifest& manifest) const;
  // Adds what only the rows and records tell.
  void describe(BackupManifest& manifest) const;
  const module::References& of(const std::string& part) const { return *parts_.at(part); }

 private:
  std::map<std::string, std::unique_ptr<module::References>, std::less<>> parts_;
  module::History history_;
  std::vector<module::Omission> lost_keys_;
};

// "log 'a', blob 9f31... and 3 more"
std::string list_omissions(const std::vector<module::Omission>& all);

}  // namespace aspen::node
