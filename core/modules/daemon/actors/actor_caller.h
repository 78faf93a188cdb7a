// The caller's side of actors: finds an actor's host, and repeats a call until one answers it.
//
// Placement is a function of the mesh's catalog (rendezvous hashing), so it needs no rows and no coordinator.
// A host refuses an actor that its own catalog places elsewhere.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/actor_storage.h"
#include "core/modules/daemon/services.h"
#include "core/rt/retry_gate.h"

namespace aspen::daemon {

// Prefers hosts that are not suspected, then not cordoned, then of the highest version.
std::optional<NodeId> place_actor(const mesh::Mesh& mesh, const ActorName& actor);

class ActorCaller {
 public:
  explicit ActorCaller(Services& services)
      : services_(services), session_(services.node.executor.env().random_u64()) {}

  // Reads the row that a call claims. Returns the reply if the call has counted. Hosts do not read these
  // rows.
  using Lookup = std::function<rt::Task<Result<std::optional<Bytes>>>(rt::Cx&)>;

  // Numbers the call and sends it. One with an idempotency key needs no `lookup`.
  rt::Task<Result<Bytes>> call(rt::Cx& cx, ActorName actor, ActorCall call, const Lookup* lookup = nullptr);
  // Sends a call that has its numbers. After any doubt it runs `lookup` first.
  rt::Task<Result<Bytes>> transmit(rt::Cx& cx, ActorName actor, ActorCall call, const Lookup* lookup);
  // As module::RecordedCalls::call_once.
  rt::Task<Result<module::CallRecord>> call_once(rt::Cx& cx, module::RecordedCall call);
  // While a method of `waiter` calls `callee`. Fails once that one waits for `waiter`, on whoever's behalf.
  rt::Task<Result<>> watch_for_cycle(rt::Cx& cx, std::string waiter, ActorName callee);
  // Empty if the host does not answer in time.
  rt::Task<ActorWaits> query(rt::Cx& cx, ActorName actor, bool deleted);
  // Redirects the calls that wait for that node, where there is another host.
  void on_suspected(const NodeId& node);

 private:
  struct Flight {
    NodeId host;
    ActorName actor;
    rt::Oneshot<Answer>* answered;
  };

  rt::Task<Result<Bytes>> call_with_key(rt::Cx& cx, ActorName actor, ActorCall call);
  rt::Task<Answer> attempt(rt::Cx& cx, NodeId host, const ActorName& actor, const ActorCall& call);
  // Errors: NOT_FOUND unless the actor exists, and so is worth waiting for.
  rt::Task<Result<Answer>> explain_unhosted(rt::Cx& cx, const ActorName& actor, bool in_doubt);
  rt::Task<std::vector<std::string>> find_cycle(rt::Cx& cx, std::string waiter, ActorName callee);

  rt::Task<Result<>> pause(rt::Cx& cx, std::string cause, DurationNs delay, size_t bytes);

  Services& services_;
  uint64_t session_;
  uint64_t last_sequence_ = 0;
  std::set<std::pair<std::string, uint64_t>> open_;              // by actor and sequence number
  std::map<uint64_t, Flight> flights_;                           // by request
  std::map<std::string, std::shared_ptr<rt::RetryGate>> gates_;  // by kind and cause of the refusal
  std::pair<NodeId, TimeNs> last_reply_;
};

// `path` begins and ends with the same actor.
Error actor_cycle_error(const std::vector<std::string>& path, Applied applied);

}  // namespace aspen::daemon
