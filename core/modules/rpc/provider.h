// The serving side of RPC, without I/O: queues calls for each service and passes on the handlers' answers.
// A session is one caller's stream. A call is queued until take() returns it, and running from then on.
//
// Invariants: only its handler refuses a running call. A call is forgotten only after its last frame was
// sent, its caller cancelled it or its session closed; that is why Goodbye may refuse all others. Thread
// safety: none.
#pragma once

#include "core/base/mutant.h"
#include "core/module/activity.h"
#include "core/module/batch_pace.h"
#include "core/module/series.h"
#include "core/modules/rpc/part_queue.h"
#include "core/modules/rpc/reply_cache.h"
#include "core/rt/cached_allocator.h"
#include "core/rt/fair_queue.h"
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
    virtual void send_reply(uint64_t session, const frame::Reply& reply, TimeNs /*deadline*/) {
      send(session, reply);
    }
    // Errors: OVERLOADED if the caller's ticket has no memory for such a frame.
    virtual Result<> check_space(uint64_t /*session*/, size_t /*bytes*/) { return {}; }
    virtual bool short_of_buffers(uint64_t /*session*/) { return false; }  // as net::Connection
    // Bytes that wait for space in the session's send buffer.
    virtual size_t backlog(uint64_t session) = 0;
    virtual size_t window_bytes(uint64_t /*session*/) { return 0; }          // as net::Connection
    virtual std::string caller_address(uint64_t /*session*/) { return {}; }  // for kAddressHeader
    // take() has something to return, or a call of a closed service has ended.
    virtual void requests_ready(uint64_t service) = 0;
    // The streaming call has credit again, has received parts or has ended.
    virtual void unblocked(uint64_t call) = 0;

   protected:
    ~Io() = default;
  };

  explicit Provider(Io& io) : io_(io) {}

  // Errors: ALREADY_EXISTS, LIMIT_EXCEEDED.
  Result<uint64_t> add_service(const std::string& name, Methods methods, ServeOptions options = {});
  // Refuses the queued calls. Running calls have the service's grace period to end, or else `grace`.
  void close_service(uint64_t service, DurationNs grace = kCloseGraceTime);
  // The running calls of a closed service end `grace` from now, or at their own deadlines.
  void set_grace(uint64_t service, DurationNs grace);
  // The same, but only to lengthen the default: it leaves a grace period that the program chose, and then
  // returns false.
  bool extend_grace(uint64_t service, DurationNs grace);
  // True until the service is closed and its calls have ended.
  bool has_service(uint64_t service) const { return services_.contains(service); }
  bool has_calls_except_from(const NodeId& caller) const;
  bool has_calls_in(uint64_t session) const {
    return sessions_.contains(session) && !sessions_.at(session).calls.empty();
  }
  // Cancellations, then up to kRequestBatchMax calls. Of those, up to `untried_max` are unary calls of
  // methods that have not replied yet, and may have large replies.
  std::vector<Request> take(uint64_t service, size_t untried_max = kRequestBatchMax);

  // As in Rpc. An invalid answer fails the call.
  void send_headers(uint64_t service, uint64_t call, module::Headers headers);
  void set_trailers(uint64_t service, uint64_t call, module::Headers trailers);
  void decline(uint64_t service, uint64_t call, std::string message);
  void reply(uint64_t service, uint64_t call, const BodyView& body);
  Result<> send(uint64_t service, uint64_t call, const BodyView& body);
  void finish(uint64_t service, uint64_t call);
  void fail(uint64_t service, uint64_t call, const Error& error);
  // Errors: CANCELLED once the call has ended.
  Result<bool> has_credit(uint64_t service, uint64_t call);
  // Parts of the request: an empty list at its end, nothing if the handler must wait. Errors: as
  // has_credit().
  Result<std::optional<std::vector<Body>>> take_parts(uint64_t service, uint64_t call);
  bool is_running(uint64_t service, uint64_t call) { return find_running(service, call) != nullptr; }
  // As in Rpc.
  Result<const crypto::Membership*> caller_of(uint64_t service, uint64_t call);

  // Errors: OVERLOADED, SHUTDOWN.
  Result<uint64_t> open_session(const NodeId& caller, const crypto::Membership& membership,
                                uint32_t version = 1);
  // After an error the driver closes the session.
  Result<> receive(uint64_t session, const Frame& frame);
  // The session's backlog has shrunk.
  void resume(uint64_t session);
  void close_session(uint64_t session);
  void tick(TimeNs now);
  // Fails the running calls and says goodbye to every caller. Requires: all services are closed.
  void shut_down();

  void report(module::Counters& counters) const;
  void list_handlers(module::Activities& into) const;

 private:
  struct Call;
  using CallsByWireId = rt::CachedMap<uint64_t, Call*>;
  using Deadlines = rt::CachedSet<std::pair<TimeNs, uint64_t>>;

  struct Call : rt::ListNode<Call> {
    uint64_t id = 0;
    uint64_t service = 0;
    uint64_t session = 0;
    uint64_t wire_id = 0;
    Shape shape = Shape::unary;
    bool running = false;
    bool reported_queued = false;
    bool has_headers = false;
    bool has_parts = false;  // of the reply
    TimeNs taken_at = 0;
    TimeNs caller_deadline = kNever;
    TimeNs deadline = kNever;          // that, or the end of the grace period
    Deadlines::iterator in_deadlines;  // unless `deadline` is kNever
    CallsByWireId::iterator in_session;
    TimeNs late_at = kNever;        // see rt::Triage
    size_t* reply_bytes = nullptr;  // of its method's last reply; 0: none yet
    size_t expected_bytes = 0;      // while it runs, if that was large
    size_t request_bytes = 0;
    size_t unread = 0;  // cost of the parts without credit
    Request request;    // while it is queued
    PartQueue parts;
    bool request_complete = false;
    std::optional<Hash> fingerprint;        // of a unary call with an idempotency key
    std::unique_ptr<ReplyMetadata> unsent;  // goes before its last frame
  };
  struct Service {
    std::string name;
    std::map<std::string, size_t, std::less<>> methods;  // with Call::reply_bytes
    ServeOptions options;
    bool closed = false;
    bool grace_chosen = false;
    rt::List<Call, Call> queued;
    rt::List<Call, Call> late;  // the newest first
    rt::Triage triage;
    module::BatchPace pace;
    module::AbandonedHandlers abandoned;
    std::map<Hash, rt::List<Call, Call>> repeats;  // by running call; queued again when that ends
    size_t waiting = 0;                            // calls that are not running
    std::set<uint64_t> busy;       // with a concurrency limit: taken and not answered, even if cancelled
    std::vector<Request> cancels;  // at most one for each call that was running after the last take()
    ShareCounts calls = {};        // the unary ones
    ShareCounts streams = {};
    ShareCounts bytes = {};
    ShareCounts part_bytes = {};
    uint64_t* served = nullptr;
    uint64_t* failed = nullptr;

    size_t open_calls() const { return calls.total() + streams.total(); }
    ShareCounts& places(Shape shape) {
      return shape == Shape::unary || ASPEN_MUTANT("rpc-streams-take-places") ? calls : streams;
    }
    bool saturated() const { return options.concurrency_max > 0 && busy.size() >= options.concurrency_max; }
  };
  struct Session {
    NodeId caller;
    crypto::Membership membership;
    uint32_t version = 1;  // of the subprotocol
    uint64_t last_wire_id = 0;
    CallsByWireId calls;
    std::set<uint64_t> deferred = {};  // calls that wait until there is space for their replies
    size_t expected_bytes = 0;
    size_t unread = 0;  // of its calls
  };

  // The service, and Call::reply_bytes.
  Result<std::pair<uint64_t, size_t*>> service_for(const frame::Call& frame, Share share);
  void admit(uint64_t session_id, Session& session, const frame::Call& frame);
  // Null if none is queued.
  Call* next_queued(Service& service);
  // False if the call was deferred instead.
  bool reserve_reply(Call& call);
  // True if the call repeats another one: it got that one's reply, or waits for it.
  bool absorb_repeat(Service& service, Call& call);
  Result<> receive_part(Call& call, const BodyView& part);
  Share share_of(const Call& call) const { return sessions_.at(call.session).membership.share; }
  Call* find_running(uint64_t service, uint64_t call);
  // find_running() for a handler's last answer, which frees its place under the concurrency limit.
  Call* conclude(uint64_t service, uint64_t call);
  Result<> check_answer(const Call& call, const char* what, const BodyView& body);
  Result<> check_part(const Call& call, const BodyView& body);
  // Null if the call has ended. Invalid metadata ends it.
  Call* find_for_metadata(uint64_t service, uint64_t call, const char* what, const module::Headers& metadata);
  void send_metadata(const Call& call, const ReplyMetadata* metadata);
  void limit_running_calls(uint64_t service, DurationNs grace);
  void set_deadline(Call& call, TimeNs deadline);
  // Reports, one period from now, which of the calls so far are still queued.
  void watch_queues();
  void report_queued();
  // Sets `applied` from the state of the call.
  void send_error(const Call& call, Error error);
  void send_failed(const Call& call, const Error& error);
  // Forgets the call, and notifies its handler if it has one.
  void cancel(Call& call);
  void forget(Call& call);
  module::Activity handler_of(const Call& call) const;

  Io& io_;
  std::map<uint64_t, Service> services_;
  std::map<std::string, uint64_t, std::less<>> names_;  // of the open ones
  std::map<uint64_t, Session> sessions_;
  rt::CachedMap<uint64_t, Call> calls_;
  Deadlines deadlines_;
  ReplyCache replies_;
  module::HandlerNumbers numbers_;
  module::CounterByName served_;
  module::CounterByName failed_;
  size_t expected_bytes_ = 0;  // of all sessions
  bool shut_down_ = false;
  uint64_t last_id_ = 0;
  TimeNs report_at_ = kNever;  // for the calls after `reported_until_`, up to `watched_until_`
  uint64_t reported_until_ = 0;
  uint64_t watched_until_ = 0;
  uint64_t taken_ = 0;
  uint64_t refused_ = 0;
  uint64_t shed_ = 0;
  uint64_t repeats_ = 0;
};

// Errors: INVALID_ARGUMENT.
Result<std::vector<AllowedPrefix>> allowed_prefixes(const crypto::Membership& ticket,
                                                    const std::string& permission);

}  // namespace aspen::rpc
