// Actors: daemons that store their state instead of their inputs, so their methods need not be deterministic.
//
// The actor KIND/ID has the permissions and quotas of a daemon of that name. A program hosts a kind by taking
// work from next_work() and answering each item with the reply and the new state.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/call_record.h"
#include "core/modules/daemon/actors/types.h"
#include "core/modules/daemon/daemons.h"

namespace aspen::module {
class Host;
}

namespace aspen::daemon {

class ActorCaller;

class Actors : public module::Module, public module::Belongings, public module::RecordedCalls {
 public:
  static std::unique_ptr<Actors> make(Daemons& daemons, module::Host& node);

  // For calls from another partition.
  virtual ActorCaller& actor_caller() = 0;

  // Errors: ALREADY_EXISTS, PERMISSION_DENIED, UNSUPPORTED (the cluster version).
  virtual rt::Task<Result<uint64_t>> register_kind(rt::Cx& cx, std::string kind,
                                                   ActorKindOptions options) = 0;
  // Waits for work; empty once the registration is closed.
  virtual rt::Task<Result<std::vector<ActorWork>>> next_work(rt::Cx& cx, uint64_t registration) = 0;
  virtual void answer(uint64_t registration, uint64_t work, Bytes reply, Bytes state) = 0;
  virtual void fail(uint64_t registration, uint64_t work, std::string message) = 0;
  // Takes place if the call is answered and stored; an invalid effect fails the call.
  virtual void emit(uint64_t registration, uint64_t work, ActorEffect effect, std::string target,
                    std::string id, std::string method, Bytes data, DurationNs delay, DurationNs period) = 0;
  // Work continues until the running calls are stored.
  virtual void retire(uint64_t registration) = 0;

  // Errors: NOT_FOUND (a new actor's kind has no host), REMOTE_ERROR, INVALID_ARGUMENT (a cycle).
  virtual rt::Task<Result<Bytes>> call(rt::Cx& cx, std::string kind, std::string id, std::string method,
                                       Bytes arguments, ActorCallOptions options) = 0;
  // These four need no host. Errors: NOT_FOUND.
  virtual rt::Task<Result<ActorInfo>> info(rt::Cx& cx, std::string kind, std::string id) = 0;
  virtual rt::Task<Result<>> remove(rt::Cx& cx, std::string kind, std::string id, uint64_t caller) = 0;
  virtual rt::Task<Result<>> set_state(rt::Cx& cx, std::string kind, std::string id, Bytes state,
                                       ActorStateOptions options) = 0;
  // One page of actors whose names sort after `after`, without their states; empty at the end.
  virtual rt::Task<Result<std::vector<ActorInfo>>> list(rt::Cx& cx, std::string after, std::string kind) = 0;

  // See dead_letters.h.
  virtual rt::Task<Result<std::vector<ActorDeadLetter>>> dead_letters(rt::Cx& cx, std::string after,
                                                                      std::string kind) = 0;
  virtual rt::Task<Result<>> retry(rt::Cx& cx, std::string letter) = 0;
  virtual rt::Task<Result<>> discard(rt::Cx& cx, std::string letter) = 0;
};

}  // namespace aspen::daemon
