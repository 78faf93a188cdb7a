// Pauses one caller's reads while its replies are backed up. The callers take turns at a budget for each
// iteration of the event loop, so that heartbeats leave on time.
//
// The size of a scan's or an uncached get's reply is known only after the read. So such reads are tried at a
// limited rate, the newest first: a small reply leaves at once, and a large one is discarded and read again
// in its turn.
//
// Invariants: each read is answered once, and runs at most twice.
// Thread safety: none; the engine thread.
#pragma once

#include <deque>
#include <memory>
#include <set>

#include "core/group/protocol.h"
#include "core/rt/executor.h"
#include "core/rt/fair_queue.h"

namespace aspen::node {

class ReadQueue;

class ReadTurns {
 public:
  explicit ReadTurns(rt::Executor& executor) : executor_(executor) {}

 private:
  friend class ReadQueue;
  void next_iteration();

  rt::Executor& executor_;
  size_t bytes_ = 0;  // read in this iteration
  std::deque<std::weak_ptr<ReadQueue>> line_;
  rt::Deferred next_{[this] { next_iteration(); }};
};

// Requires: a shared_ptr owns it.
class ReadQueue : public std::enable_shared_from_this<ReadQueue> {
 public:
  // Of running reads, and likewise of unsent replies.
  static constexpr size_t kBytesMax = 8U << 20;

  using Respond = std::move_only_function<void(Response)>;
  struct Read {
    uint64_t id = 0;  // for withdraw(); 0: none
    TimeNs deadline = kNever;
    size_t bytes = 0;  // reserved while it runs
    std::move_only_function<void(Respond)> run;
    Respond respond;
  };
  using ReadPtr = std::shared_ptr<Read>;

  // `backlog` gives the bytes of the caller's unsent replies.
  ReadQueue(std::shared_ptr<ReadTurns> turns, std::function<size_t()> backlog)
      : executor_(turns->executor_), turns_(std::move(turns)), backlog_(std::move(backlog)) {}

  // While this holds, a read that needs no wait may bypass add() and call count().
  bool is_open() const;
  void count(const Response& response);
  // With `is_large`, Read::bytes is known to be the size of the reply.
  void add(ReadPtr read, bool is_large = false);
  // Fails the read, unless it has started.
  void withdraw(uint64_t id);
  // The backlog may have shrunk.
  void resume();
  // Fails the waiting reads and all later ones.
  void close();

 private:
  friend class ReadTurns;
  enum class Run : uint8_t { first, trial, last };

  bool has_space() const;
  void wait(ReadPtr read, bool tried);
  ReadPtr take(uint64_t number);
  void start(const ReadPtr& read, Run run);
  void finish(ReadPtr read, Run run, Response response);
  void take_turn();

  rt::Executor& executor_;
  std::shared_ptr<ReadTurns> turns_;
  std::function<size_t()> backlog_;      // null once closed
  std::map<uint64_t, ReadPtr> waiting_;  // by number
  rt::FairQueue<uint64_t> order_;
  std::set<uint64_t> untried_;
  std::map<uint64_t, uint64_t> numbers_;  // by id
  uint64_t last_number_ = 0;
  size_t running_bytes_ = 0;
  bool in_line_ = false;
  bool trying_ = false;
  TimeNs next_trial_ = 0;
  rt::Timer timer_{executor_, [this] { resume(); }};
};

}  // namespace aspen::node
