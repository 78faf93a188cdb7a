// Looks at a directory that no node is using, a node's or a backup's, and says whether all of it is as it was
// written. Changes nothing but the lock file of a node's directory.
//
// Of a node's directory: the node file; every record of the journal, as a start would read them, and the
// chain over each log; every block of the store, every row of the state; that quotas and indexes say what the
// records say; that state and log fit together, and are the node's; the files of each module
// (module/verifier.h). Of a backup: its manifest, every file, every row, and that it has the objects that its
// store refers to.
//
// Thread safety: none. Blocks on the disk, for as long as it takes to read everything.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "core/backup/backup_location.h"
#include "core/base/error.h"
#include "core/module/verifier.h"

namespace aspen::node {

class DataDir;

struct VerifyReport {
  // One line of JSON: {"kind": "backup" or "node", "path", "ok", "problems": [{"code", "message"}]} and what
  // was found: of a backup `backup`, as Backups has it; of a node `node_id`, `network_id`, `log` {"groups",
  // "segments", "first", "last", "term"}, `state` {"revision", "compacted", "keys", "key_bytes", "leases",
  // "quotas", "indexes", "sessions", "fingerprint"}, and the fields of modules.
  std::string json;
  std::optional<Error> damage;  // the first of the problems
};

// Errors: NOT_FOUND when the directory holds neither, IN_USE naming the process, CANCELLED when `stop` says
// so. What is wrong with the directory is in the report.
Result<VerifyReport> verify_directory(const std::string& path, const std::function<bool()>& stop);
// The same of a backup that `open_folder` finds.
Result<VerifyReport> verify_backup(const std::string& path, const OpenFolder& open_folder,
                                   const std::function<bool()>& stop);

// What the modules list. `entries` are the default store's log. Requires: its state is intact.
Result<module::SavedReplicas> saved_replicas(const DataDir& dir, std::vector<raft::EntryPtr> entries);
// What the modules would adopt. Requires: the state is intact, and has the whole log.
Result<std::vector<module::Adoption>> unlisted_files(const DataDir& dir);

}  // namespace aspen::node
