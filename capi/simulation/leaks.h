// What a test must not leave behind: handles and nodes of its own, and work that nobody answers.
//
// Programs are servers, which are ended with their handles open. Their unanswered work counts, though.
//
// Thread safety: opened(), closed() and is_open() on any thread; the rest under Run::mutex.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "core/base/time.h"

namespace aspen::simulation {

class HostedNode;
class Run;

class Leaks {
 public:
  explicit Leaks(Run& run) : run_(run) {}

  void opened(const void* handle, std::string node, std::string_view kind);
  void closed(const void* handle);
  // On a node that serves. Under Run::mutex.
  bool is_open(std::string_view kind);

  // As aspen_sim_settle. Fails the run if there is a leak.
  bool settle();

 private:
  struct Handle {
    std::string node;
    std::string_view kind;
  };
  // A number of unanswered things. It is a leak unless it falls or `progress` changes.
  struct Gauge {
    uint64_t count = 0;
    uint64_t progress = 0;
    bool moved = false;
  };

  void check_handles();
  void sample(HostedNode& node);
  void record(const std::string& what, uint64_t count, uint64_t progress);

  Run& run_;
  std::mutex mutex_;
  std::map<const void*, Handle> handles_;  // guarded by mutex_
  std::optional<TimeNs> began_;
  std::map<std::string, Gauge> gauges_;
  size_t reading_ = 0;  // lists of queues that were asked for
  bool listed_ = false;
  bool settled_ = false;
};

}  // namespace aspen::simulation
