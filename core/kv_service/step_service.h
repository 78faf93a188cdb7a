// The leader's part in steps (kv/extension.h): it answers waiting clients and proposes ticks.
//
// A wait request names a system key and a revision, and is answered like a get once the key has changed
// since. The order of waiters is in the replicated state, so a wait can be repeated at the next leader.
//
// A provisional grant, such as a queue's items, may go to a client that has died. The client confirms it
// without a log entry, by repeating its wait; otherwise the leader recalls it after kConfirmTime. A leader
// recalls only grants of its own term, and answers no wait meanwhile, so a confirmed grant is never recalled.
//
// Limits: a wait counts against limits::kRequestsPerPeerMax, and is answered after kWaitTimeMax at the
// latest. Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/authorization.h"
#include "core/kv_service/empty_objects.h"
#include "core/kv_service/replica.h"

namespace aspen::node {

class StepService {
 public:
  using Answer = std::move_only_function<void(Result<Bytes>)>;
  static constexpr DurationNs kWaitTimeMax = 30 * kSecond;
  static constexpr DurationNs kConfirmTime = kSecond;
  static constexpr DurationNs kLingerTime = 2 * kMillisecond;

  StepService(rt::Executor& executor, Replica& replica);
  ~StepService();
  StepService(const StepService&) = delete;
  StepService& operator=(const StepService&) = delete;

  // As Extension's, for all steps of a transaction.
  Result<> check(const kv::Transaction& transaction) const;
  bool adds_data(const kv::Transaction& transaction) const;

  // As Driver::propose. A command that only joins a long line waits up to kLingerTime for the next command,
  // and shares its commit. Otherwise the release that follows it would have to wait for two syncs.
  void propose(const kv::Transaction& transaction, Bytes command, Answer answer, raft::Driver::Adds adds);
  void wait(const Caller& caller, BytesView body, Answer answer);
  // Follows changes of leadership; runs until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);

 private:
  struct Wait {
    TimeNs until;
    Answer answer;
  };

  struct Unconfirmed {
    raft::Term term;
    TimeNs until;  // kNever: it is being recalled
  };

  bool leads() const;
  Result<kv::GetReply> read(const Bytes& key) const;
  void answer(const Bytes& key);
  void on_signal(const Bytes& key);
  std::optional<kv::Op> recall_step(const Bytes& key) const;
  void recall_unconfirmed();
  void propose_lingering();
  void propose_own(kv::Op step, std::move_only_function<void(bool applied)> done);
  void tick_when_due();
  void delete_empty_objects();

  rt::Executor& executor_;
  Replica& replica_;
  std::multimap<Bytes, Wait> waits_;
  std::map<Bytes, Unconfirmed> unconfirmed_;
  rt::Timer due_{executor_, [this] { tick_when_due(); }};
  std::vector<std::pair<Bytes, Answer>> lingering_;
  rt::Timer linger_{executor_, [this] { propose_lingering(); }};
  bool ticking_ = false;
  EmptyObjects empty_objects_{replica_};
  TimeNs next_look_ = 0;  // at those
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace aspen::node
