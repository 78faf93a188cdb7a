// How `aspen verify` checks a module's files in the directory of a stopped member (Descriptor::verifier).
//
// A catalog says what a member is to hold, but a member that crashed may not have made a new replica yet. The
// journal says which replicas it has made: a replica's files exist before its Raft log, and are erased after
// it. So a Raft log without its files is damage, and a crash never looks like that.
//
// Thread safety: none. Blocks on the disk.
#pragma once

#include <nlohmann/json.hpp>

#include "core/journal/directory.h"
#include "core/module/area.h"
#include "core/module/backup.h"
#include "core/raft/types.h"

namespace aspen::module {

// The entries of a Raft log, which are those after `compacted` up to `last`.
struct LogSpan {
  raft::Index compacted = 0;
  raft::Index last = 0;
};
using LogSpans = std::map<raft::GroupId, LogSpan>;

// What a start asks (raft::Driver::load): whether the log continues a state. `restored` is as
// raft::StateMachine::restored. `where` begins the message. Errors: CORRUPT.
Result<> check_fit(const LogSpan& log, raft::Index applied, const std::optional<raft::SnapshotMeta>& restored,
                   const std::string& where);

class StoppedMember {
 public:
  virtual ~StoppedMember() = default;

  virtual NodeId id() const = 0;
  virtual NodeId network() const = 0;
  // Whether it has joined as a data member, and so has no catalogs.
  virtual bool is_data_member() const = 0;
  // Of something in its directory.
  virtual std::string path(const std::string& name) const = 0;
  // Null if it is absent or empty. Errors: WRONG_NODE, IO.
  virtual Result<std::shared_ptr<journal::Directory>> folder(const std::string& name) const = 0;
  // Those of its journal; none if that cannot be read.
  virtual const LogSpans& logs() const = 0;
  // Checks another journal. Errors: CORRUPT, IO.
  virtual Result<LogSpans> logs_in(journal::Directory& journal) const = 0;
  // The values in an area of the default store, at the end of the member's Raft log. There are none if the
  // store cannot be read.
  virtual Result<> for_each_row(Area area, const std::function<void(BytesView value)>& take) const = 0;

  // Whether the default store has that system key then.
  virtual Result<bool> has_row(BytesView key) const = 0;

  // Adds a failure to the report's problems.
  virtual void note(const Result<>& checked) = 0;
  // `contents` continues "is missing, with".
  void note_missing(const std::string& name, const std::string& contents);

  nlohmann::ordered_json found = nlohmann::ordered_json::object();  // fields of the report
  std::function<bool()> stop;                                       // whether the check is cancelled
};

// A replica that the member has files of, or is to hold.
struct SavedReplica {
  std::string title;
  raft::Index applied = 0;  // a named store leaves it out
  bool has_files = true;
  // If its catalog lacks it: a row that lists it there, under the name in `title`.
  std::optional<kv::Op> adoption = {};
};
using SavedReplicas = std::map<raft::GroupId, SavedReplica>;

// The rows that a catalog has lost for some intact files.
struct Adoption {
  std::vector<kv::Op> puts;
  std::optional<Omission> omission = {};  // what the new rows cannot give back
};

class Verifier {
 public:
  virtual ~Verifier() = default;
  // Changes nothing. An error is one more problem, and the other modules are still checked.
  virtual Result<> verify(StoppedMember& member) = 0;
  // Adds those whose Raft logs belong in the member's journal, for a salvage. It does not use logs().
  virtual Result<> list(StoppedMember& /*member*/, SavedReplicas& /*replicas*/) { return {}; }
  // Likewise for the files that have no Raft log. A salvage asks only if the catalogs may lack rows.
  virtual Result<> adopt(StoppedMember& /*member*/, std::vector<Adoption>& /*adoptions*/) { return {}; }
};

}  // namespace aspen::module
