// Hooks submit a job when a key or the store's membership changes.
//
// The leader watches for all hooks. It submits the jobs and advances the hook's cursor in one transaction, on
// condition that the hook's row is unchanged, so each change gets one job whoever leads.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv/limits.h"
#include "core/module/mirror.h"
#include "core/module/module.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

// Its key is Area::job_hook, the kind, a zero byte and its name.
struct HookRow {
  static constexpr uint64_t kKind = 27;
  Bytes prefix = {};
  bool members = false;
  board::Policy policy = {};
  uint64_t revision = 0;  // the first whose changes may lack jobs
  uint64_t done = 0;      // of that revision's changes
  std::set<NodeId> known_members = {};
  codec::Added<board::Rights> rights = {};  // of its jobs, as in a Submit

  static void fields(auto& self, auto& field) {
    field("prefix", self.prefix, {.max = limits::kKeyBytesMax});
    field("members", self.members);
    field("policy", self.policy);
    field("revision", self.revision);
    field("done", self.done);
    field("known_members", self.known_members, {.count = limits::kMembersMax});
    field("rights", self.rights);
  }
};

Bytes hook_key(std::string_view kind, std::string_view name);
module::Span all_hooks();
// Of a hook's or a schedule's key.
std::string kind_in(BytesView key);
std::string name_in(BytesView key);

inline constexpr DurationNs kHookPeriod = 400 * kMillisecond;

// What hooks need of a member.
class HookHost {
 public:
  // Waits for revisions that changed users' keys. One without events reports that nothing changed up to it.
  using Changes = std::move_only_function<rt::Task<Result<std::vector<kv::ChangeSet>>>(rt::Cx&)>;

  virtual ~HookHost() = default;
  virtual bool leads() const = 0;
  // As committed.
  virtual std::set<NodeId> members() const = 0;
  // Whether the author of the hook with that key is revoked. It knows all that preceded a change from
  // watch().
  virtual Result<bool> is_stopped(const Bytes& hook) const = 0;
  virtual rt::Task<Result<Changes>> watch(rt::Cx& cx, Bytes prefix, uint64_t first_revision) = 0;
  // The leader's other duty, which lasts as long as it leads.
  virtual rt::Task<Result<>> enforce_revocations(rt::Cx& cx) = 0;
};

std::unique_ptr<module::Module> make_hook_runner(const module::Context& context,
                                                 std::unique_ptr<HookHost> host);

}  // namespace aspen::jobs
