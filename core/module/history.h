// The history that a store is in. Each founding and each restore begins one (docs/operating/backup.md).
//
// Its rows are in an area where every release leaves unknown keys alone, so they need no cluster version.
// Thread safety: none needed; values.
#pragma once

#include "core/module/codec.h"
#include "core/module/system_store.h"

namespace aspen::coord {
class Object;
}

namespace aspen::module {

// From a backup to its restore. Retention does not count this time.
struct Gap {
  static constexpr uint64_t kKind = 2;
  WallNs begin = 0;
  WallNs end = 0;

  static Gap between(WallNs backup, WallNs now) {
    backup = std::max<WallNs>(backup, 0);
    return {backup, std::max(backup, now)};
  }
  DurationNs length() const { return end - begin; }
  bool operator==(const Gap&) const = default;
  static void fields(auto& self, auto& field) {
    field("begin", self.begin);
    field("end", self.end);
  }
};

struct History {
  static constexpr uint64_t kKind = 1;
  std::string id = {};      // empty in a named store
  std::string parent = {};  // the id in the backup from which it was restored
  uint64_t since = 0;       // of a founding: the revision at which it got its id
  // The rest is 0 unless the store was restored.
  uint64_t first_revision = 0;  // above the ids that earlier histories can have issued
  uint64_t leapt = 0;           // the revisions that all restores have skipped
  Gap gap = {};

  // When a retention ends that would have ended at `expiry`.
  WallNs postponed(WallNs expiry) const { return expiry <= gap.end ? expiry + gap.length() : expiry; }
  bool operator==(const History&) const = default;
  static void fields(auto& self, auto& field) {
    field("id", self.id, {.max = 32, .text = true});
    field("parent", self.parent, {.max = 32, .text = true});
    field("since", self.since);
    field("first_revision", self.first_revision, {.max = uint64_t{1} << 62});
    field("leapt", self.leapt, {.max = uint64_t{1} << 62});
    field("gap", self.gap);
  }
};

Bytes history_key();
// Has the Gap of the store's last restore. Programs that outlive a restore remember more than the store does,
// so any ticket may read it.
Bytes restore_key();
// Has the Gap of a log that was restored alone.
Bytes log_gap_key(std::string_view log);

std::string new_history_id(rt::Env& env);
// A row that cannot be read counts as none.
History decode_history(BytesView row);
// For rules. It is empty below cluster version 6.
Result<History> history_of(coord::Object& object);
// The later of the log's own and the cluster's.
rt::Task<Result<Gap>> gap_of_log(rt::Cx& cx, SystemStore& store, std::string log);

}  // namespace aspen::module
