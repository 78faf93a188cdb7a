// The logs on one member, as a kind of replicated object. It also creates logs, and passes requests on.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/disk.h"
#include "core/modules/eventlog/admission.h"
#include "core/modules/eventlog/replica.h"
#include "core/replicas/host.h"

namespace aspen::eventlog {

class Host final : public replicas::Host {
 public:
  // Runs its tasks in `region`, which is closed after stop().
  Host(const module::Context& context, const Hosting& hosting, rt::Region& region, Links& links,
       Router& router);

  rt::Task<Result<Reply>> handle(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                                 const Request& request);
  void report(module::Counters& counters) const;

  std::shared_ptr<Replica> find(const std::string& name) const;

  // In kind.cc.
  bool shows(const crypto::Membership& who, const std::string& name) const override;
  bool owns(raft::GroupId group) const override;
  Bytes encode(const replicas::Entry& entry) const override;
  rt::Task<Result<module::Shortfalls>> inspect(rt::Cx& cx, std::optional<module::Departure> departure,
                                               TimeNs until) override;
  rt::Task<Result<>> recover(rt::Cx& cx, node::Groups& groups, replicas::Entry entry,
                             raft::Term term) override;
  std::string describe_gap(const replicas::Entry& entry, replicas::Recovery& outcome) override;
  std::unique_ptr<module::Capture> capture(uint64_t group) override;
  rt::Task<Result<>> take_over(rt::Cx& cx, replicas::Entry entry) override;

  // The rest is for replicas.
  const NodeId& self() const { return context.identity.id(); }
  // Removes the row if it is of that log, with the checkpoints of the log's folds.
  rt::Task<Result<>> erase(rt::Cx& cx, std::string name, uint64_t id);
  // Runs `action` on a worker thread. Requires: the replica is closed.
  rt::Task<Result<>> with_files(rt::Cx& cx, uint64_t id, std::function<Result<>(Files&)> action);
  // Errors: UNSUPPORTED, UNAVAILABLE.
  rt::Task<Result<>> require_newest_version(rt::Cx& cx);
  rt::Task<Result<>> open_folder(rt::Cx& cx);
  // For one call, on any thread. Requires: open_folder() has succeeded.
  using OpenFiles = std::function<Result<std::unique_ptr<Files>>()>;
  OpenFiles files_of(uint64_t id);

  const Hosting& hosting;
  Links& links;
  Router& router;
  Admission admission{*this};
  replicas::Placer& placer = node.modules().get<replicas::Placer>();
  const std::unique_ptr<rt::Lane> reads;
  const std::unique_ptr<rt::Lane> writes;
  struct {
    uint64_t damage_found = 0;
    uint64_t pages_repaired = 0;
  } counts;

 private:
  using Listed = std::optional<replicas::Entry>;

  std::shared_ptr<replicas::Replica> make_replica(const replicas::Entry& entry) override;
  rt::Task<Result<Stored>> list_files(rt::Cx& cx) override;
  rt::Task<Result<>> erase_files(rt::Cx& cx, raft::GroupId group, bool deleted) override;
  rt::Task<Result<>> write_restored(rt::Cx& cx, replicas::Entry entry,
                                    const module::BackupSource& source) override;  // in backup.cc

  rt::Task<Result<Reply>> list_page(rt::Cx& cx, const crypto::Membership& who, const std::string& name,
                                    const List& wanted);
  rt::Task<Result<Listed>> resolve(rt::Cx& cx, const module::Caller& caller, std::string name,
                                   std::optional<LogOptions> options);
  // Gives the log a new group. A new log, or one in memory, begins empty; another from this member's files.
  rt::Task<Result<Listed>> found(rt::Cx& cx, Entry entry, uint64_t revision);
  rt::Task<Result<>> scrub(rt::Cx& cx);
  rt::Task<Result<>> nudge_replicas(rt::Cx& cx);

  replicas::Catalog logs_{context, module::Area::event_log, decode_log};
  rt::Region& region_;
  // One for all logs, to save descriptors. It keeps no state of its own, so threads may share it.
  std::shared_ptr<journal::Directory> folder_;
  // What the folder had when it was opened, which is still true of each log that is not in `touched_`.
  Files::Names first_files_;
  std::set<uint64_t> touched_;
  bool scrubbing_ = false;
  bool nudging_ = false;
};

}  // namespace aspen::eventlog
