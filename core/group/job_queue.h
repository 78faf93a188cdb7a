// What a state machine that lives in the program has to do, on its way there, and the answers on their way
// back.
//
// The engine's thread must not wait for the program, which may be slow, and in any language. So the machine's
// work lies in a queue, and the program takes it when it is ready for more:
//
//   engine:  queue.push(jobs, last_index);                         // in the order of the log
//   program: queue.next([](Result<std::vector<Job>> jobs) { ... });
//            queue.answer(job.number, reply);
//   engine:  answered(job, reply)                                  // as Answered says
//
// Every job is answered once: later answers are ignored, and what the program drops it refuses (capi).
//
// States: open -> ended (the machine is gone: whoever waits is told why) or abandoned (the program is).
// Bounds: full() says when the engine should push no more; what it pushes all the same is taken.
//
// Thread safety: any thread. `Answered` is called under the queue's lock, so that none comes after end().
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <vector>

#include "core/raft/types.h"

namespace aspen::node {

struct Job {
  enum class Kind : uint8_t {
    load = 1,   // the state is `data` from now on; comes alone, and nothing more until it is answered
    apply = 2,  // a command; its answer is the reply
    query = 3,  // a question about the state; likewise
    save = 4    // the answer is the state, as load() will get it
  } kind = Kind::apply;
  uint64_t number = 0;
  raft::Index index = 0;  // the last command that is in the state, with this one
  WallNs time = 0;        // of an apply: the leader's stamp, the same on all members
  Bytes data = {};
};

class JobQueue {
 public:
  using Answered = std::function<void(const Job& job, Result<Bytes> answer)>;  // the job without its data
  using Next = std::move_only_function<void(Result<std::vector<Job>>)>;

  // The engine's end. Requires of push(): attached and not ended.
  // False when it has been: a queue serves one machine, once.
  bool attach(Answered answered);
  // Returns the number of the first; the others' follow. `reached` is where the log is applied to with them.
  uint64_t push(std::vector<Job> jobs, raft::Index reached);
  // Of where the log is applied to now, if the job does not say.
  uint64_t push(Job job);
  bool full() const;
  void end(const Error& why);
  // Its group was not opened: ends it, unless it has a machine, which does.
  void refuse(const Error& why);
  bool abandoned() const;

  // The program's end.
  // Takes what there is, at least one and as much as is good at a time, or waits for it. Errors:
  // INVALID_ARGUMENT while another one waits; what end() was given, once all is taken.
  void next(Next next);
  void cancel_next();
  void answer(uint64_t number, Result<Bytes> answer);
  // The program has no use for it any more.
  void abandon();

 private:
  void hand_out(std::unique_lock<std::mutex> lock);

  mutable std::mutex mutex_;
  Answered answered_;
  bool attached_ = false;
  bool abandoned_ = false;
  bool loading_ = false;  // a load is not answered, or was refused
  std::optional<Error> ended_;
  Next next_;
  std::deque<Job> jobs_;
  std::map<uint64_t, Job> taken_;  // and not answered, without their data
  size_t bytes_ = 0;               // of jobs_
  uint64_t next_number_ = 1;
  raft::Index reached_ = 0;
};

}  // namespace aspen::node
