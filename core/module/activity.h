// What a node's program is doing, as the node and its modules tell it to the inspector
// (docs/operating/inspector.md). It has names only, never payloads.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/base/node_id.h"
#include "core/base/time.h"
#include "core/rt/origin.h"

namespace aspen::module {

inline constexpr size_t kAbandonedHandlersMax = 256;

struct Activity {
  enum class Kind : uint8_t { operation, handler, hold, region, task, obligation, unknown };

  Kind kind = Kind::handler;
  std::string name = {};    // "lock_acquire"; "job"; "lock"
  std::string object = {};  // names, separated by spaces; or a key
  TimeNs since = kNever;
  TimeNs deadline = kNever;
  rt::Origin origin = {};  // a handler has its own number here
  std::string awaits = {};
  std::optional<NodeId> caller = {};
  // The part of a semaphore's permits, or of a worker's slots, that it occupies.
  uint32_t units = 1;
  uint32_t capacity = 1;
  bool abandoned = false;  // a handler whose call has ended
  bool on_key = false;
  std::string store = {};
};
using Activities = std::vector<Activity>;

// A role (roles.h) of any number of modules.
class Inspected {
 public:
  virtual ~Inspected() = default;
  // Adds its handlers and holds. The pending operations are in the list already, and it may say what they
  // await.
  virtual void list_activities(Activities& into) = 0;
};

// Turns the ids of one service's or worker's requests into numbers that no other handler of the process has.
class HandlerNumbers {
 public:
  HandlerNumbers();
  uint64_t of(uint64_t request) const { return base_ + request; }

 private:
  uint64_t base_;
};

// Handlers that have not answered although their calls have ended, as those that hang usually have.
class AbandonedHandlers {
 public:
  void add(uint64_t request, Activity handler);
  void answered(uint64_t request) { handlers_.erase(request); }
  void list(Activities& into) const;

 private:
  std::map<uint64_t, Activity> handlers_;
};

}  // namespace aspen::module
