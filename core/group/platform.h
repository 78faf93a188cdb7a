// What a node stands on: where its engine runs, its disk and its network. In production these are the
// operating system's (system_platform.h); the lab puts simulated ones in their place, below the same engine.
//
// Thread safety: none; the engine thread.
#pragma once

#include <memory>
#include <string>

#include "core/group/node_file.h"
#include "core/journal/directory.h"
#include "core/net/endpoint.h"
#include "core/rt/offload.h"
#include "core/store/store.h"

namespace aspen::rt {
class Loop;
}  // namespace aspen::rt

namespace aspen::raft {
class ApplyPool;
}  // namespace aspen::raft

namespace aspen::node {

// A node's directory: who it is, its journal and its state. Held by one engine at a time. Blocks on the disk.
class Home {
 public:
  virtual ~Home() = default;
  // Nothing for a directory that is new.
  virtual const std::optional<NodeFile>& node() const = 0;
  // Durable when it returns: after a crash it is the old or the new file.
  virtual Result<> save(NodeFile node) = 0;
  // Where the journal with the Raft logs is, and the applied state, without a write-ahead log. Created when
  // absent and then this node's: what was copied from another node would serve that one's data. Requires:
  // node(). Errors: WRONG_NODE naming both nodes, IN_USE, CORRUPT, IO.
  virtual Result<std::unique_ptr<journal::Directory>> open_journal() = 0;
  // Where programs' state machines save their state (program_machine.h). Likewise.
  virtual Result<std::unique_ptr<journal::Directory>> open_groups() = 0;
  // The subdirectory `name`, for a module's files. Likewise.
  virtual Result<std::unique_ptr<journal::Directory>> open_files(const std::string& name) = 0;
  // `cache_bytes`: of memory, for what is read from its files; 0: RocksOptions' default.
  virtual Result<std::unique_ptr<store::Store>> open_state(size_t cache_bytes) = 0;
  // For mending it: a new and empty store beside it; making that the state, while both are closed; and
  // erasing the copy, and what it has replaced.
  virtual Result<std::unique_ptr<store::Store>> open_state_copy() = 0;
  virtual Result<> replace_state() = 0;
  virtual Result<> erase_spare_states(bool also_damaged) = 0;
  // The same as the state for the named store with that id; erasing it when it is closed; and the ids of all
  // that are here. On one thread at a time.
  virtual Result<std::unique_ptr<store::Store>> open_store(uint64_t id, size_t cache_bytes) = 0;
  virtual Result<> erase_store(uint64_t id) = 0;
  virtual Result<std::vector<uint64_t>> stores() = 0;
  // Of the disk that it is on, with what others have there; 0: nobody knows.
  virtual uint64_t disk_bytes() const { return 0; }
  virtual uint64_t free_bytes() const { return 0; }
};

// The key of a node without a directory. Held by one engine at a time.
struct KeyFile {
  virtual ~KeyFile() = default;
  crypto::Seed seed{};
};

// What a lane is for: short writes that somebody waits for, or what may take long.
enum class LaneUse : uint8_t { log, background };

class Platform {
 public:
  virtual ~Platform() = default;
  virtual rt::Executor& executor() = 0;
  // For what uses sockets and files of the operating system directly. Null in the lab.
  virtual rt::Loop* loop() { return nullptr; }
  // Creates the directory when absent (not its parent). Errors: IN_USE, WRONG_NODE, UNSUPPORTED, CORRUPT, IO.
  virtual Result<std::unique_ptr<Home>> open_home(const std::string& dir) = 0;
  // A directory that the user names, for a backup; with `create` made when absent (not its parent). Errors:
  // NOT_FOUND, IO.
  virtual Result<std::unique_ptr<journal::Directory>> open_folder(const std::string& path, bool create) = 0;
  // Creates it when absent. Errors: IN_USE, INVALID_ARGUMENT, IO.
  virtual Result<std::unique_ptr<KeyFile>> open_key_file(const std::string& path) = 0;
  // Errors: as net::Endpoint::open.
  virtual Result<std::unique_ptr<net::Endpoint>> open_endpoint(net::EndpointOptions options) = 0;
  virtual std::unique_ptr<rt::Lane> open_lane(LaneUse use) = 0;

  std::weak_ptr<raft::ApplyPool> apply_pool;  // that the node's stores share
};

}  // namespace aspen::node
