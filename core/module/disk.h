// The files of modules that keep data outside the store, on the real disk or the lab's.
//
// Thread safety: none; the engine thread. Use the directories on a lane, one call at a time.
#pragma once

#include <memory>
#include <string>

#include "core/journal/directory.h"
#include "core/rt/offload.h"

namespace aspen::module {

class Disk {
 public:
  virtual ~Disk() = default;

  // False on a client, which has only folders and lanes.
  virtual bool has_home() const = 0;
  // The subdirectory `name` of the node's directory, created when absent. Ignore its file OWNER. Works from
  // Module::restore() and Module::start() on. Requires: has_home(). Errors: WRONG_NODE, IO.
  virtual Result<std::unique_ptr<journal::Directory>> open_files(const std::string& name) = 0;
  // An existing directory that the user names. Errors: NOT_FOUND, IO.
  virtual Result<std::unique_ptr<journal::Directory>> open_folder(const std::string& path) = 0;
  // A worker thread for long work. Keep it until the module is destroyed.
  virtual std::unique_ptr<rt::Lane> open_lane() = 0;
  // Of the node's volume; both are 0 when unknown.
  virtual uint64_t disk_bytes() const = 0;
  virtual uint64_t free_bytes() const = 0;

  // The free space beyond the store's reserve (store/reserve.h), which all modules share. UINT64_MAX:
  // unknown.
  uint64_t available_bytes() const;
  // Whether `bytes` more fit into it. Costs two system calls. Errors: OVERLOADED.
  Result<> check_space(uint64_t bytes) const;
};

// Whether a member has refused a write because its disk is full.
bool is_disk_full(const Error& error);

}  // namespace aspen::module
