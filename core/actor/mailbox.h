// The bounded queue of one actor, from which it takes messages selectively.
//
// Casts count against messages_max and bytes_max. At the bound post() is refused OVERLOADED. The exits of
// links are never refused: whoever makes a link makes sure that there are at most limits::kActorSignalsMax
// of them. exit() is the one signal anybody can send at any time; it has kActorExitsQueuedMax places.
//
// States: open -> refusing (the actor was told to end: no more casts, but signals, which its
// cleanup may need) -> ended (empty; everything is dropped).
//
// Selection: a message stays in its place until it is taken, and it is taken in the turn its receiver runs.
// So neither a Match that passes it over nor a cancel or a timeout can change the order of what remains.
//
// Invariants: used places and bytes never exceed the limits; at most one receiver waits, and nothing queued
// matches it. Thread safety: none; one executor's thread.
#pragma once

#include <list>

#include "core/actor/limits.h"
#include "core/actor/message.h"
#include "core/rt/region.h"

namespace aspen::actor {

struct MailboxOptions {
  size_t messages_max = limits::kMailboxMessagesMax;
  size_t bytes_max = limits::kMailboxBytesMax;
};

class Mailbox {
 public:
  // `owner` names the actor in errors.
  Mailbox(std::string owner, MailboxOptions options);

  // Errors: NOT_FOUND when the actor ends, LIMIT_EXCEEDED for a body that is too large, OVERLOADED when full.
  Result<> post(Message message);
  Result<> post_exit(Message message);
  void post_signal(Message message);

  // The oldest message that matches.
  std::optional<Message> take(const Match& match);
  class Receive;
  // co_await -> Result<std::optional<Message>>: the oldest message that matches, empty when none came until
  // `until`. Errors: the cancel reason. Requires: nobody else receives.
  Receive receive(rt::Cx& cx, Match match, TimeNs until);
  class ReceiveAlways;
  // The same without an end: co_await -> Result<Message>.
  ReceiveAlways receive(rt::Cx& cx, Match match);

  // No more casts.
  void refuse();
  // Everything is dropped.
  void end(const ExitReason& reason);

  size_t size() const { return queue_.size(); }
  // Exits of links that were not taken yet.
  size_t signals() const { return signals_; }

 private:
  struct Queued {
    Message message;
    bool asked = false;  // by exit(): it has a place of its own
  };
  // Whether it takes a body of that size at all.
  Result<> check(size_t bytes) const;
  bool fits(size_t bytes) const;
  void append(Queued queued);
  std::list<Queued>::iterator find(const Match& match);
  Message take_at(std::list<Queued>::iterator at);
  void release(size_t bytes);

  std::string owner_;
  MailboxOptions options_;
  std::list<Queued> queue_;
  size_t messages_ = 0;  // queued casts
  size_t bytes_ = 0;     // of them
  size_t signals_ = 0;
  size_t exits_asked_ = 0;
  bool refusing_ = false;
  std::optional<ExitReason> ended_;
  Receive* receiver_ = nullptr;
};

class Mailbox::Receive : public rt::Waiter {
 public:
  Receive(rt::Cx& cx, Mailbox& mailbox, Match match, TimeNs until)
      : Waiter(cx), mailbox_(mailbox), match_(std::move(match)), until_(until), timer_(cx.executor(), [this] {
          wake_up();
        }) {}
  bool await_ready();
  void await_suspend(std::coroutine_handle<> handle);
  Result<std::optional<Message>> await_resume();

 private:
  friend class Mailbox;
  void abandon() override { mailbox_.receiver_ = nullptr; }
  void wake_up() {
    abandon();
    wake();
  }
  Mailbox& mailbox_;
  Match match_;
  TimeNs until_;
  rt::Timer timer_;
};

class Mailbox::ReceiveAlways final : public Mailbox::Receive {
 public:
  ReceiveAlways(rt::Cx& cx, Mailbox& mailbox, Match match) : Receive(cx, mailbox, std::move(match), kNever) {}
  Result<Message> await_resume() {
    ASPEN_TRY(auto message, Receive::await_resume());
    ASPEN_ASSERT(message);
    return std::move(*message);
  }
};

}  // namespace aspen::actor
