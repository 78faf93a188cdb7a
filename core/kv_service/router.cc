#include "core/kv_service/router.h"

#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/kv/extension.h"
#include "core/module/disk.h"
#include "core/module/steps/step_version.h"
#include "core/net/paths.h"
#include "core/rt/backoff.h"

namespace aspen::node {
namespace {

constexpr DurationNs kSuspectAfter = 400 * kMillisecond;
constexpr DurationNs kSuspectPeriod = 100 * kMillisecond;
constexpr DurationNs kConnectPatience = kSecond;
constexpr DurationNs kProbePatience = 500 * kMillisecond;
constexpr DurationNs kMembersPeriod = 2 * kSecond;
constexpr DurationNs kMembersPeriodFirst = 100 * kMillisecond;
constexpr DurationNs kBackoffMin = 5 * kMillisecond;
constexpr DurationNs kBackoffMax = 100 * kMillisecond;
// For a refusal to reach the caller, through a module or another node, before the deadline does.
constexpr DurationNs kReportTime = 100 * kMillisecond;
constexpr DurationNs kFullDiskPatience = kSecond;
constexpr DurationNs kNoPatience = kNever;
constexpr DurationNs kImpatience = 5 * kMillisecond;  // the lab's
constexpr int kHopsMax = 2;
// All the members that a group can have, and what a ticket named.
constexpr size_t kPeersMax = limits::kMembersMax + limits::kTicketPeersMax;

Response refused(Error error) {
  return {std::unexpected(std::move(error)), std::nullopt};
}

// Nothing has left this node.
Response unsent(const Error& error) {
  return refused(Error(error.code, Applied::NO, error.message));
}

bool reads_keys(RequestKind kind) {
  return kind == RequestKind::get || kind == RequestKind::range || kind == RequestKind::index_scan;
}

bool only_the_leader_answers(RequestKind kind) {
  return kind != RequestKind::status && kind != RequestKind::members;
}

// A dial names the URLs only when it ends, which is later than a request waits for it.
std::string with_urls(std::string text, net::Endpoint* endpoint) {
  if (endpoint == nullptr || endpoint->paths() == nullptr || !endpoint->connections().empty()) return text;
  const std::string urls = endpoint->paths()->describe_tunnels();
  return text.contains(urls) ? text : fmt::format("{}; also tried {}", text, urls);
}

}  // namespace

Router::~Router() = default;

void Router::attach(net::Endpoint* endpoint, Service* local) {
  endpoint_ = endpoint;
  local_ = local;
}

void Router::attach(net::Endpoint* endpoint, module::PeerTable& in_store) {
  endpoint_ = endpoint;
  in_store_ = &in_store;
}

void Router::set_members(const MemberList& list) {
  listed_.clear();
  for (const LeaderHint& member : list.members) listed_.insert(member.node);
  learn_members(list);
  forget_others(list);
}

Result<net::Stream*> Router::open_stream(net::Connection& connection, uint64_t subprotocol) const {
  return in_store_ != nullptr ? in_store_->open_stream(connection, subprotocol)
                              : connection.open_stream(subprotocol);
}

void Router::learn(const NodeId& node, const std::string& address) {
  if (node == self_ || address.empty() || net::is_tunnel_url(address)) return;
  auto known = peers_.find(node);
  if (known == peers_.end()) {
    if (std::ranges::count(data_members_, node, &crypto::TicketPeer::node) > 0) return;
    size_t peers_max = ASPEN_BUGGIFY("node-router-one-peer") ? 1 : kPeersMax;
    if (peers_.size() >= peers_max && !forget_idle() && !listed_.contains(node)) return;
    known = peers_.try_emplace(node, executor_).first;
    order_.push_back(node);
  }
  known->second.address = address;
  ask_release(node);
}

void Router::ask_release(const NodeId& node) {
  if (local_ != nullptr && is_connected(node)) releases_.ask(*endpoint_->find(node));
}

std::vector<crypto::TicketPeer> Router::members() const {
  std::vector<crypto::TicketPeer> all;
  for (const NodeId& node : order_) all.push_back({node, peers_.at(node).address});
  return all;
}

bool Router::is_idle(const NodeId& node) const {
  const Peer& peer = peers_.at(node);
  return peer.streams.idle() && peer.connecting.empty() && leader_ != node && !listed_.contains(node);
}

// Makes room: of the members that nothing waits for, the one learnt first goes.
bool Router::forget_idle() {
  auto idle = std::ranges::find_if(order_, [this](const NodeId& node) { return is_idle(node); });
  if (idle == order_.end()) return false;
  peers_.erase(*idle);
  order_.erase(idle);
  return true;
}

void Router::learn_members(const MemberList& list) {
  data_members_.clear();
  for (const LeaderHint& member : list.data_members) data_members_.push_back({member.node, member.address});
  for (const LeaderHint& member : list.members) learn(member.node, member.address);
  if (list.leader) {
    learn(list.leader->node, list.leader->address);
    set_leader(list.leader->node);
  }
}

// Drops the idle peers that are no longer members, so that no request is sent to them.
void Router::forget_others(const MemberList& list) {
  std::erase_if(order_, [&](const NodeId& node) {
    const bool gone = std::ranges::find(list.members, node, &LeaderHint::node) == list.members.end();
    return gone && is_idle(node) && peers_.erase(node) > 0;
  });
}

void Router::set_leader(const NodeId& leader) {
  if (leader_ == leader || (leader != self_ && !peers_.contains(leader))) return;
  if (ASPEN_BUGGIFY("node-router-news-lost")) return;
  std::optional<NodeId> former = std::exchange(leader_, leader);
  if (!former) return;
  if (auto it = peers_.find(*former); it != peers_.end()) {
    it->second.streams.fail_requests(Error(Code::CONNECTION_LOST, "the leader changed before it answered"));
  }
}

// --- connections ---

// A peer with a stream is not forgotten.
Result<> Router::open_stream(Peer& peer, net::Connection& connection, Traffic traffic) {
  if (peer.streams.stream(traffic) != nullptr) return {};
  ASPEN_TRY(net::Stream * stream, open_stream(connection, kStore));
  peer.streams.adopt(traffic, *stream);
  return {};
}

void Router::on_connected(net::Connection& connection) {
  auto it = peers_.find(connection.peer());
  if (it == peers_.end()) return;
  releases_.forget(connection.peer());  // it may have restarted
  ask_release(connection.peer());
  for (auto* waiting : racing_) waiting->set({});
  if (it->second.connecting.empty()) return;
  Result<> opened = open_stream(it->second, connection);
  for (auto* waiting : std::exchange(it->second.connecting, {})) waiting->set(opened);
}

void Router::on_disconnected(net::Connection& connection, const Error& why) {
  releases_.forget(connection.peer());
  auto it = peers_.find(connection.peer());
  if (it == peers_.end()) return;
  if (is_connected(connection.peer())) return ask_release(connection.peer());  // another one stands
  doubt_leader(connection.peer());
  for (auto* waiting : std::exchange(it->second.connecting, {})) waiting->set(std::unexpected(why));
}

rt::Task<Result<>> Router::connect(rt::Cx& cx, const NodeId& node, bool or_any) {
  if (endpoint_ == nullptr && !is_connected(node))
    co_return fail(Code::UNAVAILABLE, "this node has no network");
  auto known = peers_.find(node);
  if (known == peers_.end()) co_return fail(Code::UNAVAILABLE, "{} was forgotten", node.short_string());
  Peer& peer = known->second;
  if (net::Connection* connection = find(node)) co_return open_stream(peer, *connection);
  if (auto dialed = endpoint_->connect(node, peer.address); !dialed) {
    doubt_leader(node);
    co_return std::unexpected(dialed.error());
  }
  rt::Oneshot<Result<>> connected;
  peer.connecting.push_back(&connected);
  if (or_any) racing_.push_back(&connected);
  rt::Timer patience(executor_, [&] {
    if (connected.has_value()) return;
    std::erase(peer.connecting, &connected);
    connected.set(fail(Code::UNAVAILABLE, "{} is unreachable", describe(node)));
  });
  patience.arm(cx.now() + kConnectPatience);
  auto result = co_await connected.recv(cx);
  if (or_any) std::erase(racing_, &connected);
  // The peer may have been forgotten since it answered.
  if (known = peers_.find(node); known != peers_.end()) std::erase(known->second.connecting, &connected);
  if (!result) co_return std::unexpected(result.error());
  if (!*result) doubt_leader(node);
  co_return std::move(*result);
}

net::Connection* Router::find(const NodeId& node) const {
  if (in_store_ != nullptr) return in_store_->find(node);
  return endpoint_ != nullptr ? endpoint_->find(node) : nullptr;
}

rt::Task<Result<NodeId>> Router::race(rt::Cx& cx, NodeId preferred) {
  if (endpoint_ == nullptr || is_connected(preferred)) co_return preferred;
  for (const NodeId& node : order_) {
    if (node == preferred || !avoided(node) || endpoint_->find_open(node) != nullptr)
      (void)endpoint_->connect(node, peers_.at(node).address);
  }
  auto connected = [this](const NodeId& node) { return is_connected(node); };
  if (std::ranges::none_of(order_, connected)) ASPEN_CO_CHECK(co_await connect(cx, preferred, true));
  auto other = std::ranges::find_if(order_, connected);
  co_return is_connected(preferred) || other == order_.end() ? preferred : *other;
}

std::vector<NodeId> Router::reachable() const {
  std::vector<NodeId> nodes;
  for (const bool connected : {true, false}) {
    for (const NodeId& node : order_) {
      if (!avoided(node) && is_connected(node) == connected) nodes.push_back(node);
    }
  }
  return nodes.empty() ? order_ : nodes;
}

rt::Task<Result<net::Connection*>> Router::connection(rt::Cx& cx, NodeId node) {
  ASPEN_CO_CHECK(co_await connect(cx, node));
  if (net::Connection* connection = find(node)) co_return connection;
  co_return fail(Code::CONNECTION_LOST, "the connection ended");
}

std::string Router::describe(const NodeId& node) const {
  auto it = peers_.find(node);
  if (it == peers_.end()) return node == self_ ? "this node" : node.short_string();
  const net::Paths* paths = endpoint_ != nullptr ? endpoint_->paths() : nullptr;
  const std::string problem = paths != nullptr ? paths->send_problem(node) : "";
  return fmt::format("{} at {}{}", node.short_string(), it->second.address,
                     problem.empty() ? "" : " (" + problem + ")");
}

// --- one question to one member ---

rt::Task<Response> Router::ask(rt::Cx& cx, const NodeId& node, const Request& request, DurationNs patience,
                               bool& reached, Traffic traffic) {
  Reply reply;
  if (node == self_) {
    reached = true;
    // The replica may answer after this call was given up.
    struct Link {
      Reply* reply;
    };
    auto link = std::make_shared<Link>(&reply);
    auto respond = [link](Response response) {
      if (link->reply != nullptr) link->reply->set(std::move(response));
    };
    local_->handle(Caller::member(self_), request, std::move(respond),
                   {.deadline = cx.deadline() > cx.now() ? cx.deadline() : kNever});
    auto answer = co_await reply.recv(cx);
    link->reply = nullptr;
    if (!answer) co_return refused(answer.error());
    if (answer->body && traffic != Traffic::control && !request.freshness.stale()) served_here_at_ = cx.now();
    co_return std::move(*answer);
  }
  if (auto connected = co_await connect(cx, node); !connected) co_return unsent(connected.error());
  auto known = peers_.find(node);
  if (known == peers_.end() || known->second.streams.stream() == nullptr) {
    co_return unsent(Error(Code::CONNECTION_LOST, "the connection ended"));
  }
  Peer& peer = known->second;
  if (const uint32_t needed = std::max(request.version, kv::version_needed(request.keyspace));
      peer.streams.stream()->version() < needed) {
    reached = leader_ == node;  // final only for the leader: another node may no longer be a member
    co_return unsent(Error(
        reached ? Code::UNSUPPORTED : Code::UNAVAILABLE,
        fmt::format(
            "this operation needs cluster version {}: member {} at {} runs an older release; upgrade it",
            needed, node.to_string(), peer.address)));
  }
  if (auto opened = open_stream(peer, peer.streams.stream()->connection(), traffic); !opened)
    co_return unsent(opened.error());
  reached = true;
  uint64_t id = next_id_++;
  if (auto queued = peer.streams.send(traffic, id, request, cx.deadline(), reply); !queued)
    co_return unsent(queued.error());
  // follow_members() goes on to another member by itself.
  if (request.kind != RequestKind::members || patience == kNoPatience) asked_.notify_all();
  rt::Timer timer(executor_, [&] {
    if (reply.has_value()) return;
    peer.streams.give_up(id);
    reply.set(refused(Error(Code::CONNECTION_LOST, "no answer in time")));
  });
  if (patience != kNoPatience) timer.arm(cx.now() + patience);
  auto answer = co_await reply.recv(cx);
  // Once answered, the peer may have been forgotten.
  if (!reply.has_value() && peer.streams.give_up(id)) co_return unsent(answer.error());
  if (!answer) co_return refused(answer.error());
  if (ASPEN_BUGGIFY("node-router-drops-connection")) {
    net::Connection* connection = endpoint_ != nullptr ? endpoint_->find(node) : nullptr;
    if (connection != nullptr) connection->close(Code::CONNECTION_LOST, "dropped after an answer");
  }
  if (ASPEN_BUGGIFY("node-router-answer-lost")) {
    co_return refused(Error(Code::CONNECTION_LOST, "the answer was lost"));
  }
  co_return std::move(*answer);
}

rt::Task<Response> Router::ask(rt::Cx& cx, NodeId node, Request request, bool* reached) {
  bool left = false;
  Response response = co_await ask(cx, node, request, kNoPatience, left, traffic_of(request));
  if (reached != nullptr) *reached = left;
  co_return response;
}

bool Router::avoided(const NodeId& node) const {
  return endpoint_ != nullptr && endpoint_->liveness(node) != net::Liveness::answering;
}

void Router::doubt_leader(const NodeId& node) {
  if (leader_ == node) leader_.reset();
}

// The leader when known; else the next after the one that was asked before, of this node's own replica, if it
// is one of them, and the members in turn.
NodeId Router::pick(const std::optional<NodeId>& before) const {
  if (leader_) return *leader_;
  std::vector<NodeId> choices;
  if (local_ != nullptr && (order_.empty() || local_->is_voter())) choices.push_back(self_);
  choices.insert(choices.end(), order_.begin(), order_.end());
  if (choices.empty()) return self_;
  auto last = before ? std::ranges::find(choices, *before) : choices.end();
  if (last != choices.end()) std::ranges::rotate(choices, last + 1);
  auto next = std::ranges::find_if(choices, [this](const NodeId& node) { return !avoided(node); });
  return next != choices.end() ? *next : choices.front();
}

bool Router::gives_up_on_full_disk(const rt::Cx& cx, const Request& request, DurationNs backoff) {
  if (full_seen_ < 0 || cx.now() - full_seen_ > kFullDiskPatience) full_since_ = cx.now();
  full_seen_ = cx.now();
  if (cx.deadline() != kNever) return cx.deadline() - cx.now() < backoff + kReportTime;
  if (request.keyspace != kv::Keyspace::system || cx.now() - full_since_ < kFullDiskPatience) return false;
  const Result<kv::Command> command = kv::decode_command(request.body);
  const auto adds = [this](const kv::Op* step) { return schema_.extension().adds_data(*step); };
  return command &&
         (kv::adds_data(*command) || std::ranges::any_of(kv::steps_of(command->transaction), adds));
}

std::string Router::load() const {
  const auto leader = leader_ ? peers_.find(*leader_) : peers_.end();
  if (leader == peers_.end() || !obstacle_.empty()) return {};
  for (const Traffic traffic : {Traffic::large_writes, Traffic::small_writes}) {
    if (std::string load = leader->second.streams.describe_load(traffic, 0); !load.empty()) return load;
  }
  return {};
}

std::string Router::why_unanswered(const NodeId& node, const Request& request, Traffic traffic,
                                   TimeNs asked_at) const {
  const std::string silent = "which is connected but did not reply";
  if (request.kind == RequestKind::wait) return silent;
  const TimeNs now = executor_.now();
  if (const auto peer = peers_.find(node); peer != peers_.end()) {
    const std::string load = peer->second.streams.describe_load(traffic, asked_at);
    if (!load.empty()) return "which is busy: " + load;
  } else if (node == self_ && served_here_at_ > std::max(asked_at, now - kSuspectAfter)) {
    return "which is busy with its queue of requests; do less at once, or allow more time";
  }
  // A leader that has just lost its followers is silent until it steps down.
  const bool suspect = order_.size() + (local_ != nullptr ? 1 : 0) > 1 && now - asked_at >= kSuspectAfter;
  return suspect ? silent + " (possibly no quorum)" : silent;
}

// What the attempts of one request have found out.
struct Router::Attempts {
  static constexpr const char* kNoQuorum = "; no quorum, or an election is in progress: no leader was found";

  // The end of an error's message.
  std::string why(net::Endpoint* endpoint) const {
    const std::string quorum = leaderless ? kNoQuorum : "";
    if (!last) return quorum + with_urls("", endpoint);
    const std::string text = last->to_string();
    const std::string both = refusal.empty() || refusal == text ? text : text + "; before: " + refusal;
    return quorum + with_urls("; last: " + both, endpoint);
  }

  size_t number = 0;
  rt::Backoff backoff{kBackoffMin, kBackoffMax};
  std::optional<NodeId> before;
  std::optional<Error> last;
  std::string refusal;      // of a member that was reached; others that are silent, or do not lead, say less
  bool leaderless = false;  // the last member that replied knew no leader
  size_t refusals = 0;      // members in a row that will not have us
  int hops = 0;             // hints followed without a pause: two members may each believe the other leads
};

NodeId Router::choose_target(const Request& request, Attempts& attempts) const {
  const size_t attempt = attempts.number;
  const bool first_here = reads_here_ && reads_keys(request.kind) && attempt == 0;
  // This member may be cut off from those who know what is fresh enough.
  const bool again_here = request.keyspace == kv::Keyspace::system || attempt % 2 == 0;
  const bool stale_here =
      request.freshness.stale() && (request.freshness.age_max == 0 ? again_here : attempt == 0);
  if ((stale_here || first_here) && local_ != nullptr && !local_->has_stopped())
    return attempts.before.emplace(self_);
  // What any member can answer goes to a connected one every other time: it may keep naming a leader that
  // is out of reach from here, and the turn of the members would begin behind that one again and again.
  if ((request.freshness.stale() || !only_the_leader_answers(request.kind)) && attempt % 2 == 1) {
    std::vector<NodeId> connected;
    std::ranges::copy_if(order_, std::back_inserter(connected), [&](const NodeId& node) {
      return node != attempts.before && peers_.at(node).streams.stream() != nullptr;
    });
    if (!connected.empty()) return connected[attempt / 2 % connected.size()];
  }
  return attempts.before.emplace(pick(attempts.before));
}

bool Router::note_failure(Attempts& attempts, const NodeId& target, const Response& response, bool reached) {
  const Error& error = response.body.error();
  // What one member cannot be asked for (another node has its address), others can; unless all say the same.
  const bool permanent = !is_transient(error, Repeat::request);
  const bool moved = members_are_searched && error.code == Code::WRONG_PEER;
  if (reached) attempts.leaderless = error.code == Code::NOT_LEADER && !response.leader;
  attempts.refusals = permanent && !moved ? attempts.refusals + 1 : 0;
  if (permanent && (reached || attempts.refusals >= order_.size())) return false;
  const Error& last =
      attempts.last.emplace(error.code, fmt::format("{}: {}", describe(target), error.message));
  obstacle_ = attempts.leaderless ? Attempts::kNoQuorum : "; member " + last.message;
  if (!reached) obstacle_ = with_urls(std::move(obstacle_), endpoint_);
  if (permanent || (reached && error.code != Code::NOT_LEADER && error.code != Code::CONNECTION_LOST))
    attempts.refusal = last.to_string();
  log(LogLevel::debug, "request to {} is tried again: {}{}", target.short_string(), error.to_string(),
      response.leader ? ", ask " + response.leader->node.short_string() : "");
  if (leader_ == target && error.code != Code::OVERLOADED) leader_.reset();
  return true;
}

bool Router::follow_hint(const LeaderHint& named, Error& last) {
  learn(named.node, named.address);
  if (!avoided(named.node)) {
    set_leader(named.node);
    return true;
  }
  last.message += fmt::format("; the leader, {}, does not answer this node", describe(named.node));
  obstacle_ = "; member " + last.message;
  if (endpoint_->find_open(named.node) != nullptr) (void)endpoint_->connect(named.node, named.address);
  return false;
}

rt::Task<Result<>> Router::back_off(rt::Cx& cx, DurationNs time, const Request& request, Traffic traffic,
                                    const Error& error, WriteSessions::Write* write) {
  if (traffic == Traffic::control) co_return co_await cx.sleep(time);
  if (!module::is_disk_full(error)) co_return co_await retries_.wait(cx, time, request.body.size());
  if (write != nullptr) write->step_aside();  // for writes that free space
  const TimeNs last_try = cx.deadline() == kNever ? kNever : cx.deadline() - (2 * kReportTime);
  co_return co_await full_disk_retries_.wait(cx, time, request.body.size(), last_try);
}

rt::Task<Result<Bytes>> Router::route(rt::Cx& cx, Request request, bool& maybe_applied,
                                      WriteSessions::Write* write) {
  const Traffic traffic = write != nullptr && write->is_large() ? Traffic::large_writes : traffic_of(request);
  for (Attempts attempts;; ++attempts.number) {
    if (ASPEN_BUGGIFY("node-router-forgets-leader")) leader_.reset();
    NodeId target = choose_target(request, attempts);
    if (target == self_ && local_ == nullptr) co_return fail(Code::UNAVAILABLE, "this node knows no member");
    bool reached = false;
    DurationNs patience = ASPEN_BUGGIFY("node-router-impatient") ? kImpatience : kNoPatience;
    // Any member can name the leader, so none that is down is waited for.
    Result<NodeId> winner = target;
    if (target != self_ && target != leader_) winner = co_await race(cx, target);
    if (winner) target = *winner;
    const TimeNs asked_at = cx.now();
    Response response;
    if (winner) {
      response = co_await ask(cx, target, request, patience, reached, traffic);
    } else {
      response = unsent(winner.error());
    }
    if (response.body) {
      bool leads = only_the_leader_answers(request.kind) && !(reads_here_ && reads_keys(request.kind));
      if (!request.freshness.stale() && leads && !leader_) leader_ = target;
      if (!request.freshness.stale() && leads) obstacle_.clear();
      co_return std::move(response.body);
    }
    const Error& error = response.body.error();
    if (error.applied == Applied::MAYBE && !ASPEN_MUTANT("node-maybe-becomes-no")) maybe_applied = true;
    if (auto cancelled = cx.checkpoint(); !cancelled) {
      const std::string silence =
          reached ? why_unanswered(target, request, traffic, asked_at) : "which is unreachable";
      co_return fail(cancelled.error().code, "{}, waiting for member {}, {}{}", cancelled.error().message,
                     describe(target), silence, attempts.why(endpoint_));
    }
    if (!note_failure(attempts, target, response, reached)) co_return std::unexpected(error);
    const bool has_hint = response.leader && response.leader->node != target;
    if (has_hint && follow_hint(*response.leader, *attempts.last) && ++attempts.hops <= kHopsMax) continue;
    attempts.hops = 0;
    if (module::is_disk_full(error) && gives_up_on_full_disk(cx, request, attempts.backoff.peek()))
      co_return fail(error.code, "member {}: {}", target.short_string(), error.message);
    const Result<> slept = co_await back_off(cx, attempts.backoff.next(), request, traffic, error, write);
    if (!slept) co_return fail(slept.error().code, "{}{}", slept.error().message, attempts.why(endpoint_));
    ASPEN_CO_CHECK(may_retry());
  }
}

rt::Task<Result<Bytes>> Router::call(rt::Cx& cx, Request request) {
  bool maybe_applied = false;
  auto result = co_await route(cx, std::move(request), maybe_applied);
  if (!result) result.error().applied = Applied::NO;
  co_return result;
}

rt::Task<Result<Bytes>> Router::change(rt::Cx& cx, Request request) {
  bool maybe_applied = false;
  auto result = co_await route(cx, std::move(request), maybe_applied);
  if (!result) result.error().applied = maybe_applied ? Applied::MAYBE : Applied::NO;
  co_return result;
}

// --- writes ---

rt::Task<Result<kv::SessionId>> Router::open_session(rt::Cx& cx) {
  Request request{.kind = RequestKind::write, .body = kv::encode({.kind = kv::Command::Kind::open_session})};
  ASPEN_CO_TRY(const Bytes reply, co_await call(cx, std::move(request)));
  co_return kv::decode_session_reply(reply);
}

rt::Task<Result<kv::GetReply>> Router::get(rt::Cx& cx, kv::GetRequest get, Freshness freshness,
                                           kv::Keyspace keyspace) {
  ASPEN_CO_TRY(Bytes reply, co_await call(cx, {RequestKind::get, freshness, kv::encode(get), keyspace}));
  co_return kv::decode_get_reply(BytesView(reply));
}

rt::Task<Result<kv::RangeReply>> Router::range(rt::Cx& cx, kv::RangeRequest range, Freshness freshness,
                                               kv::Keyspace keyspace) {
  ASPEN_CO_TRY(Bytes reply, co_await call(cx, {RequestKind::range, freshness, kv::encode(range), keyspace}));
  co_return kv::decode_range_reply(BytesView(reply));
}

rt::Task<Result<QuotaList>> Router::quotas(rt::Cx& cx) {
  Result<Bytes> reply = co_await call(
      cx, {.kind = RequestKind::quotas, .body = Bytes(kQuotasByKind), .version = kv::kClusterVersionTeams});
  if (!reply && reply.error().code == Code::UNSUPPORTED)
    reply = co_await call(cx, {.kind = RequestKind::quotas});
  if (!reply) co_return std::unexpected(reply.error());
  co_return decode_quota_list(*reply);
}

rt::Task<Result<kv::IndexScanReply>> Router::scan(rt::Cx& cx, kv::IndexScanRequest scan) {
  for (;; scan.cut = false) {  // an older member gives the entries that its release has
    Request request{.kind = RequestKind::index_scan, .body = kv::encode(scan)};
    if (scan.cut) request.version = kv::kCutScansVersion;
    const Result<Bytes> reply = co_await call(cx, std::move(request));
    if (reply) co_return kv::decode_index_scan_reply(*reply);
    if (!scan.cut || reply.error().code != Code::UNSUPPORTED) co_return std::unexpected(reply.error());
  }
}

rt::Task<Result<kv::IndexList>> Router::indexes(rt::Cx& cx) {
  ASPEN_CO_TRY(Bytes reply, co_await call(cx, {.kind = RequestKind::indexes}));
  co_return kv::decode_index_list(reply);
}

rt::Task<Result<kv::WriteReply>> Router::write(rt::Cx& cx, kv::Command command) {
  if (command.expires) return write_expiring(cx, std::move(command));
  if (pin_writer != nullptr && pin_writer->takes(command)) return pin_writer->write(cx, std::move(command));
  return in_session(cx, std::move(command), kv::decode_write_reply);
}

// An older cluster needs a grant first.
rt::Task<Result<kv::WriteReply>> Router::write_expiring(rt::Cx& cx, kv::Command command) {
  using Kind = kv::Command::Kind;
  Result<kv::WriteReply> reply = co_await in_session(cx, command, kv::decode_write_reply);
  if (reply) reply->lease = reply->revision;
  if (reply || reply.error().code != Code::UNSUPPORTED) co_return reply;
  const auto granted = co_await run(cx, {.kind = Kind::lease_grant, .ttl = command.ttl, .for_put = true});
  if (!granted) co_return std::unexpected(Error(granted.error().code, Applied::NO, granted.error().message));
  command.expires = false;
  command.transaction.then.front().lease = granted->result;
  reply = co_await in_session(cx, std::move(command), kv::decode_write_reply);
  if (reply) reply->lease = granted->result;
  if (!reply && reply.error().applied == Applied::NO)
    (void)co_await run(cx, {.kind = Kind::lease_revoke, .leases = {granted->result}});  // it expires anyway
  co_return reply;
}

rt::Task<Result<kv::DoneReply>> Router::run(rt::Cx& cx, kv::Command command) {
  if (command.keeps_covers && command.bytes_max != 0) {
    ASPEN_CO_TRY(const QuotaList list, co_await quotas(cx));
    const auto quota = std::ranges::find(list.quotas, command.prefix, &kv::Quota::prefix);
    // Until here, `covers_all` says whether the program's defaults keep the coverage.
    const bool covered_all = quota != list.quotas.end() && quota->other;
    if (covered_all && !command.covers_all)
      report_loss(
          "without `covers`, the quota of \"{}\" stops counting all data; set it again with covers=all",
          command.prefix);
    command.covers_all &= covered_all;
  }
  if (command.for_put) {
    Result<kv::DoneReply> granted = co_await in_session(cx, command, kv::decode_done_reply);
    if (granted || granted.error().code != Code::UNSUPPORTED) co_return granted;
    command.for_put = false;  // an older cluster keeps the lease for all its time
  }
  co_return co_await in_session(cx, std::move(command), kv::decode_done_reply);
}

rt::Task<Result<LeasesKept>> Router::keep_alive(rt::Cx& cx, std::vector<kv::LeaseId> ids,
                                                kv::Keyspace keyspace) {
  const size_t asked = ids.size();
  Bytes body = encode(LeaseKeepAlive{std::move(ids)});
  ASPEN_CO_TRY(Bytes reply, co_await call(cx, {.kind = RequestKind::lease_keep_alive,
                                               .body = std::move(body),
                                               .keyspace = keyspace}));
  ASPEN_CO_TRY(LeasesKept kept, decode_leases_kept(reply));
  if (kept.ttls.size() == asked) co_return kept;
  co_return fail(Code::PROTOCOL, "an answer about {} leases to a question about {}", kept.ttls.size(), asked);
}

rt::Task<Result<LeaseInfo>> Router::lease(rt::Cx& cx, LeaseRequest request) {
  ASPEN_CO_TRY(Bytes reply, co_await call(cx, {.kind = RequestKind::lease_info, .body = encode(request)}));
  co_return decode_lease_info(reply);
}

rt::Task<Result<LeaseList>> Router::leases(rt::Cx& cx, LeaseListRequest request) {
  ASPEN_CO_TRY(Bytes reply, co_await call(cx, {.kind = RequestKind::lease_list, .body = encode(request)}));
  co_return decode_lease_list(reply);
}

template <typename Decoded>
rt::Task<Result<Decoded>> Router::in_session(rt::Cx& cx, kv::Command command,
                                             Result<Decoded> (*decode)(BytesView)) {
  // The leader refuses a step that cannot be decoded.
  const uint32_t version = coord::version_with_steps(schema_, command).value_or(kv::kClusterVersionSteps);
  bool maybe_applied = false;
  const auto failure = [&maybe_applied](const Error& why) {
    return std::unexpected(Error(why.code, maybe_applied ? Applied::MAYBE : Applied::NO, why.message));
  };
  for (std::optional<WriteSessions::Write> write;;) {
    // A write keeps its number once it may have been applied.
    if (!maybe_applied) {
      write.emplace(sessions_, command);
      if (auto begun = co_await write->begin(cx); !begun) {
        if (!begun.error().message.contains(obstacle_)) begun.error().message += obstacle_;
        co_return failure(begun.error());
      }
    }
    write->stamp(command);
    Request request{.kind = RequestKind::write,
                    .body = kv::encode(command),
                    .keyspace = command.keyspace,
                    .version = version};
    const Result<Bytes> reply = co_await route(cx, std::move(request), maybe_applied, &*write);
    Result<Decoded> decoded = reply ? decode(*reply) : Result<Decoded>(failure(reply.error()));
    if (decoded) {
      write->note_reply(reply->size());
      co_return decoded;
    }
    Error& error = decoded.error();
    if (error.code == Code::SESSION_EXPIRED) {
      // It says nothing about an earlier attempt, which may have been applied before the session went.
      write->expire();
      error.message += "; it has expired or the store was restored, so read to learn the write's outcome";
      if (maybe_applied) co_return failure(error);
      continue;
    }
    // An answer that is none says nothing about what became of the write.
    if (reply && error.code == Code::PROTOCOL) error.applied = Applied::MAYBE;
    const bool later = reply && error.code == Code::OVERLOADED && command.session != 0;
    if (!later || ASPEN_MUTANT("node-session-full-refuses")) co_return decoded;
    // A session with too many replies that are not acknowledged takes no write but the oldest.
    if (auto waited = co_await write->await_earlier(cx); !waited) co_return failure(waited.error());
  }
}

// --- a silent leader ---

rt::Task<Result<>> Router::look_for_leader(rt::Cx& cx, NodeId silent) {
  std::vector<NodeId> others = reachable();
  for (const NodeId& node : others) {
    if (node == silent || leader_ != silent) continue;
    bool reached = false;
    Response response = co_await ask(cx, node, {.kind = RequestKind::members}, kProbePatience, reached);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!response.body) continue;
    auto list = decode_member_list(*response.body);
    if (list && list->leader && list->leader->node != silent) {
      learn_members(*list);
      co_return Result<>();
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> Router::watch_leader(rt::Cx& cx) {
  const auto owes_answer = [](const auto& peer) { return peer.second.streams.silent_since() != kNever; };
  for (;;) {
    if (std::ranges::none_of(peers_, owes_answer)) ASPEN_CO_CHECK(co_await asked_.wait(cx));
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kSuspectPeriod)));
    if (!leader_ || *leader_ == self_) continue;
    auto it = peers_.find(*leader_);
    if (it == peers_.end()) continue;
    it->second.streams.measure();
    DurationNs suspect_after =
        avoided(*leader_) || ASPEN_BUGGIFY("node-router-suspects-early") ? 0 : kSuspectAfter;
    if (it->second.streams.silent_since() > cx.now() - suspect_after) continue;
    ASPEN_CO_CHECK(co_await look_for_leader(cx, *leader_));
  }
}

rt::Task<Result<>> Router::follow_members(rt::Cx& cx) {
  // At once: a ticket may name a member alone that leaves a moment later.
  for (rt::Backoff period(kMembersPeriodFirst, kMembersPeriod);;) {
    ASPEN_CO_CHECK(co_await cx.sleep(period.next()));
    if (ASPEN_MUTANT("node-router-knows-its-ticket-only")) continue;
    std::vector<NodeId> asked = reachable();
    if (leader_) asked.insert(asked.begin(), *leader_);
    for (size_t i = 0; i < asked.size(); ++i) {
      const NodeId node = asked[i];
      if (!peers_.contains(node)) continue;
      bool reached = false;
      Response response = co_await ask(cx, node, {.kind = RequestKind::members}, kProbePatience, reached);
      ASPEN_CO_CHECK(cx.checkpoint());
      // One that has left sends us on.
      if (response.leader && std::ranges::count(asked, response.leader->node) == 0) {
        learn(response.leader->node, response.leader->address);
        asked.push_back(response.leader->node);
      }
      if (!response.body) continue;
      auto list = decode_member_list(*response.body);
      if (!list || !list->leader) continue;  // it is cut off
      learn_members(*list);
      if (list->leader->node == node) forget_others(*list);
      break;
    }
  }
}

}  // namespace aspen::node
