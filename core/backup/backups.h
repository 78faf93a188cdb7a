// Makes backups of a running cluster: on a member from its own state, on a client from a member's.
//
//   ASPEN_CO_TRY(BackupManifest manifest, co_await backups.make(cx, {.dir = "/backup/monday"}));
//
// A backup is the state that the member has applied at one revision, which the manifest names. By default the
// member first asks the leader whether that is recent enough (a read index): everything that was acknowledged
// before the call is in it. `stale` leaves that out: it works without a leader, and may miss what the member
// has not heard of.
//
// The state is copied from a snapshot of the database, a chunk at a time, on a lane of its own: the engine
// goes on, a slow target delays nothing but the backup, and memory is that of some chunks. What is written
// during the backup is not in it. The other Raft groups are captured at the same moment (module::Cut).
//
// Limits: kBackupsMax at a time at a member, more are refused OVERLOADED: each keeps the database from giving
// up what was overwritten since.
// Thread safety: none; the engine thread.
#pragma once

#include <memory>
#include <string>

#include "core/backup/backup_protocol.h"
#include "core/backup/backup_references.h"
#include "core/backup/backup_writer.h"
#include "core/group/frame_inbox.h"
#include "core/group/platform.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/router.h"
#include "core/module/module_set.h"

namespace aspen::node {

inline constexpr size_t kBackupsMax = 4;

struct BackupOptions {
  std::string dir;        // made when absent (not its parent); must be empty
  int stream = -1;        // instead: a descriptor, into which the directory is written as a tar archive
  bool stale = false;     // without asking the leader
  std::string code = {};  // such as "4+2": each file is written as shards (coded_directory.h)
  std::vector<std::string> omit_stores = {};
  bool outside_links = false;

  // Whether the title (module::object_title) is that of such a store, or of one of its logs.
  bool omits(const std::string& title) const;
};

class Backups {
 public:
  // All outlive it; `region` owns what is sent to others, and is closed before it goes. Without a replica
  // members are asked, which `router` finds.
  Backups(Platform& platform, rt::Region& region, rt::Lane& lane, Router& router, Replica* replica,
          const NodeId& network, const NodeId& self)
      : platform_(platform),
        region_(region),
        lane_(lane),
        router_(router),
        replica_(replica),
        network_(network),
        self_(self) {}

  // Errors: ALREADY_EXISTS when there is something in the directory; IO and CORRUPT of either side;
  // OVERLOADED; UNAVAILABLE when no member is found; and the task's. After an error nothing is left in the
  // directory, as far as the disk allows.
  rt::Task<Result<BackupManifest>> make(rt::Cx& cx, BackupOptions options);

  // The chunks of another member's state, with all that was acknowledged before. Errors: as make().
  rt::Task<Result<std::shared_ptr<FrameInbox>>> ask_for_state(rt::Cx& cx);

  // A kBackup stream that a peer opened.
  void accept(net::Stream& stream);
  // Called on the member that serves a backup, once its revision is fixed.
  std::function<void(const Caller&)> on_begun = [](const Caller&) {};
  // Awaited before a backup that is not stale.
  std::function<rt::Task<Result<>>(rt::Cx&)> prepare;
  // Their records follow the store's in a backup. Null: none.
  module::ModuleSet* modules = nullptr;

 private:
  struct Source;
  struct Copy;

  rt::Task<Result<std::shared_ptr<Source>>> open_source(rt::Cx& cx, bool stale, bool may_lack_keys);
  rt::Task<Result<>> confirm(rt::Cx& cx);
  rt::Task<Result<BackupManifest>> make(rt::Cx& cx, std::shared_ptr<Copy> copy, const BackupOptions& options);
  rt::Task<Result<>> begin(rt::Cx& cx, Copy& copy, const BackupOptions& options, const BackupOrigin& origin);
  rt::Task<Result<>> copy_own(rt::Cx& cx, std::shared_ptr<Copy> copy, const BackupOptions& options);
  rt::Task<Result<>> copy_from_member(rt::Cx& cx, std::shared_ptr<Copy> copy, const BackupOptions& options);
  rt::Task<Result<>> copy_all(rt::Cx& cx, std::shared_ptr<Copy> copy, const BackupOptions& options);
  // Takes the store's snapshot, and with fix_moment() the captures of all groups around it.
  rt::Task<Result<>> open_store(rt::Cx& cx, Copy& copy, bool stale);
  rt::Task<Result<>> fix_moment(rt::Cx& cx, Copy& copy, bool stale);
  struct Offer;
  rt::Task<Result<Offer>> find_member(rt::Cx& cx, bool stale);
  rt::Task<Result<Offer>> ask(rt::Cx& cx, NodeId member, bool stale);
  rt::Task<Result<>> serve(rt::Cx& cx, std::shared_ptr<FrameInbox> inbox, Caller caller);
  void store_failed(const Error& error);

  Platform& platform_;
  rt::Region& region_;
  rt::Lane& lane_;
  Router& router_;
  Replica* replica_;
  NodeId network_;
  NodeId self_;
  size_t sources_ = 0;
};

}  // namespace aspen::node
