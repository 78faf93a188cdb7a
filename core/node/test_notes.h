// A program's state machine for tests.
#pragma once

#include <future>
#include <thread>

#include "core/group/job_queue.h"

namespace aspen::node {

// A program whose state is all its commands, one after the other.
class Notes {
 public:
  ~Notes() {
    queue->end(Error(Code::SHUTDOWN, "the test is over"));
    thread_.join();
  }
  const std::shared_ptr<JobQueue> queue = std::make_shared<JobQueue>();

 private:
  void run() {
    for (Bytes text;;) {
      std::promise<Result<std::vector<Job>>> next;
      queue->next([&next](Result<std::vector<Job>> jobs) { next.set_value(std::move(jobs)); });
      const Result<std::vector<Job>> jobs = next.get_future().get();
      if (!jobs) return;
      for (const Job& job : *jobs) {
        if (job.kind == Job::Kind::load) text = job.data;
        if (job.kind == Job::Kind::apply) text += job.data;
        queue->answer(job.number, text);
      }
    }
  }
  std::thread thread_{[this] { run(); }};
};

}  // namespace aspen::node
