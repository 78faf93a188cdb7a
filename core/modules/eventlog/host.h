// The replicas of logs on one member. It follows the catalog, creates logs, and passes requests on.
//
// The catalog is mirrored from the member's own copy of the store, which may lag. That is enough to reopen a
// replica that has files, so logs keep working while the store has no quorum. Starting or discarding a
// replica needs a linearizable read.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/disk.h"
#include "core/modules/eventlog/admission.h"
#include "core/modules/eventlog/custody.h"
#include "core/modules/eventlog/placed_logs.h"
#include "core/modules/eventlog/replica.h"

namespace aspen::eventlog {

class Host {
 public:
  // Runs its tasks in `region`, which is closed before the host goes.
  Host(const module::Context& context, const Hosting& hosting, rt::Region& region, Links& links,
       Router& router);

  rt::Task<Result<Reply>> handle(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                                 const Request& request);
  void report(module::Counters& counters) const;

  std::shared_ptr<Replica> find(const std::string& name) const;
  std::shared_ptr<Replica> find_group(raft::GroupId group) const;
  // While the result lives, the log's files are not discarded.
  std::shared_ptr<const void> keep_files(uint64_t id);
  // In snapshots, by the replicas that are here now.
  uint64_t received_bytes() const;

  // The rest is for replicas.
  const NodeId& self() const { return context.identity.id(); }
  bool was_removed(const NodeId& node) const;
  // The catalog as this member has it, which may lag.
  const module::Mirror& mirror() const { return mirror_; }
  const std::map<std::string, std::shared_ptr<Replica>>& replicas() const { return replicas_; }
  PlacedLogs& placed_logs() { return placed_logs_; }
  // Catalog::replace, after which this member and the entry's nodes act on the outcome.
  rt::Task<Result<>> publish(rt::Cx& cx, uint64_t revision, Entry entry);
  // Gives the log a new group: a log in memory begins empty, another from this member's files.
  rt::Task<Result<>> found_again(rt::Cx& cx, Row row);
  rt::Task<Result<>> erase(rt::Cx& cx, std::string name, uint64_t id);
  // Erases a closed replica. Unless the log is `gone`, a mark stays, so that it is not founded here again.
  rt::Task<Result<>> discard(rt::Cx& cx, uint64_t id, bool gone);
  rt::Task<Result<>> open_folder(rt::Cx& cx);
  // For one call, on any thread. Requires: open_folder() has succeeded.
  using OpenFiles = std::function<Result<std::unique_ptr<Files>>()>;
  OpenFiles files_of(uint64_t id);

  const module::Context context;
  const Hosting& hosting;
  Links& links;
  Router& router;
  Catalog catalog;
  Custody custody{*this};
  Admission admission{*this};
  module::Placer& placer = hosting.placer();
  const std::unique_ptr<rt::Lane> reads;
  const std::unique_ptr<rt::Lane> writes;
  struct {
    uint64_t damage_found = 0;
    uint64_t pages_repaired = 0;
    uint64_t replicas_rebuilt = 0;
  } counts;

 private:
  // Of a log that has files here.
  struct Stored {
    bool has_state = false;
    bool busy = false;      // a replica runs
    uint64_t revision = 0;  // at which the log is known to have existed
  };

  rt::Task<Result<Reply>> list(rt::Cx& cx, const module::Caller& caller, const std::string& name,
                               const List& wanted);
  rt::Task<Result<Rows>> resolve(rt::Cx& cx, const module::Caller& caller, std::string name,
                                 std::optional<LogOptions> options);
  rt::Task<Result<Rows>> create(rt::Cx& cx, const module::Caller& caller, std::string name,
                                LogOptions options);
  rt::Task<Result<Rows>> replace(rt::Cx& cx, uint64_t revision, Entry entry);
  Entry new_group(Entry entry, std::vector<NodeId> nodes) const;
  bool is_to_take_over(const Entry& entry) const;

  // `row` is null if there was none at `revision`, which is that of a linearizable read.
  void learn(const std::string& name, const Row* row, uint64_t revision);
  void start(const Row& row);
  rt::Task<Result<>> follow_catalog(rt::Cx& cx);
  rt::Task<Result<>> compare_catalog(rt::Cx& cx);
  bool reopen_replicas(const Rows& local);
  void count_missing(const Rows& all);
  rt::Task<Result<>> scrub(rt::Cx& cx);
  rt::Task<Result<>> nudge_replicas(rt::Cx& cx);

  rt::Region& region_;
  module::Mirror mirror_{*context.store, all_logs(), {.local = true}};
  PlacedLogs placed_logs_{*this, mirror_};
  const bool had_logs_;  // when the node started
  std::map<std::string, std::shared_ptr<Replica>> replicas_;
  std::map<uint64_t, std::string> names_;  // of the replicas that run, by id
  std::map<uint64_t, Stored> stored_;
  // One for all logs, to save descriptors. It keeps no state of its own, so threads may share it.
  std::shared_ptr<journal::Directory> folder_;
  // What the folder had when it was opened, which is still true of each log that is not in `touched_`.
  Files::Names first_files_;
  std::set<uint64_t> touched_;
  uint64_t agreed_at_ = 0;  // the revision of the mirror that the replicas are known to match; 0: none
  std::map<uint64_t, std::weak_ptr<const void>> kept_;
  std::optional<size_t> missing_;  // replicas that belong here and are not started; none: not known yet
  bool scrubbing_ = false;
  bool nudging_ = false;
  uint64_t retired_at_ = 0;  // a row that was read before this revision may be of a log that is gone
};

}  // namespace aspen::eventlog
