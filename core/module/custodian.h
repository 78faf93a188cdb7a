// What a module that keeps copies outside the store does on a member, so that core/modules/copies can report
// on them, move them off a member, and back them up at one moment. replicas::Kind extends it for Raft groups.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/access.h"
#include "core/module/backup.h"
#include "core/module/codec.h"

namespace aspen::module {

inline constexpr size_t kShortfallsNamedMax = 16;  // per kind of object, of the lost and of the lacking
inline constexpr size_t kShortfallDetailBytesMax = 512;

// Objects of one kind that lack copies or are lost. When a member is leaving, `lacking` are those that still
// have to move, and `lost` those that its removal would lose.
struct Shortfall {
  struct Object {
    std::string name;
    std::string detail;  // goes on a sentence that begins with the object
    static void fields(auto& self, auto& field) {
      field("name", self.name, {.max = kNameBytesMax, .text = true});
      field("detail", self.detail, {.max = kShortfallDetailBytesMax, .text = true});
    }
  };
  struct Objects {
    uint64_t count = 0;
    std::vector<Object> named = {};  // the first ones

    void add(std::string name, std::string detail) {
      ++count;
      if (named.size() < kShortfallsNamedMax) named.push_back({std::move(name), std::move(detail)});
    }
    static void fields(auto& self, auto& field) {
      field("count", self.count, {.max = UINT32_MAX});
      field("named", self.named, {.count = kShortfallsNamedMax});
    }
  };

  std::string kind;         // "log", "store", "blob" or "group"
  std::string remedy = {};  // for the lost ones
  Objects lacking = {};
  Objects lost = {};
  bool unchecked = false;  // the check has not finished

  static void fields(auto& self, auto& field) {
    field("kind", self.kind, {.max = 32, .text = true});
    field("remedy", self.remedy, {.max = kShortfallDetailBytesMax, .text = true});
    field("lacking", self.lacking);
    field("lost", self.lost);
    field("unchecked", self.unchecked);
  }
};
using Shortfalls = std::vector<Shortfall>;

// "log 'orders'", "blob 9f31...", "group 7".
std::string object_title(const std::string& kind, const std::string& name);
// A sentence for each named object, and one for the rest, which ends with `rest`: "are lost".
std::vector<std::string> describe(const std::string& kind, const Shortfall::Objects& objects,
                                  std::string_view rest);

// A member that is to be removed.
struct Departure {
  NodeId node;
  bool moves = false;  // it answers, so its copies can be moved
  bool operator==(const Departure&) const = default;
};

// A Raft group whose state belongs in a backup.
struct BackedGroup {
  uint64_t id = 0;
  std::string title;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("title", self.title, {.max = 8 * kNameBytesMax, .text = true});
  }
};

// A group's state at one moment, as records for a backup.
class Capture {
 public:
  virtual ~Capture() = default;
  // Empty after the last record.
  virtual rt::Task<Result<Bytes>> next(rt::Cx& cx) = 0;
  // It leaves out damaged keys and lists them, which older releases would not notice.
  virtual bool may_lack_keys() const { return false; }
};

class Custodian {
 public:
  virtual ~Custodian() = default;

  // Runs on every member, which looks at its own files and waits until `until` at most.
  virtual rt::Task<Result<Shortfalls>> inspect(rt::Cx& /*cx*/, std::optional<Departure> /*departure*/,
                                               TimeNs /*until*/) {
    co_return Shortfalls();
  }
  // For each set of members, one Shortfall whose `lost` are the objects that could not be read without them.
  // Empty if the module has only Raft groups. It runs on one member, and is `unchecked` after `until`.
  virtual rt::Task<Result<Shortfalls>> judge_losses(rt::Cx& /*cx*/, std::vector<std::set<NodeId>> /*sets*/,
                                                    TimeNs /*until*/) {
    co_return Shortfalls();
  }
  // Until then that member hands its copies to others and takes no new ones. Raft groups learn that from
  // node::Groups::is_leaving instead.
  virtual void leave_until(const NodeId& /*node*/, TimeNs /*until*/) {}
  // Rises while copies arrive here.
  virtual uint64_t received_bytes() const { return 0; }

  // Null if the group is not this module's, or this member's part is of no use for a backup.
  virtual std::unique_ptr<Capture> capture(uint64_t /*group*/) { return nullptr; }
  // A backup has run since then, and may need whatever was in use at that time. 0: none runs.
  virtual void retain_since(WallNs /*time*/) {}
};

}  // namespace aspen::module
