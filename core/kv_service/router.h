// The requester's side: finds the member that can answer, follows a leader that changes, and makes a write
// happen once however often it had to be sent.
//
// Every write carries the client session and a sequence number; the state machine remembers replies, so
// sending again after a lost reply is safe (thesis 6.3). A call ends with an answer, with an error that
// sending again cannot mend, or with its task's deadline or cancel; the error then says whether the write
// may have been applied.
//
// A write that a full disk refuses is retried too, and fails with that refusal just before the deadline. A
// module that adds data without a deadline gets it after kFullDiskPatience: it has callers to tell, and other
// writes that would free space may be waiting behind this one.
//
// The leader is learnt from hints, from the member list, and on a member from its own replica. Others ask for
// that list again and again: members come and go, and move, while a client does nothing. A leader that
// leaves requests unanswered for kSuspectAfter is suspected: another member is asked who leads, and if it is
// someone else, the requests move there at once instead of waiting for the connection to time out. A member
// that is silent is asked last, also when others still believe that it leads.
//
// Thread safety: none; the engine thread.
#pragma once

#include <memory>
#include <set>
#include <unordered_map>

#include "core/group/member_access.h"
#include "core/group/protocol.h"
#include "core/kv/command.h"
#include "core/kv/index_read.h"
#include "core/kv/read.h"
#include "core/kv_service/history_holder.h"
#include "core/kv_service/member_releases.h"
#include "core/kv_service/member_streams.h"
#include "core/kv_service/service.h"
#include "core/kv_service/write_sessions.h"
#include "core/module/peer_table.h"
#include "core/module/schema.h"
#include "core/net/endpoint.h"
#include "core/rt/event.h"
#include "core/rt/notify.h"
#include "core/rt/oneshot.h"
#include "core/rt/retry_gate.h"

namespace aspen::node {

class Router final : public MemberAccess {
 public:
  // `endpoint` is null on an embedded node, `local` on a node without a replica; `self` is this node.
  Router(rt::Executor& executor, const NodeId& self, const module::Schema& schema)
      : executor_(executor), self_(self), schema_(schema) {}
  ~Router() override;

  void attach(net::Endpoint* endpoint, Service* local);
  // Instead, for a named store, whose replica on this node is reached like any other. Requires: `self` is
  // none.
  void attach(net::Endpoint* endpoint, module::PeerTable& in_store);
  // Learns these members and forgets the idle others. They stay known until the next call, also in a full
  // table.
  void set_members(const MemberList& list);
  // A stream of the store's subprotocols.
  Result<net::Stream*> open_stream(net::Connection& connection, uint64_t subprotocol) const;
  // Asked before a retry. An error, such as that this node's ticket was revoked, ends the call.
  std::function<Result<>()> may_retry = [] { return Result<>(); };
  // Of a named store: takes over the writes that pin or unpin blobs, whose pins are in the default store.
  struct PinWriter {
    virtual ~PinWriter() = default;
    virtual bool takes(const kv::Command& command) const = 0;
    virtual rt::Task<Result<kv::WriteReply>> write(rt::Cx& cx, kv::Command command) = 0;
  };
  PinWriter* pin_writer = nullptr;
  HistoryHolder history;
  // Discovery looks for members, so a call goes on even if other nodes have all their known addresses.
  bool members_are_searched = false;
  // Linearizable reads try the local replica first, whoever leads.
  void read_here() { reads_here_ = true; }
  // Adds or updates where a member is reached; a member long idle makes room for one too many.
  void learn(const NodeId& node, const std::string& address) override;
  // The leader, as the local replica knows it, if it is a member that was learnt; requests that wait at
  // another member move.
  void set_leader(const NodeId& leader);
  std::vector<crypto::TicketPeer> members() const;
  // As the last member list had them. They are never asked about the default store.
  const std::vector<crypto::TicketPeer>& data_members() const { return data_members_; }
  void learn_members(const MemberList& list);
  size_t known() const { return order_.size(); }
  // Of the members that were learnt; kept only on a member.
  const MemberReleases& releases() const { return releases_; }
  // Why requests are being retried, after "; ". Empty once the leader has answered one.
  const std::string& obstacle() const { return obstacle_; }
  // What is full, if the leader is working off this node's requests. Otherwise empty.
  std::string load() const;

  // A read, or a request that may be repeated. Errors: any of the table but NOT_LEADER.
  rt::Task<Result<Bytes>> call(rt::Cx& cx, Request request);
  // The same for a request whose error may leave open whether it was carried out.
  rt::Task<Result<Bytes>> change(rt::Cx& cx, Request request);
  rt::Task<Result<kv::GetReply>> get(rt::Cx& cx, kv::GetRequest get, Freshness freshness = {},
                                     kv::Keyspace keyspace = kv::Keyspace::user);
  rt::Task<Result<kv::RangeReply>> range(rt::Cx& cx, kv::RangeRequest range, Freshness freshness = {},
                                         kv::Keyspace keyspace = kv::Keyspace::user);
  rt::Task<Result<QuotaList>> quotas(rt::Cx& cx);
  rt::Task<Result<kv::IndexScanReply>> scan(rt::Cx& cx, kv::IndexScanRequest scan);
  rt::Task<Result<kv::IndexList>> indexes(rt::Cx& cx);
  // A write, applied at most once.
  rt::Task<Result<kv::WriteReply>> write(rt::Cx& cx, kv::Command command);
  // Another command that is neither a write nor about a session, in the same way.
  rt::Task<Result<kv::DoneReply>> run(rt::Cx& cx, kv::Command command);
  // For each of these leases, which ascend: how long it lasts from now on at least; 0: there is no such
  // lease.
  rt::Task<Result<LeasesKept>> keep_alive(rt::Cx& cx, std::vector<kv::LeaseId> ids,
                                          kv::Keyspace keyspace = kv::Keyspace::user);
  rt::Task<Result<LeaseInfo>> lease(rt::Cx& cx, LeaseRequest request);
  rt::Task<Result<LeaseList>> leases(rt::Cx& cx, LeaseListRequest request);
  // For other subprotocols: the members that were learnt and can probably be reached, the connected ones
  // first; and the connection to one of them, which may end at any time.
  std::vector<NodeId> reachable() const override;
  rt::Task<Result<net::Connection*>> connection(rt::Cx& cx, NodeId node);
  // Dials all members and returns a connected one. Errors: those of the dial to `preferred`.
  rt::Task<Result<NodeId>> race(rt::Cx& cx, NodeId preferred);
  // One question to one member, sent once. Errors: any of the table; of what did not leave this node, with
  // Applied::NO, and `reached` is false.
  rt::Task<Response> ask(rt::Cx& cx, NodeId node, Request request, bool* reached = nullptr) override;
  // Watches for a leader that went silent; runs until cancelled.
  rt::Task<Result<>> watch_leader(rt::Cx& cx);
  // Keeps up with who the members are, on a node that is none; runs until cancelled.
  rt::Task<Result<>> follow_members(rt::Cx& cx);

  // The endpoint's news.
  void on_connected(net::Connection& connection);
  void on_disconnected(net::Connection& connection, const Error& why);

 private:
  using Reply = rt::Oneshot<Response>;
  struct Peer {
    explicit Peer(rt::Executor& executor) : streams(executor) {}
    std::string address;
    MemberStreams streams;
    std::vector<rt::Oneshot<Result<>>*> connecting;  // calls that wait for the stream
  };
  struct Attempts;

  rt::Task<Result<kv::WriteReply>> write_expiring(rt::Cx& cx, kv::Command command);
  template <typename Reply>
  rt::Task<Result<Reply>> in_session(rt::Cx& cx, kv::Command command, Result<Reply> (*decode)(BytesView));
  rt::Task<Result<Bytes>> route(rt::Cx& cx, Request request, bool& maybe_applied,
                                WriteSessions::Write* write = nullptr);
  NodeId choose_target(const Request& request, Attempts& attempts) const;
  // False if no further attempt can succeed.
  bool note_failure(Attempts& attempts, const NodeId& target, const Response& response, bool reached);
  // False if the named leader is avoided. `last` then says so.
  bool follow_hint(const LeaderHint& named, Error& last);
  rt::Task<Result<>> back_off(rt::Cx& cx, DurationNs time, const Request& request, Traffic traffic,
                              const Error& error, WriteSessions::Write* write);
  rt::Task<Response> ask(rt::Cx& cx, const NodeId& node, const Request& request, DurationNs patience,
                         bool& reached, Traffic traffic = Traffic::control);
  // Why a member that was reached has not answered since `asked_at`.
  std::string why_unanswered(const NodeId& node, const Request& request, Traffic traffic,
                             TimeNs asked_at) const;
  // With `or_any`, also succeeds as soon as another member connects.
  rt::Task<Result<>> connect(rt::Cx& cx, const NodeId& node, bool or_any = false);
  net::Connection* find(const NodeId& node) const;
  bool is_connected(const NodeId& node) const { return find(node) != nullptr; }
  rt::Task<Result<kv::SessionId>> open_session(rt::Cx& cx);
  rt::Task<Result<>> look_for_leader(rt::Cx& cx, NodeId silent);
  Result<> open_stream(Peer& peer, net::Connection& connection, Traffic traffic = Traffic::control);
  void forget_others(const MemberList& list);
  NodeId pick(const std::optional<NodeId>& before) const;
  bool forget_idle();
  bool is_idle(const NodeId& node) const;
  std::string describe(const NodeId& node) const;
  bool avoided(const NodeId& node) const;
  void doubt_leader(const NodeId& node);
  void ask_release(const NodeId& node);
  bool gives_up_on_full_disk(const rt::Cx& cx, const Request& request, DurationNs backoff);

  rt::Executor& executor_;
  NodeId self_;
  const module::Schema& schema_;
  net::Endpoint* endpoint_ = nullptr;
  Service* local_ = nullptr;
  module::PeerTable* in_store_ = nullptr;
  bool reads_here_ = false;
  std::unordered_map<NodeId, Peer> peers_;
  std::vector<NodeId> order_;  // for rotation, in the order they were learnt
  std::set<NodeId> listed_;    // by set_members(), which is not repeated
  std::vector<crypto::TicketPeer> data_members_;
  // Calls that wait for any member to connect.
  std::vector<rt::Oneshot<Result<>>*> racing_;
  std::optional<NodeId> leader_;
  uint64_t next_id_ = 1;
  rt::Notify asked_;  // wakes watch_leader()
  WriteSessions sessions_{executor_, std::bind_front(&Router::open_session, this)};
  rt::RetryGate retries_{executor_};
  rt::RetryGate full_disk_retries_{executor_};
  TimeNs served_here_at_ = -1;  // when the local replica last completed a read or a write
  MemberReleases releases_;
  std::string obstacle_;
  TimeNs full_since_ = 0;  // the first and the last of the latest run of refusals by a full disk
  TimeNs full_seen_ = -1;
};

}  // namespace aspen::node
