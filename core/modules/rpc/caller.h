// The calling side of RPC, without I/O: chooses providers, fails over and collects answers.
//
// A call that was sent to a dead provider cannot be repeated, because it may have run. So calls are sent only
// on a connection that is answering. Otherwise they are held, and move elsewhere if it falls silent.
//
// Invariants: a call that has not ended is parked, held by one link, or sent on one link. A sent call is sent
// again only after its provider has refused it.
// Thread safety: none.
#pragma once

#include <list>

#include "core/modules/rpc/directory.h"
#include "core/modules/rpc/outliers.h"
#include "core/modules/rpc/part_queue.h"
#include "core/net/connection.h"
#include "core/net/limits.h"
#include "core/rt/cached_allocator.h"
#include "core/rt/list.h"
#include "core/rt/retry_gate.h"

namespace aspen::rpc {

struct ProviderLink;

// Its owner keeps it and the text of `target` from Caller::start() until it has an outcome. It keeps
// `request`, `options` and `tried` while may_move().
struct OutgoingCall : rt::ListNode<OutgoingCall> {
  Target target;
  Shape shape = Shape::unary;
  BodyView request;
  const CallOptions* options = nullptr;
  std::set<NodeId>* tried = nullptr;  // shared by the attempts of a call; these providers are chosen last
  TimeNs deadline = kNever;           // for the handler; the owner enforces it with abandon()

  bool pinned = false;      // to options->provider: it ends with NOT_FOUND when that one no longer serves
  bool repeatable = false;  // its owner tries again even if it may have run

  // Before a call fails fast, its owner asks the members for new providers, and then calls looked_up().
  enum class Lookup : uint8_t { none, wanted, done } lookup = Lookup::none;
  bool accepted = false;
  bool begun = false;  // headers or a part of the reply have arrived
  PartQueue parts;
  std::optional<Result<Body>> outcome;      // a stream ends with an empty body
  std::shared_ptr<ReplyMetadata> metadata;  // null until some arrives

  // A handler may decline a streamed reply that it has accepted.
  bool may_move() const { return !outcome && (!accepted || (shape == Shape::stream && !begun)); }
  // Stays true if the call ends first.
  bool has_unsent_parts() const { return unsent_cost_ > 0; }

 private:
  friend class Caller;
  uint64_t id_ = 0;               // while it is sent
  ProviderLink* link_ = nullptr;  // while it is held or sent
  std::list<Body> unsent_;
  size_t unsent_cost_ = 0;
  size_t uncredited_ = 0;  // cost of the request parts that were sent and not yet read
  bool finished_ = false;  // the request has no parts after unsent_
  bool shed_ = false;
  bool has_choice_ = false;  // of providers
  bool answered_ = false;
  bool withdrawn_ = false;  // the last refusal came from a service that has closed
  bool queued_ = false;     // at its provider, as frame::Queued said
  uint16_t busy_ = 0;       // of that frame
  std::vector<NodeId> refused_by_;
  std::shared_ptr<ReplyMetadata> declined_;  // what the last handler that declined it has said
  TimeNs sent_at_ = 0;
  TimeNs late_at_ = kNever;   // see rt::Triage
  TimeNs retry_at_ = kNever;  // when refusals are forgotten
  rt::Backoff backoff_{kRetryDelayMin, kRetryDelayMax};
  std::string obstacle_;  // the last reason why it could not start
};

// What a Caller knows about one provider.
struct ProviderLink {
  using Calls = rt::List<OutgoingCall, OutgoingCall>;
  enum class Phase : uint8_t {
    ready,    // sends calls
    opening,  // holds calls until the first frame, and is overdue when `due`
    overdue,  // not chosen until that frame
    silent,   // not chosen until its connection answers
    down,     // not chosen; forgotten when `due`
  };

  NodeId node;
  Phase phase = Phase::opening;
  TimeNs due = kNever;
  bool unreachable = false;
  std::string fault;  // why it is silent or down
  Calls held;
  Calls late;  // held too; the newest first
  rt::Triage triage;
  rt::CachedMap<uint64_t, OutgoingCall*> sent;
  size_t calls = 0;  // held and sent
  Calls blocked;     // sent calls whose parts wait for the send buffer

  struct Throttle {
    rt::RetryBudget budget;
    TimeNs until = 0;
    std::string refusal;
  };
  std::map<std::string, Throttle, std::less<>> throttles;  // for its services that were full lately
};

class Caller {
 public:
  // None of these calls back into the Caller.
  class Io {
   public:
    virtual TimeNs now() const = 0;
    // Asks for tick() at that time or earlier.
    virtual void wake_at(TimeNs at) = 0;
    // Opens a stream and pings the node. receive() or lost() follows.
    virtual Result<> open(const NodeId& node) = 0;
    // The call was accepted, has received parts, has sent all of its own, wants a lookup or has ended.
    virtual void changed(OutgoingCall& call) = 0;
    // kNever without an open stream.
    virtual DurationNs round_trip(const NodeId& node) = 0;
    virtual net::Liveness liveness(const NodeId& node) = 0;
    // For error messages.
    virtual std::string describe(const NodeId& node) { return node.short_string(); }

    // Only for a node with an open stream. After try_send() returns false, writable() follows.
    virtual bool try_send(const NodeId& node, const Frame& frame) = 0;
    virtual void send(const NodeId& node, const Frame& frame) = 0;
    virtual bool confirm(const NodeId& node, bool after_idling) = 0;   // as net::Connection
    virtual size_t window_bytes(const NodeId& /*node*/) { return 0; }  // as net::Connection
    virtual const crypto::Membership& membership(const NodeId& node) = 0;

   protected:
    ~Io() = default;
  };

  Caller(Io& io, Directory& directory) : io_(io), directory_(directory) {}

  // From then on they all choose providers as one. Requires: this one has started no call.
  void share_choices_with(Caller& other) {
    choices_ = other.choices_;
    sibling_ = std::exchange(other.sibling_, this);
  }

  // Of the unread parts of all its streams.
  size_t unread_bytes_max = SIZE_MAX;

  void start(OutgoingCall& call);
  void looked_up(OutgoingCall& call);
  // Ends the call with the code of `why`, unless it has ended, and cancels it at its provider.
  void abandon(OutgoingCall& call, const Error& why);
  // For error messages: the provider that has the call.
  std::string provider_of(const OutgoingCall& call);
  // Returns the parts received and grants credit for them.
  std::vector<Body> take_parts(OutgoingCall& call);
  // As in Rpc. Requires: the call was accepted.
  Result<> send_part(OutgoingCall& call, Body part);
  void finish_parts(OutgoingCall& call);

  // After an error the driver closes the stream and calls lost().
  Result<> receive(const NodeId& node, const Frame& frame);
  void writable(const NodeId& node);
  void lost(const NodeId& node, const Error& why);
  void liveness_changed(const NodeId& node);
  // Looks again for providers for the calls that have none.
  void retry_parked();
  size_t open_calls(const NodeId& node) const;
  void tick();

  // Adds to the counters.
  void report(module::Counters& counters) const;

 private:
  using Link = ProviderLink;
  using Calls = Link::Calls;
  using Phase = Link::Phase;
  struct Choices {
    Outliers outliers;
    uint64_t count = 0;
  };

  void route(OutgoingCall& call);
  void reroute(Calls& calls);
  // Why a call for which no provider was chosen does not wait for one.
  std::optional<Error> refusal_of(OutgoingCall& call, const Directory::Route* route);
  // Whether a provider that cannot take the call now may take it without a new connection.
  bool awaits_answer(const OutgoingCall& call, const Directory::Route& route);
  // Looks again at the parked calls that fail fast.
  void review_impatient();
  void shed(OutgoingCall& call, const Error& why);
  Link* choose(OutgoingCall& call, Directory::Route& route);
  Link* choose_best(OutgoingCall& call, Directory::Route& route);
  bool eligible(const OutgoingCall& call, const NodeId& node) const;
  // Chosen only if no other provider can be.
  bool is_last_resort(const OutgoingCall& call, const NodeId& node);
  // Lower is better.
  uint64_t score(const CallOptions& options, const NodeId& node);
  Link* usable_link(OutgoingCall& call, const NodeId& node);
  Link& link_to(const NodeId& node);
  void enter(Link& link, Phase phase, DurationNs duration);
  void set_down(Link& link, const Error& why);
  void set_silent(Link& link, Phase phase, Calls& moving);
  // Ends the sent calls that their owners can repeat at another provider.
  void release_repeatable(Link& link);
  void note_answer(OutgoingCall& call);
  void flush(Link& link);
  OutgoingCall& next_held(Link& link);
  // Null unless the provider's service was full lately.
  Link::Throttle* throttle_for(Link& link, const OutgoingCall& call);
  // False when the send buffer is full.
  bool flush_parts(OutgoingCall& call);
  Result<> receive_part(OutgoingCall& call, const BodyView& part);
  Result<> answer(OutgoingCall& call, const Frame& frame);
  Error failure_of(OutgoingCall& call, const frame::Failed& failed);
  // What a call that was sent is waiting for.
  std::string awaited(const OutgoingCall& call);
  void goodbye(Link& link, const Error& why);
  void refused(OutgoingCall& call, const Error& why);
  static void detach(OutgoingCall& call);
  void end(OutgoingCall& call, Result<Body> outcome);

  Io& io_;
  Directory& directory_;
  std::map<NodeId, Link> links_;
  std::shared_ptr<Choices> choices_ = std::make_shared<Choices>();
  const Caller* sibling_ = this;  // a ring
  std::shared_ptr<size_t> unread_bytes_ = std::make_shared<size_t>();
  Calls parked_;
  uint64_t last_id_ = 0;
  uint64_t started_ = 0;
  uint64_t ended_ = 0;
  uint64_t failed_ = 0;
  uint64_t refusals_ = 0;
};

inline ReplyMetadata& metadata_of(OutgoingCall& call) {
  if (!call.metadata) call.metadata = std::make_shared<ReplyMetadata>();
  return *call.metadata;
}

// The error of sending a part of a call that has ended.
Error send_error(const OutgoingCall& call);
// The error of a call that was cancelled for the reason `why`.
Error interrupted(Target target, const Error& why, Applied applied, std::string_view detail);
// The same while its service had no provider.
Error no_provider(Target target, const Error& why);
// The error of a call that fails fast.
Error not_available(Target target, std::string_view detail);

}  // namespace aspen::rpc
