// What a module is given to add its data to a backup (Module::back_up), and how that part is checked.
#pragma once

#include "core/module/module.h"

namespace aspen::module {

// An object that a backup's store refers to, and that the backup lacks.
struct Omission {
  std::string kind;  // "log", "blob" or "group"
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
  virtual rt::Task<Result<>> write(rt::Cx& cx, Bytes record) = 0;
  // Whether write() has failed, after which nothing can be saved.
  virtual bool broken() const = 0;
  virtual void omit(Omission omission) = 0;

  // The Raft groups that members captured for this backup (Custodian::capture).
  virtual std::vector<uint64_t> captured() const = 0;
  // Writes the records of one of them.
  virtual rt::Task<Result<>> copy(rt::Cx& cx, uint64_t group) = 0;
  // Whether every group was captured. If not, a module copies the others as well as it can.
  virtual bool complete() const = 0;
  // Something was copied as it was at another moment than the store.
  virtual void mark_inconsistent() = 0;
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
