// What a module is given to add its data to a backup (Module::back_up), and how that part is checked.
#pragma once

#include "core/module/module.h"

namespace aspen::module {

class References;

// An object that a backup's store refers to, and that the backup lacks.
struct Omission {
  std::string kind;  // such as "log" or "blob"
  std::string name;
  std::string reason = {};

  bool operator==(const Omission&) const = default;
};

// Thread safety: none; the engine thread.
class Backup {
 public:
  virtual ~Backup() = default;

  // It should work without a quorum, and leave out what cannot be read.
  virtual bool stale() const = 0;
  // Blobs that were moved to outside storage are not copied.
  virtual bool links_outside() const = 0;
  // Whether the caller wants this store or log left out.
  virtual bool leaves_out(const std::string& kind, const std::string& name) const = 0;
  virtual uint32_t cluster_version() const = 0;
  virtual rt::Task<Result<>> write(rt::Cx& cx, Bytes record) = 0;
  // Whether write() has failed, after which nothing can be saved.
  virtual bool broken() const = 0;
  virtual void omit(Omission omission) = 0;
  // The module's own, which have seen the store and the records so far. Requires: Descriptor::references.
  virtual const References& references() const = 0;

  // The Raft groups that members captured for this backup (Custodian::capture).
  virtual std::vector<uint64_t> captured() const = 0;
  // Writes the records of one of them.
  virtual rt::Task<Result<>> copy(rt::Cx& cx, uint64_t group) = 0;
  // Whether every group was captured. If not, a module copies the others as well as it can.
  virtual bool complete() const = 0;
  // Something was copied as it was at another moment than the store.
  virtual void mark_inconsistent() = 0;
};

// Fixes one moment for a backup, across the store and all other Raft groups.
//
//   ASPEN_CO_CHECK(co_await cut.open(cx));
//   ASPEN_CO_CHECK(co_await cut.hold(cx));      // each group's leader holds writes back and captures
//   ... take the store's snapshot ...
//   ASPEN_CO_CHECK(co_await cut.release(cx));   // a capture counts if its group has not changed since
//   if (!cut.missing().empty()) ... try again ...
//
// The groups stood still while the store's snapshot was taken, so together they are a state that the cluster
// was in. The store itself is never held. Until close(), members keep the captures and the blobs in use.
class Cut {
 public:
  virtual ~Cut() = default;

  // The groups with these titles are never missing.
  std::function<bool(const std::string& title)> leaves_out = [](const std::string&) { return false; };

  // Begins or renews the sessions.
  virtual rt::Task<Result<>> open(rt::Cx& cx) = 0;
  // Renews them until it is cancelled.
  virtual rt::Task<Result<>> keep(rt::Cx& cx) = 0;
  virtual rt::Task<Result<>> hold(rt::Cx& cx) = 0;
  virtual rt::Task<Result<>> release(rt::Cx& cx) = 0;
  // Ends the sessions. Without this they end after kSessionTime.
  virtual rt::Task<Result<>> close(rt::Cx& cx) = 0;

  // A member answered that cannot take part.
  virtual bool has_outdated_member() const = 0;
  // The titles of the groups that lack a valid capture.
  virtual const std::vector<std::string>& missing() const = 0;
  // Takes whatever was captured of those too. Returns whether there was any.
  virtual bool settle_for_less() = 0;
  virtual std::vector<uint64_t> captured() const = 0;
  // Hands the group's records to `sink`. Errors: UNAVAILABLE if its member has failed; CORRUPT; the sink's.
  using Sink = std::function<rt::Task<Result<>>(rt::Cx&, Bytes)>;
  virtual rt::Task<Result<>> copy(rt::Cx& cx, uint64_t group, Sink sink) = 0;
};

// Compares a module's rows in the store of a backup with its records there. Blocks; on one thread at a time.
class References {
 public:
  virtual ~References() = default;
  // Of every key of the system keyspace, before any record. `time` is the store's.
  virtual Result<> row(BytesView key, BytesView value, WallNs time) = 0;
  virtual Result<> record(BytesView record) = 0;
  virtual std::vector<Omission> missing() const = 0;
};

}  // namespace aspen::module
