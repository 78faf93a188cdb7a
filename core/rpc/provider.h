// The serving side of RPC, without I/O: queues calls for each service and passes on the handlers' answers.
// A session is one caller's stream. A call is queued until take() returns it, and running from then on.
//
// Invariants: a running call is never refused. A call is forgotten only after its last frame was sent, its
// caller cancelled it or its session closed; that is why Goodbye may refuse all others.
// Thread safety: none.
#pragma once

#include "core/rpc/protocol.h"
#include "core/rt/list.h"

namespace aspen::rpc {

class Provider {
 public:
  // None of these calls back into the Provider.
  class Io {
   public:
    virtual TimeNs now() const = 0;
    // Asks for tick() at that time or earlier.
    virtual void wake_at(TimeNs at) = 0;
    virtual void send(uint64_t session, const Frame& frame) = 0;
    // Bytes that wait for space in the session's send buffer.
    virtual size_t backlog(uint64_t session) = 0;
    virtual void requests_ready(uint64_t service) = 0;
    // The streaming call has credit again or has ended.
    virtual void unblocked(uint64_t call) = 0;

   protected:
    ~Io() = default;
  };

  explicit Provider(Io& io) : io_(io) {}

  // Errors: ALREADY_EXISTS, LIMIT_EXCEEDED.
  Result<uint64_t> add_service(const std::string& name, Methods methods);
  // Refuses the queued calls. Running calls have kCloseGraceTime to end.
  void close_service(uint64_t service);
  // Cancellations, then up to kRequestBatchMax calls.
  std::vector<Request> take(uint64_t service);

  // As in Rpc. An invalid answer fails the call.
  void reply(uint64_t service, uint64_t call, BodyView body);
  Result<> send(uint64_t service, uint64_t call, BodyView body);
  void finish(uint64_t service, uint64_t call);
  void fail(uint64_t service, uint64_t call, std::string message);
  // Errors: CANCELLED once the call has ended.
  Result<bool> has_credit(uint64_t service, uint64_t call);

  // Errors: OVERLOADED, SHUTDOWN.
  Result<uint64_t> open_session(const NodeId& caller, const crypto::Membership& membership);
  // After an error the driver closes the session.
  Result<> receive(uint64_t session, const Frame& frame);
  void close_session(uint64_t session);
  void tick();
  // Fails the running calls and says goodbye to every caller. Requires: all services are closed.
  void shut_down();

  void report(module::Counters& counters) const;

 private:
  struct Call : rt::ListNode<Call> {
    uint64_t id = 0;
    uint64_t service = 0;
    uint64_t session = 0;
    uint64_t wire_id = 0;
    bool streaming = false;
    TimeNs deadline = kNever;
    size_t request_bytes = 0;
    size_t unread = 0;  // cost of the parts without credit
    Request request;    // while it is queued

    bool running() const { return !linked(); }
  };
  struct Service {
    std::string name;
    Methods methods;
    rt::List<Call, Call> queued;
    std::vector<Request> cancels;  // at most one for each call that was running after the last take()
    ShareCounts calls = {};
    ShareCounts bytes = {};
  };
  struct Session {
    NodeId caller;
    crypto::Membership membership;
    uint64_t last_wire_id = 0;
    std::map<uint64_t, Call*> calls;  // by wire id
  };

  Result<uint64_t> service_for(const frame::Call& frame, Share share) const;
  void admit(uint64_t session_id, Session& session, const frame::Call& frame);
  Call* find_running(uint64_t service, uint64_t call);
  Result<> check_answer(const Call& call, const char* what, BodyView body);
  Result<> check_part(const Call& call, BodyView body);
  void set_deadline(Call& call, TimeNs deadline);
  void send_error(const Call& call, Error error);
  // Forgets the call, and notifies its handler if it has one.
  void cancel(Call& call);
  void forget(Call& call);

  Io& io_;
  std::map<uint64_t, Service> services_;  // the open ones
  std::map<std::string, uint64_t, std::less<>> names_;
  std::map<uint64_t, Session> sessions_;
  std::map<uint64_t, Call> calls_;
  std::set<std::pair<TimeNs, uint64_t>> deadlines_;
  bool shut_down_ = false;
  uint64_t last_id_ = 0;
  uint64_t taken_ = 0;
  uint64_t refused_ = 0;
};

}  // namespace aspen::rpc
