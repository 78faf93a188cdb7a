#include "capi/calls/reads.h"

#include "capi/node_handle.h"
#include "core/base/mutant.h"

namespace aspen::capi {

class Reads::Read final : public node::Operation {
 public:
  Read(std::shared_ptr<Reads> reads, uint64_t stream, std::shared_ptr<OpState> state,
       std::unique_ptr<node::Operation> fetch, std::unique_ptr<FollowUp> follow_up)
      : reads_(std::move(reads)),
        stream_(stream),
        state_(std::move(state)),
        fetch_(std::move(fetch)),
        follow_up_(std::move(follow_up)) {
    reads_items = fetch_->reads_items;
    about = fetch_->about;
  }

  void prepare(const node::Target& target, uint64_t /*id*/) override {
    if (abandoned_read() == nullptr && !is_overtaken()) begin_fetch(target);
  }

  rt::Task<Result<>> run(const node::Target& target, rt::Cx& cx) override {
    while (phase_ == Phase::waiting) {
      if (is_overtaken()) co_return fail(Code::CANCELLED, "another read has begun");
      OpState* const before = abandoned_read();
      if (before != nullptr && !before->done() && !ASPEN_MUTANT("capi-read-overtakes-abandoned")) {
        ASPEN_CO_CHECK(co_await reads_->finished_.wait(cx));
      } else if (before != nullptr && before->pass_on(*state_)) {
        phase_ = Phase::inherited;
        reads_->last_[stream_].read = state_;
        co_return Result<>();
      } else {
        begin_fetch(target);
      }
    }
    ASPEN_CO_CHECK(co_await fetch_->run(target, cx));
    if (const auto last = reads_->last_.find(stream_);
        last != reads_->last_.end() && last->second.read == state_)
      last->second.fetched = true;
    co_return Result<>();
  }

  void finish(Result<> outcome) override {
    // Before the program hears of the timeout, so that its next read comes behind.
    if (phase_ == Phase::fetching && follow_up_ && !outcome &&
        outcome.error().code == Code::DEADLINE_EXCEEDED)
      submit_follow_up();
    if (phase_ == Phase::inherited) {
      state_->complete();
    } else {
      fetch_->finish(std::move(outcome));
    }
    // One that is still waiting may have been refused on the caller's thread.
    if (phase_ != Phase::waiting) reads_->finished_.notify_all();
  }

 private:
  enum class Phase : uint8_t { waiting, fetching, inherited };

  OpState* abandoned_read() const {
    const auto last = reads_->last_.find(stream_);
    OpState* const read = last != reads_->last_.end() ? last->second.read.get() : nullptr;
    return read != nullptr && read->abandoned() && !read->was_seen() ? read : nullptr;
  }

  // This one is abandoned or a follow-up, and the program's next read has begun its fetch first.
  bool is_overtaken() const {
    const auto last = reads_->last_.find(stream_);
    const OpState* const other = last != reads_->last_.end() ? last->second.read.get() : nullptr;
    return other != nullptr && !other->abandoned() && !other->was_seen() && state_->abandoned();
  }

  void begin_fetch(const node::Target& target) {
    phase_ = Phase::fetching;
    reads_->last_[stream_] = {state_};
    fetch_->prepare(target, submission.id);
  }

  void submit_follow_up() {
    if (ASPEN_MUTANT("capi-short-reads-never-advance")) return;
    auto own = wrap(reads_, stream_, follow_up_->read, std::move(follow_up_->fetch));
    own->essential = true;
    follow_up_->read->cancel();
    follow_up_->node->enqueue(submission.name, kCallTimeoutDefault, /*waits=*/true, std::move(own));
  }

  const std::shared_ptr<Reads> reads_;
  const uint64_t stream_;
  const std::shared_ptr<OpState> state_;
  const std::unique_ptr<node::Operation> fetch_;
  const std::unique_ptr<FollowUp> follow_up_;
  Phase phase_ = Phase::waiting;
};

bool Reads::admit(const std::shared_ptr<OpState>& read) {
  const std::lock_guard lock(mutex_);
  if (const std::shared_ptr<OpState> other = admitted_.lock(); other != nullptr && !other->was_seen()) {
    if (!other->done() && !other->abandoned()) return false;
    other->cancel();
  }
  read->takes_items();
  admitted_ = read;
  return true;
}

std::unique_ptr<node::Operation> Reads::wrap(std::shared_ptr<Reads> reads, uint64_t stream,
                                             std::shared_ptr<OpState> read,
                                             std::unique_ptr<node::Operation> fetch,
                                             std::unique_ptr<FollowUp> follow_up) {
  read->takes_items();
  return std::make_unique<Read>(std::move(reads), stream, std::move(read), std::move(fetch),
                                std::move(follow_up));
}

bool Reads::holds_unseen() const {
  const auto last = last_.find(0);
  return last != last_.end() && last->second.fetched && !last->second.read->was_seen() &&
         !ASPEN_MUTANT("capi-acks-unseen-batch");
}

void Reads::sweep(const std::function<bool(uint64_t stream)>& is_over) {
  if (last_.size() <= 2 * swept_size_) return;
  std::erase_if(last_, [&](const auto& entry) { return entry.first != 0 && is_over(entry.first); });
  swept_size_ = last_.size();
}

}  // namespace aspen::capi
