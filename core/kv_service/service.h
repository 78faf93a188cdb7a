// The member's side of a request: checks what the caller may do, asks the replica, answers once.
//
// Writes go through the log; linearizable reads wait until the leader has confirmed that it still leads, or
// has a lease, and the state has caught up (raft::ReadKind); stale reads answer from what is applied. One
// that may only be so old needs that the state was confirmed since: it is when any read was served here that
// was not stale, and otherwise this one is confirmed as a linearizable one is, at any member. A member that
// is not the leader says so and names the leader, but for reads that the node's options let it serve.
//
// Who may do what is in authorization.h, and for leases in
// lease_service.h. A session is its caller's who opened it: a command in somebody else's is refused
// before it is proposed, which is enough, because only members propose.
//
// Limits: limits::kRequestsPerPeerMax requests of one kind and caller at a time, more are answered
// OVERLOADED. See also request_streams.h. Thread safety: none; the engine thread.
#pragma once

#include <deque>
#include <functional>
#include <unordered_map>

#include "core/group/groups.h"
#include "core/group/protocol.h"
#include "core/kv_service/authorization.h"
#include "core/kv_service/cold_reads.h"
#include "core/kv_service/lease_service.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/request_streams.h"
#include "core/kv_service/step_service.h"
#include "core/net/endpoint.h"

namespace aspen::node {

// Sees the authorized requests of a Service, for the audit log.
class Auditor {
 public:
  using Respond = std::move_only_function<void(Response)>;
  virtual ~Auditor() = default;

  // May refuse a write or a command of the system keyspace, or add to it; true if it did that.
  virtual Result<bool> amend(const Caller& caller, kv::Command& command) = 0;
  // These may wrap `respond`, to record a success.
  virtual void observe(const Caller& caller, const kv::Command& command, Respond& respond) = 0;
  virtual void observe(const Caller& caller, const Request& request, Respond& respond) = 0;
  // For a command that only admin_may_remove (oversight.h) allows.
  virtual void observe_removal(const Caller& caller, const kv::Command& command, Respond& respond) = 0;
};

class Service {
 public:
  using Respond = std::move_only_function<void(Response)>;

  // `status` makes the member's status document. The replica and the groups outlive the service.
  Service(rt::Executor& executor, Replica& replica, Groups& groups, std::function<std::string()> status,
          std::unique_ptr<Auditor> auditor)
      : executor_(executor),
        replica_(replica),
        groups_(groups),
        leases_{{replica, kv::Keyspace::user}, {replica, kv::Keyspace::system}},
        status_(std::move(status)),
        auditor_(std::move(auditor)),
        alive_(std::make_shared<bool>(true)) {}

  ~Service();

  void handle(const Caller& caller, Request request, Respond respond, const RequestSource& source = {});
  bool is_voter() const { return replica_.group().is_voter(); }
  bool has_stopped() const { return replica_.driver().failure().has_value(); }
  StepService& steps() { return steps_; }
  // A kStore stream a peer opened.
  void accept(net::Stream& stream, std::string_view store = {}) { streams_.accept(stream, store); }
  // This member has just joined. As the leader it removes nobody until clients can have heard of it, because
  // they would know no member if it were the only one left.
  void note_joined() { known_to_clients_at_ = executor_.now() + kIntroductionTime; }
  // Admitted since the node started.
  uint64_t requests() const { return requests_; }

 private:
  static constexpr DurationNs kIntroductionTime = 3 * kSecond;  // more than Router::follow_members' period

  void write(const Caller& caller, kv::Keyspace keyspace, Bytes command, Respond respond);
  // Writes into a command for a session or a lease whose it is, whatever the caller put there.
  Result<> attribute(const Caller& caller, kv::Command& command);
  // Unless it names a session or a lease that is not the caller's to use. Requires: all such are applied that
  // it can have been told of.
  void propose_if_own(const Caller& caller, const kv::Command& decoded, Bytes command, Respond respond);
  Result<> check_session(const NodeId& caller, kv::SessionId session) const;
  void propose(const kv::Command& decoded, Bytes command, Respond respond);
  void read(const Caller& caller, Request request, Respond respond, const RequestSource& source);
  bool leaves_reads() const;
  bool fresh_enough(const Freshness& wanted) const;
  bool has_revision(const Request& request) const;
  // Answers once the state may be read.
  void answer_in_turn(const Caller& caller, Request&& request, Respond respond, const RequestSource& source);
  void answer(const Caller& caller, const Request& request, Respond respond);
  // Nothing if it needs the disk.
  std::optional<Response> get_cached(const Request& request);
  void get_cold(const Request& request, Respond respond);
  // A read that may have to pass over much, a step of it in each turn.
  struct Unfinished {
    // Nothing: there is more to pass over.
    std::move_only_function<std::optional<Result<Bytes>>(const store::Reader* rows, size_t marks_max)> step;
    // Used once, at the first cache miss. Until then steps read only the cache.
    std::move_only_function<kv::StateMachine::WarmUp()> warm_up;
    Respond respond;
    int steps = 0;
  };
  void answer_in_steps(Unfinished read);
  void go_on();
  Result<> check_readable() const;
  // Adds the leader hint to an error.
  StepService::Answer with_hint(Respond respond);
  Response hold_history(BytesView body);
  Result<Bytes> digests(BytesView body);
  void about_leases(const Caller& caller, const Request& request, Respond respond);
  void join(const Caller& caller, BytesView body, Respond respond);
  void change_members(const Request& request, Respond respond);
  void group_command(BytesView body, Respond respond);
  Result<Group*> find_group(raft::GroupId id);
  Roster roster() const;
  Response members(uint32_t caller_version) const;
  Bytes quotas(const Caller& caller, bool by_kind) const;
  Result<> check_quota_share(const Caller& caller, const kv::Command& command) const;
  Result<kv::IndexScanReply> scan(const Caller& caller, const kv::IndexScanRequest& request, size_t marks_max,
                                  const store::Reader* rows) const;
  Bytes indexes(const Caller& caller) const;
  Result<> check_store(RequestKind kind) const;
  Response elsewhere(const Error& stopped);
  Response of_read(Result<Bytes> reply);
  Response failure(Error error) const;
  static Response failure(const Group& group, Error error);

  rt::Executor& executor_;
  Replica& replica_;
  Groups& groups_;
  kv::PerKeyspace<LeaseService> leases_;
  StepService steps_{executor_, replica_};
  std::function<std::string()> status_;
  std::unique_ptr<Auditor> auditor_;
  struct InFlight {
    size_t all = 0;
    std::array<uint32_t, std::to_underlying(RequestKind::digests) + 1> by_kind = {};
  };
  std::unordered_map<NodeId, InFlight> in_flight_;
  RequestStreams streams_{executor_, std::bind_front(&Service::handle, this),
                          [this] { return !has_stopped() && replica_.group().leads(); }};
  std::shared_ptr<ReadQueue> own_reads_ =
      std::make_shared<ReadQueue>(std::make_shared<ReadTurns>(executor_), [] { return size_t{0}; });
  uint64_t requests_ = 0;
  size_t sent_on_ = 0;       // callers, since this member has stopped
  TimeNs fresh_as_of_ = -1;  // what was acknowledged before is in the state; -1: nothing is known
  TimeNs known_to_clients_at_ = 0;
  std::deque<Unfinished> unfinished_;
  rt::Deferred go_on_{[this] { go_on(); }};
  std::shared_ptr<bool> alive_;  // replies outlive a service that is closing
  ColdReads cold_reads_{executor_, replica_.read_lane(), replica_.machine()};  // last: it replies as it goes
};

}  // namespace aspen::node
