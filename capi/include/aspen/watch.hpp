// The changes of a range of keys, as they happen.
#pragma once

#include "store_types.hpp"
#include "stream.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// aspen_watch_options_t: one key, or else a prefix, or else from `start` to the exclusive `end`.
struct WatchOptions {
  Duration timeout{};  // of the open
  std::string key{};
  std::string prefix{};
  std::string start{};
  std::string end{};
  uint64_t revision{};  // the first that is delivered; 0: what follows the open
  bool previous{};
  bool no_puts{};
  bool no_deletes{};
  Duration progress{};
  uint64_t buffer_bytes{};
};

struct WatchEvent {
  bool deleted{};
  uint64_t revision{};
  Entry entry;  // of a delete: only the key
  std::optional<Entry> previous;
};

// The events of whole revisions, or none for a progress mark. Everything up to `revision` was delivered.
struct WatchBatch {
  std::vector<WatchEvent> events;
  uint64_t revision{};
};

template <>
struct detail::From<WatchBatch> {
  static WatchBatch read(aspen_op_t* op) {
    WatchBatch batch{{}, aspen_op_revision(op)};
    aspen_watch_event_t c;
    for (size_t i = 0; aspen_op_watch_event(op, i, &c) == ASPEN_OK; ++i) {
      batch.events.push_back({c.kind == ASPEN_EVENT_DELETE, c.revision, to_entry(c.entry, c.lease), {}});
      if (c.has_previous != 0)
        batch.events.back().previous = to_entry(c.previous, aspen_op_event_previous_lease(op, i));
    }
    return batch;
  }
};

class Watch : public detail::Handle<aspen_watch_t, aspen_watch_free>, public Stream<Watch, WatchEvent> {
 public:
  Watch(aspen_watch_t* watch, uint64_t revision) : Handle(watch), opened_at_(revision) {}

  // The revision before the first that is delivered.
  uint64_t opened_at() const { return opened_at_; }
  // One at a time. Cancelling or destroying it loses nothing.
  Op<WatchBatch> next(const Options& options = {}) const {
    return detail::start([&](detail::Arguments&, aspen_op_t** op) {
      return aspen_watch_next_within(handle(), options.timeout.count(), nullptr, 0, op);
    });
  }
  // From any thread. Ends the range; a next() that waits fails with kCancelled.
  void close() const { aspen_watch_close(handle()); }

 private:
  friend Stream;

  // Progress marks have no events, and do not renew the timeout.
  std::vector<WatchEvent> fetch(Duration timeout) const {
    const auto began = std::chrono::steady_clock::now();
    if (timeout < Duration::zero()) throw Error(Code::kDeadlineExceeded, "the timeout has passed already");
    for (Duration left = timeout;;) {
      const Op<WatchBatch> op = next({.timeout = left});
      if (detail::has_ended(op)) return {};
      if (WatchBatch batch = op.get(); !batch.events.empty()) return std::move(batch.events);
      if (timeout > Duration::zero())
        left = std::max<Duration>(timeout - (std::chrono::steady_clock::now() - began), Duration(1));
    }
  }

  uint64_t opened_at_;
};

template <>
struct detail::From<Watch> {
  static Watch read(aspen_op_t* op) { return Watch(aspen_op_take_watch(op), aspen_op_revision(op)); }
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
