// A node's writes to one store: when each may start, and its session and sequence number.
//
// A session keeps every reply from its oldest unfinished write on, up to a number and a size. So the writes
// in flight are limited by the size of recent replies, besides their own size. And while large writes are
// under way, small ones use a second session, where they wait for none of those.
//
// A write that has left cannot be taken back. So no more are in flight than the store completes in a fifth of
// a second beyond its usual latency, and one that has waited does not leave if it would end too late.
//
// Thread safety: none; the engine thread.
#pragma once

#include <array>
#include <set>

#include "core/kv/command.h"
#include "core/kv/limits.h"
#include "core/rt/event.h"
#include "core/rt/window.h"

namespace aspen::node {

class WriteSessions {
 public:
  class Write;
  using Open = std::function<rt::Task<Result<kv::SessionId>>(rt::Cx&)>;

  WriteSessions(rt::Executor& executor, Open open);

 private:
  struct Session {
    kv::SessionId id = 0;  // 0: not open
    uint64_t next_sequence = 1;
    std::set<uint64_t> outstanding;
    std::multimap<uint64_t, rt::Oneshot<bool>*> waiting;  // until all numbers below the key have ended
    bool opening = false;
    rt::Event opened;

    uint64_t oldest() const { return outstanding.empty() ? next_sequence : *outstanding.begin(); }
    void wake();
    void forget();
  };
  struct SizeClass {
    rt::Window window;
    size_t depth_min;
    size_t depth = limits::kSessionResultsMax;  // writes in flight, as their latency allows
    size_t in_flight = 0;
    DurationNs fastest = kNever;
    DurationNs latency = 0;      // of writes that succeeded; a moving average
    size_t reply_bytes = 0;      // a moving average
    Session* session = nullptr;  // while it has writes
    size_t writes = 0;

    void resize();
  };

  rt::Task<Result<>> open(rt::Cx& cx, Session& session);

  rt::Executor& executor_;
  Open open_;
  std::array<Session, 2> sessions_;
  SizeClass small_;
  SizeClass large_;
};

// One sequence number. While it lives the cluster keeps the reply for it.
class WriteSessions::Write {
 public:
  Write(WriteSessions& sessions, const kv::Command& command);
  ~Write();
  Write(const Write&) = delete;
  Write& operator=(const Write&) = delete;

  // Waits for the write's turn and numbers it. Errors: the cancel reason, those of opening a
  // session, and OVERLOADED if the wait has left too little time.
  rt::Task<Result<>> begin(rt::Cx& cx);
  // The rest require that begin() has succeeded.
  void stamp(kv::Command& command) const;
  bool is_large() const { return &class_ == &sessions_.large_; }
  void note_reply(size_t bytes);
  // Waits until the session's earlier writes have ended, apart from the last `but` of them.
  rt::Task<Result<>> await_earlier(rt::Cx& cx, uint64_t but = 0);
  // Lets other writes have its place in the window.
  void step_aside() { permit_.reset(); }
  // The cluster no longer knows the session.
  void expire();

 private:
  struct Weight {
    size_t bytes = 0;
    bool returns_values = false;
  };
  static Weight weigh(const kv::Transaction& transaction, Weight so_far);
  Result<> check_time_left(const rt::Cx& cx, DurationNs waited) const;
  void note_latency();
  bool is_current() const { return id_ != 0 && class_.session->id == id_; }

  WriteSessions& sessions_;
  const Weight weight_;
  SizeClass& class_;
  rt::Window::Permit permit_;
  kv::SessionId id_ = 0;
  uint64_t sequence_ = 0;
  TimeNs began_ = 0;
  size_t depth_ = 0;  // the writes in flight when it began, with itself
};

}  // namespace aspen::node
