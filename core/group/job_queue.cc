#include "core/group/job_queue.h"

#include "core/base/mutant.h"

namespace aspen::node {
namespace {

constexpr size_t kJobBytes = 64;  // what one costs beside its data
// The program gets so much at a time, and is behind when so much waits.
constexpr size_t kTakenMax = 128;
constexpr size_t kTakenBytesMax = 1u << 20;
constexpr size_t kQueuedBytesMax = 16u << 20;

}  // namespace

bool JobQueue::attach(Answered answered) {
  std::lock_guard lock(mutex_);
  if (std::exchange(attached_, true) || abandoned_) return false;
  answered_ = std::move(answered);
  return true;
}

uint64_t JobQueue::push(std::vector<Job> jobs, raft::Index reached) {
  std::unique_lock lock(mutex_);
  const uint64_t first = next_number_;
  reached_ = reached;
  for (Job& job : jobs) {
    job.number = next_number_++;
    bytes_ += job.data.size() + kJobBytes;
    jobs_.push_back(std::move(job));
  }
  hand_out(std::move(lock));
  return first;
}

uint64_t JobQueue::push(Job job) {
  std::unique_lock lock(mutex_);
  const uint64_t number = job.number = next_number_++;
  job.index = reached_ = job.index == 0 ? reached_ : job.index;
  bytes_ += job.data.size() + kJobBytes;
  jobs_.push_back(std::move(job));
  hand_out(std::move(lock));
  return number;
}

bool JobQueue::full() const {
  std::lock_guard lock(mutex_);
  return bytes_ >= kQueuedBytesMax;
}

void JobQueue::end(const Error& why) {
  std::unique_lock lock(mutex_);
  ended_ = why;
  answered_ = nullptr;
  jobs_.clear();
  taken_.clear();
  bytes_ = 0;
  Next next = std::exchange(next_, nullptr);
  lock.unlock();
  if (next) next(std::unexpected(why));
}

void JobQueue::refuse(const Error& why) {
  std::unique_lock lock(mutex_);
  const bool attached = std::exchange(attached_, true);
  lock.unlock();
  if (!attached) end(why);
}

bool JobQueue::abandoned() const {
  std::lock_guard lock(mutex_);
  return abandoned_;
}

void JobQueue::next(Next next) {
  std::unique_lock lock(mutex_);
  if (ended_ || next_) {
    const Error why =
        ended_ ? *ended_ : Error(Code::INVALID_ARGUMENT, "another call waits for the next jobs");
    lock.unlock();
    return next(std::unexpected(why));
  }
  next_ = std::move(next);
  hand_out(std::move(lock));
}

void JobQueue::hand_out(std::unique_lock<std::mutex> lock) {
  if (!next_ || jobs_.empty() || loading_) return;
  std::vector<Job> jobs;
  size_t bytes = 0;
  while (!jobs_.empty() && jobs.size() < kTakenMax && bytes < kTakenBytesMax && !loading_) {
    Job& job = jobs_.front();
    if (job.kind == Job::Kind::load && !jobs.empty()) break;
    loading_ = job.kind == Job::Kind::load;
    bytes += job.data.size() + kJobBytes;
    taken_.emplace(job.number, Job{job.kind, job.number, job.index, job.time, {}});
    jobs.push_back(std::move(job));
    jobs_.pop_front();
  }
  bytes_ -= bytes;
  Next next = std::exchange(next_, nullptr);
  lock.unlock();
  next(std::move(jobs));
}

void JobQueue::cancel_next() {
  std::unique_lock lock(mutex_);
  Next next = std::exchange(next_, nullptr);
  lock.unlock();
  if (next) next(fail(Code::CANCELLED, "the call was cancelled"));
}

void JobQueue::answer(uint64_t number, Result<Bytes> answer) {
  std::unique_lock lock(mutex_);
  auto job = taken_.extract(number);
  if (!job) return;
  if (job.mapped().kind == Job::Kind::load) loading_ = !answer;
  if (answered_) answered_(job.mapped(), std::move(answer));
  hand_out(std::move(lock));
}

void JobQueue::abandon() {
  std::lock_guard lock(mutex_);
  abandoned_ = true;
  const Error why(Code::UNAVAILABLE, Applied::MAYBE, "the program has given up its state machine");
  if (answered_) {
    for (const auto& [number, job] : taken_) answered_(job, std::unexpected(why));
    for (const Job& job : jobs_)
      answered_({job.kind, job.number, job.index, job.time, {}}, std::unexpected(why));
  }
  taken_.clear();
  jobs_.clear();
  bytes_ = 0;
}

}  // namespace aspen::node
