// A keeper's records of accesses. One append is in flight at a time, and takes all that arrived during the
// last.
//
// When the log is full, a record fails and its request is refused. A deferrable record instead goes to
// standard error and waits in memory for space, so that requests which free space still work.
//
// Thread safety: full. Callbacks run on the log's thread.
#pragma once

#include "layers/secrets/common.hpp"

namespace secrets {

class AccessLog {
 public:
  struct Entry {
    string record;  // a JSON object
    bool deferrable = false;
    std::function<void(const aspen::Result<>&)> done;
  };

  AccessLog(aspen::Node node, string name);
  // Appends what is queued.
  ~AccessLog();

  void submit(std::vector<Entry> entries);
  // Waits until it is durable or deferred. Throws otherwise.
  void append(string record, bool deferrable);

 private:
  void run();
  void write(std::vector<Entry>& entries);
  void defer(const string& record);

  const aspen::Node node_;
  const string name_;
  aspen::Strings deferred_;  // of the log's thread
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Entry> queued_;
  bool closing_ = false;
  std::thread thread_;
};

inline auto create_access_log(const aspen::Node& node, const Place& place, const Deadline& deadline) {
  return node.event_log_configure(place.log(), {.timeout = deadline.left(), .bytes_max = uint64_t{1} << 30U});
}

// Whether a write was refused for lack of disk space or quota.
inline bool means_full(const aspen::Error& error) {
  return error.code == Code::kOverloaded || error.code == Code::kQuotaExceeded;
}

}  // namespace secrets
