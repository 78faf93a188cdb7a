// A program's group in a backup: the state that its machine last saved, and the Raft log after it.
//
// Neither needs the program, so a closed group is backed up too, and a slow `save` holds no write back.
// The records of one group are GroupStart, GroupState..., GroupEntries..., GroupEnd. A GroupStart drops
// whatever came before it without an end.
#pragma once

#include "core/module/custodian.h"
#include "core/modules/copies/hosting.h"

namespace aspen::copies {

struct GroupStart {
  static constexpr uint64_t kKind = 1;
  uint64_t group = 0;
  uint64_t index = 0;  // of the state; 0: there is none
  WallNs time = 0;     // of that entry
  static void fields(auto& self, auto& field) {
    field("group", self.group, {.min = 2, .max = raft::kNumberMax});
    field("index", self.index, {.max = raft::kNumberMax / 2});
    field("time", self.time);
  }
};

struct GroupState {
  static constexpr uint64_t kKind = 2;
  Bytes bytes = {};  // a piece of the state's file
  static void fields(auto& self, auto& field) {
    field("bytes", self.bytes, {.max = module::kBackupRecordBytesMax});
  }
};

struct GroupEntries {
  static constexpr uint64_t kKind = 3;
  static constexpr size_t kCountMax = 4096;
  struct Entry {
    WallNs time = 0;
    std::optional<Bytes> command = {};  // none: an entry of Raft's own, which keeps the indexes as they were
    static void fields(auto& self, auto& field) {
      field("time", self.time);
      field("command", self.command, {.max = raft::kEntryBytesMax});
    }
  };
  std::vector<Entry> entries = {};
  static void fields(auto& self, auto& field) { field("entries", self.entries, {.count = kCountMax}); }
};

struct GroupEnd {
  static constexpr uint64_t kKind = 4;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

using GroupRecord = std::variant<GroupStart, GroupState, GroupEntries, GroupEnd>;

// Of this member's part, up to the end of its log. Null if its machine is not a program's.
std::unique_ptr<module::Capture> capture_group(const Hosting& hosting, rt::Lane& lane, uint64_t group);

// Writes each group's state and log, with this node as its only member. Blocks on the disk.
class GroupRestorer {
 public:
  GroupRestorer(const Hosting& hosting, raft::PeerId peer);
  Result<> take(BytesView record);

 private:
  Result<> finish();

  const Hosting& hosting_;
  raft::Member self_;
  std::optional<GroupStart> start_;
  Bytes state_;
  std::vector<raft::EntryPtr> entries_;
};

std::unique_ptr<module::References> make_group_references();

}  // namespace aspen::copies
