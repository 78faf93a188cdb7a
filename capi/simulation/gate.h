// Holds the program's operations back before their engine sees them, which changes their order.
//
// With a seed, it holds an operation for as long as Aims says. In the exhaustive search it holds all, and
// releases one in each step (pace.h). There it also holds deliveries: the results of operations that have
// waited for another's step, such as for a job or a message.
//
// Invariants: a node's ordered operations (intent.h) reach its engine in the order of their calls.
// Thread safety: under Run::mutex.
#pragma once

#include <functional>
#include <list>

#include "capi/simulation/intent.h"
#include "capi/simulation/pace.h"
#include "capi/simulation/walk.h"
#include "core/base/time.h"

namespace aspen::simulation {

class HostedNode;
class Run;

class Gate {
 public:
  using Work = std::move_only_function<void()>;

  Gate(Run& run, const std::optional<Plan>& plan) : pace(run), run_(run), walk_(plan) {}

  bool exhaustive() const { return walk_.has_value(); }
  std::vector<Step> steps() const { return walk_ ? walk_->steps() : std::vector<Step>(); }

  // On the node's machine. `submit` runs there, now or later. An answer has the `id` 0.
  void enter(HostedNode& node, uint64_t id, const Intent& intent, Work submit);
  // The engine has the operation's result. True if that has to wait until `deliver` runs.
  bool holds_result(HostedNode& node, uint64_t id, const Intent& intent, Work deliver);
  void completed(uint32_t host, const Intent& intent);
  // The operation has ended in any way.
  void forget(const HostedNode& node, uint64_t id);
  // Releases what is due, and says whether there was something. Requires: the program waits, until `timer`.
  bool release_due(TimeNs timer);
  // Releases one operation, which is to be cancelled, or else all of the node's.
  void flush(const HostedNode& node, std::optional<uint64_t> id = {});
  // The test has ended, so nothing is held any more.
  void open();

  Pace pace;

 private:
  struct Held {
    HostedNode* node;
    uint64_t id;
    Intent intent;
    Work submit;
    TimeNs until;         // kNever: until a step takes it
    uint32_t number = 0;  // for the walk, once it could be taken
  };
  using Place = std::list<Held>::iterator;
  using Key = std::pair<const HostedNode*, uint64_t>;  // of an operation

  // It follows no other, and its host is not paused.
  bool may_go(Place place);
  // The first one before `end` that such an operation of the node follows, or `end`.
  Place ahead(const HostedNode& node, const Intent& intent, Place end);
  void take_step(std::vector<Place> pending);
  bool number_arrivals(std::vector<Place>& pending);
  void release(Place place);
  void begin(Key key, const Intent& intent);
  void await_consequences(const Intent& intent, bool is_answer = false);
  bool is_working() const;
  void note_rivals();
  void touch(const Footprint& footprint);

  Run& run_;
  std::optional<Walk> walk_;
  std::list<Held> held_;
  std::map<Key, Intent> running_;  // in an engine, without a result
  Key taken_;                      // by the latest step
  std::string_view taken_name_;
  std::vector<Key> rivals_;  // they waited for the same as one that got a result in this step
  uint32_t numbered_ = 0;
  bool open_ = false;
};

}  // namespace aspen::simulation
