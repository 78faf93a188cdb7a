// The cluster as a file system needs it: every call has one timeout, and after a call has timed out the next
// ones fail at once for a second. Otherwise requests that queue behind a lock would each wait in turn.
//
// Thread safety: full.
#pragma once

#include <aspen/node.hpp>
#include <atomic>

namespace layers::fuse {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

// An error for the calling program. One with a message is also logged.
struct Errno : std::runtime_error {
  explicit Errno(int error, const std::string& message = {}) : std::runtime_error(message), number(error) {}
  int number;
};

// Logs the exception being handled, unless it is an Errno without a message, and returns its error number.
int report_failure(const std::function<std::string()>& subject);
// A disk or a quota is full.
bool is_out_of_space(const aspen::Error& error);
// One line on standard error; at most ten a second.
void warn(const std::string& text);

class Store {
 public:
  Store(aspen::Node cluster, aspen::Duration limit) : node(std::move(cluster)), timeout(limit) {}

  // The options of a call that starts now. Throws while the cluster counts as unreachable.
  aspen::KvOptions options() const;
  template <class T>
  T wait(const aspen::Op<T>& op) {
    try {
      return op.get();
    } catch (const aspen::Error& error) {
      note(error);
      throw;
    }
  }

  aspen::Op<std::optional<aspen::Entry>> start_get(std::string_view key) const {
    return node.kv_get(key, options());
  }
  std::optional<aspen::Entry> get(std::string_view key) { return wait(start_get(key)); }
  aspen::Page range(aspen::RangeOptions range);
  // All pages, at one revision, which it returns.
  uint64_t scan(aspen::RangeOptions range, const std::function<void(aspen::Entry&)>& visit);
  // The first value that a key got after `revision`, or nothing if that history is compacted.
  // Requires: the key has changed since.
  std::optional<std::string> value_after(const std::string& key, uint64_t revision);
  bool any(const std::string& prefix);
  aspen::Outcome apply(const aspen::Batch& batch) { return wait(node.kv_apply(batch, options())); }
  // Likewise, but reports a full disk within about a second. While `batch` waits, it sends `probe`, which
  // must have a put and a condition that fails.
  aspen::Outcome apply_unless_full(const aspen::Batch& batch, const aspen::Batch& probe);
  // Repeats `attempt` with random pauses until it returns true, for at most the timeout.
  void retry(const std::function<bool()>& attempt) const;

  // A write was refused for a full disk within the last minute, and none has succeeded since. The cluster
  // reports that only at the timeout, so it is worth remembering.
  bool disk_full() const { return Clock::now() < disk_full_until_.load(); }
  void note_free_space() { disk_full_until_ = Clock::time_point(); }

  const aspen::Node node;
  const aspen::Duration timeout;

 private:
  void note(const aspen::Error& error);

  std::atomic<Clock::time_point> unreachable_until_{}, disk_full_until_{};
};

}  // namespace layers::fuse
