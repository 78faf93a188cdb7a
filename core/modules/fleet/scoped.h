// Daemons, supervisors and groups that end with a scope.
//
// Each has a mark: a row on the lease of the scope's owner. A daemon has its scope's tag in its placement,
// and its mark is written before the spawn. Hosts delete every tagged daemon that has no mark, so a spawn
// that is still in flight when the lease ends leaves nothing either.
//
// A group has a deed instead of the tag: a row that is written with it, and erased once the scope has ended
// it. So has a daemon of an inner scope, because the leader derives module::scope_work_key from deeds.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/services.h"

namespace aspen::daemon {

inline constexpr DurationNs kScopedShutdownTime = 5 * kSecond;

// Something that a scope owns. The tag is kScopeTag and the scope's path.
struct Scoped {
  std::string name;
  std::string tag;
  bool is_group = false;

  // Of a row in Area::daemon_group.
  static std::optional<Scoped> of_deed(BytesView key);
  std::string_view path() const { return std::string_view(tag).substr(kScopeTag.size()); }
  Bytes mark_key() const;
  Bytes deed_key() const;
  bool has_deed() const;
  // Adds its mark and its deed. Unless `time_left` is 0, the mark counts only for so long.
  void claim(Edit& edit, kv::LeaseId lease, DurationNs time_left) const;

  auto operator<=>(const Scoped&) const = default;
};

// Until that part of module::kScopeWorkArea is empty, for module::kInnerTime at most.
rt::Task<Result<>> await_work(rt::Cx& cx, module::SystemStore& store, module::Span rows);
// Shuts down the children of those supervisors among them that have jobs, whose compensations may need the
// rest.
rt::Task<void> end_supervised_jobs(rt::Cx& cx, Services& services, std::vector<Scoped> owned);
// Shuts it down and deletes it, unless its name has passed to another.
rt::Task<Result<>> end_scoped(rt::Cx& cx, Services& services, Scoped owned);

// A host's part. Its view may be stale, so that only decides whether to read the mark.
class ScopeReaper {
 public:
  explicit ScopeReaper(Services& services) : services_(services) {}

  void on_record(const std::string& name, const Stored& stored);
  // False if the row of Area::daemon_group is neither a mark nor a deed.
  bool on_group_row(const Bytes& rest, const kv::Record* row);

 private:
  struct Mark {
    std::optional<rt::Timer> deadline;  // from when this host saw it, so it is never early
    bool is_overdue = false;
  };

  bool is_overdue(const Scoped& owned) const;
  bool lacks_mark(const Scoped& owned) const;
  void check(const Scoped& owned);

  Services& services_;
  std::map<std::string, std::string> tags_;  // by daemon
  std::set<Scoped> deeds_;
  std::map<Bytes, Mark> marks_;
  std::set<Scoped> checking_;
};

}  // namespace aspen::daemon
