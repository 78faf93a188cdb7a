#include "core/kv_service/read_queue.h"

#include "core/base/buggify.h"
#include "core/kv/limits.h"
#include "core/net/limits.h"

namespace aspen::node {
namespace {

constexpr size_t kIterationBytes = 1U << 20;
constexpr DurationNs kTrialTimePerByte = 4;  // so trials discard at most 250 MB/s
// Nothing announces that the ticket's other connections have freed memory.
constexpr DurationNs kShareRecheckPeriod = 20 * kMillisecond;

size_t large_reply_bytes(const Response& response) {
  return response.body && response.body->size() > limits::kSmallMessageBytes ? response.body->size() : 0;
}

void refuse_read(const ReadQueue::ReadPtr& read) {
  read->respond(
      {fail(Code::OVERLOADED, "the read waited behind this node's other replies; read less at once"),
       std::nullopt});
}

}  // namespace

void ReadTurns::next_iteration() {
  std::shared_ptr<ReadTurns> alive;  // the queues own it
  bytes_ = 0;
  for (size_t left = line_.size(); left > 0 && bytes_ < kIterationBytes; --left) {
    const std::shared_ptr<ReadQueue> queue = line_.front().lock();
    line_.pop_front();
    if (!queue) continue;
    alive = queue->turns_;
    queue->take_turn();
  }
  if (!line_.empty()) executor_.schedule(next_);
}

bool ReadQueue::is_open() const {
  if (backlog_ && ASPEN_MUTANT("node-full-stream-is-reset")) return true;
  return waiting_.empty() && turns_->line_.empty() && turns_->bytes_ < kIterationBytes && has_space();
}

// A read starts as late as it can, so that it is the right one and its reply takes little memory.
bool ReadQueue::has_space() const {
  return backlog_ && backlog_() < limits::kStreamUnsentBytes && running_bytes_ < kBytesMax &&
         !ASPEN_BUGGIFY("node-read-buffer-shrinks");
}

void ReadQueue::count(const Response& response) {
  turns_->bytes_ += large_reply_bytes(response);
  if (turns_->bytes_ > 0) executor_.schedule(turns_->next_);
}

void ReadQueue::add(ReadPtr read, bool is_large) {
  is_open() ? start(read, Run::first) : wait(std::move(read), is_large);
}

// Reads of a known size have the flows of their size classes.
void ReadQueue::wait(ReadPtr read, bool tried) {
  if (!backlog_) return refuse_read(read);
  const uint64_t number = ++last_number_;
  rt::QueueTerms terms{.key = number, .deadline = read->deadline};
  if (!tried) {
    terms.flow = rt::kSizeClasses;
    untried_.insert(number);
  }
  order_.push(number, tried ? read->bytes : limits::kValueBytesMax / 4, terms, executor_.now());
  if (read->id != 0) numbers_[read->id] = number;
  waiting_.emplace(number, std::move(read));
  resume();
}

ReadQueue::ReadPtr ReadQueue::take(uint64_t number) {
  ReadPtr read = std::move(waiting_.extract(number).mapped());
  order_.remove(number);
  untried_.erase(number);
  numbers_.erase(read->id);
  return read;
}

void ReadQueue::withdraw(uint64_t id) {
  if (const auto found = numbers_.find(id); found != numbers_.end()) refuse_read(take(found->second));
}

void ReadQueue::close() {
  backlog_ = nullptr;
  timer_.disarm();
  while (!waiting_.empty()) refuse_read(take(waiting_.begin()->first));
}

void ReadQueue::resume() {
  if (waiting_.empty() || std::exchange(in_line_, true)) return;
  turns_->line_.push_back(weak_from_this());
  executor_.schedule(turns_->next_);
}

void ReadQueue::take_turn() {
  const TimeNs now = executor_.now();
  while (!waiting_.empty() && turns_->bytes_ < kIterationBytes && has_space()) {
    const uint64_t number = order_.pop(now);
    const Run run = untried_.contains(number) ? Run::first : Run::last;
    start(take(number), run);
  }
  next_trial_ = std::max(next_trial_, now - kMillisecond);
  while (!untried_.empty() && !trying_ && next_trial_ <= now) start(take(*untried_.rbegin()), Run::trial);
  in_line_ = false;
  if (turns_->bytes_ >= kIterationBytes) return resume();
  if (!waiting_.empty()) timer_.arm(untried_.empty() || trying_ ? now + kShareRecheckPeriod : next_trial_);
}

void ReadQueue::start(const ReadPtr& read, Run run) {
  if (read->deadline <= executor_.now()) return refuse_read(read);
  running_bytes_ += read->bytes;
  if (run == Run::trial) trying_ = true;
  read->run([self = shared_from_this(), read, run](Response response) {
    self->finish(read, run, std::move(response));
  });
}

void ReadQueue::finish(ReadPtr read, Run run, Response response) {
  running_bytes_ -= read->bytes;
  const size_t bytes = large_reply_bytes(response);
  if (run == Run::trial) {
    trying_ = false;
    next_trial_ += static_cast<DurationNs>(bytes) * kTrialTimePerByte;
  }
  count(response);
  resume();
  // A first run that waited for the disk may find the space gone too.
  if (bytes > 0 && run != Run::last && backlog_ && backlog_() >= kBytesMax / 2) {
    read->bytes = bytes;
    return wait(std::move(read), true);
  }
  read->respond(std::move(response));
}

}  // namespace aspen::node
