#include "core/actor/mailbox.h"

#include <algorithm>

#include "core/actor/limits.h"
#include "core/base/mutant.h"

namespace aspen::actor {

Mailbox::Mailbox(std::string owner, MailboxOptions options) : owner_(std::move(owner)), options_(options) {
  ASPEN_ASSERT(options_.messages_max > 0);
}

Result<> Mailbox::check(size_t bytes) const {
  if (ended_) return fail(Code::NOT_FOUND, "{} has ended: {}", owner_, ended_->to_string());
  if (refusing_) return fail(Code::NOT_FOUND, "{} is ending", owner_);
  size_t most = std::min(options_.bytes_max, limits::kActorMessageBytesMax);
  if (bytes > most) {
    return fail(Code::LIMIT_EXCEEDED, "a message to {} is {} bytes; at most {}", owner_, bytes, most);
  }
  return {};
}

bool Mailbox::fits(size_t bytes) const {
  if (ASPEN_MUTANT("actor-mailbox-unbounded")) return true;
  return messages_ < options_.messages_max && bytes <= options_.bytes_max - bytes_;
}

Result<> Mailbox::post(Message message) {
  ASPEN_CHECK(check(message.body.size()));
  if (!fits(message.body.size())) {
    return fail(Code::OVERLOADED, "the mailbox of {} holds {} messages of {} bytes; at most {} and {}",
                owner_, messages_, bytes_, options_.messages_max, options_.bytes_max);
  }
  ++messages_;
  bytes_ += message.body.size();
  append({std::move(message)});
  return {};
}

Result<> Mailbox::post_exit(Message message) {
  ASPEN_CHECK(check(0));
  if (exits_asked_ >= limits::kActorExitsQueuedMax) {
    return fail(Code::OVERLOADED, "{} has not yet received {} exits; kill it instead", owner_, exits_asked_);
  }
  ++exits_asked_;
  append({std::move(message), true});
  return {};
}

void Mailbox::post_signal(Message message) {
  if (ended_) return;
  ++signals_;
  append({std::move(message)});
}

void Mailbox::append(Queued queued) {
  queue_.push_back(std::move(queued));
  if (receiver_ != nullptr && receiver_->match_(queue_.back().message)) receiver_->wake_up();
}

std::list<Mailbox::Queued>::iterator Mailbox::find(const Match& match) {
  return std::ranges::find_if(queue_, [&](const Queued& queued) { return match(queued.message); });
}

Message Mailbox::take_at(std::list<Queued>::iterator at) {
  Queued queued = std::move(*at);
  queue_.erase(at);
  if (queued.message.is_user()) {
    release(queued.message.body.size());
  } else {
    --(queued.asked ? exits_asked_ : signals_);
  }
  return std::move(queued.message);
}

void Mailbox::release(size_t bytes) {
  ASPEN_ASSERT(messages_ > 0 && bytes_ >= bytes);
  --messages_;
  bytes_ -= bytes;
}

std::optional<Message> Mailbox::take(const Match& match) {
  auto at = find(match);
  if (at == queue_.end()) return std::nullopt;
  return take_at(at);
}

void Mailbox::refuse() {
  refusing_ = true;
}

void Mailbox::end(const ExitReason& reason) {
  ended_ = reason;
  refuse();
  // What a message carries may, when it goes, do anything, even send to this mailbox.
  while (!queue_.empty()) take_at(queue_.begin());
}

// ---- Receive

bool Mailbox::Receive::await_ready() {
  ASPEN_ASSERT(mailbox_.receiver_ == nullptr);
  return checkpoint_failed() || mailbox_.find(match_) != mailbox_.queue_.end() || until_ <= cx().now();
}

void Mailbox::Receive::await_suspend(std::coroutine_handle<> handle) {
  suspend(handle);
  timer_.arm(until_);
  mailbox_.receiver_ = this;
}

Result<std::optional<Message>> Mailbox::Receive::await_resume() {
  timer_.disarm();
  if (cancelled()) {
    if (ASPEN_MUTANT("actor-receive-reorders") && !mailbox_.queue_.empty()) {
      mailbox_.queue_.splice(mailbox_.queue_.end(), mailbox_.queue_, mailbox_.queue_.begin());
    }
    return std::unexpected(cx().checkpoint().error());
  }
  return mailbox_.take(match_);
}

Mailbox::Receive Mailbox::receive(rt::Cx& cx, Match match, TimeNs until) {
  return Receive(cx, *this, std::move(match), until);
}

Mailbox::ReceiveAlways Mailbox::receive(rt::Cx& cx, Match match) {
  return ReceiveAlways(cx, *this, std::move(match));
}

}  // namespace aspen::actor
