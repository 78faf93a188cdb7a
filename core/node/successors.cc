#include "core/node/successors.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/base/reason.h"
#include "core/group/member_access.h"
#include "core/module/tasks.h"

namespace aspen::node {
namespace {

constexpr DurationNs kExamineTime = 5 * kSecond;
constexpr DurationNs kExaminePeriod = kSecond;
constexpr DurationNs kDialPollPeriod = 5 * kMillisecond;
constexpr DurationNs kSightingTime = 10 * kSecond;  // for which a verdict or a second cluster is remembered
constexpr DurationNs kSightingLogPeriod = 60 * kSecond;
// Longer than the members of a restored cluster need to join it, and than a round of dials takes.
constexpr DurationNs kReplacedTime = 15 * kSecond;

std::set<NodeId> members_ever(const Roster& roster) {
  std::set<NodeId> nodes;
  for (const raft::Member& member : roster.config.members) nodes.insert(member.node);
  for (const raft::RemovedMember& member : roster.config.removed) nodes.insert(member.node);
  return nodes;
}

// A roster has only the latest removals. Members that were removed before those have no leader.
bool may_have_forgotten(const Roster& later, const Roster& earlier) {
  return later.config.removed.size() >= limits::kMembersMax && earlier.leader == NodeId();
}

}  // namespace

std::optional<NodeId> node_reached(const Error& refusal) {
  // A dial whose other addresses were silent ends with UNAVAILABLE, and has this in its message too.
  const std::optional<Mention> other = mention_of(Reason::other_node, refusal.message);
  if (!other) return std::nullopt;
  const Result<NodeId> node = NodeId::parse(other->after.substr(0, NodeId::kTextSize));
  return node ? std::optional(*node) : std::nullopt;
}

bool may_be_one_cluster(const Roster& one, const Roster& other) {
  const std::set<NodeId> nodes = members_ever(one);
  return std::ranges::any_of(members_ever(other), [&](const NodeId& node) { return nodes.contains(node); }) ||
         may_have_forgotten(one, other) || may_have_forgotten(other, one) ||
         ASPEN_MUTANT("node-second-cluster-is-followed");
}

Successors::Successors(const module::Context& context, Node node)
    : context_(context),
      node_(std::move(node)),
      responder_(context, {4, kExamineTime},
                 [this](rt::Cx&, module::Caller, Bytes request) -> rt::Task<Result<Bytes>> {
                   if (!request.empty()) co_return fail(Code::PROTOCOL, "a request for the roster is empty");
                   const Roster roster = node_.roster();
                   if (roster.config.members.empty() && node_.is_opening())
                     co_return fail(Code::UNAVAILABLE, "the node is opening");
                   co_return roster.config.members.empty() ? Bytes() : encode(roster);
                 }) {}

net::Subprotocol Successors::subprotocol() {
  return {.id = module::kRoster,
          .required_roles = crypto::kRoleClient,
          .on_stream = [this](net::Stream& stream) { responder_.accept(stream); }};
}

bool Successors::reaches_a_voter() const {
  return std::ranges::any_of(node_.voters(), [this](const crypto::TicketPeer& voter) {
    return context_.peers.find(voter.node) != nullptr;
  });
}

Error Successors::on_disconnected(net::Connection& connection, const Error& why) {
  const std::optional<NodeId> reached = node_reached(why);
  for (auto& [address, examined] : examined_) {
    if (!reached && examined.node == connection.peer()) examined.dial_error = why;
  }
  if (!reached) replaced_.erase(connection.peer());
  if (!reached || *reached == context_.identity.id()) return why;
  const std::vector<crypto::TicketPeer> voters = node_.voters();
  const auto former = std::ranges::find(voters, connection.peer(), &crypto::TicketPeer::node);
  if (former == voters.end()) return why;
  if (consider({*reached, former->address})) (void)connection.endpoint().connect(*reached, former->address);
  const Examined& examined = examined_[former->address];
  if (examined.node != *reached || examined.verdict) return {Code::UNAVAILABLE, why.message};
  const Error& refusal = examined.verdict.error();
  const std::string message = fmt::format("{}, which {}", why.message, refusal.message);
  if (refusal.code != Code::WRONG_PEER) {
    replaced_.erase(former->node);
    return {Code::UNAVAILABLE, message};
  }
  note_replaced(former->node,
                fmt::format("node {} has the address of member {}, {}, and {}", reached->short_string(),
                            former->node.short_string(), former->address, refusal.message));
  return {why.code, message};
}

void Successors::note_replaced(const NodeId& voter, std::string message) {
  const TimeNs now = context_.executor.now();
  std::erase_if(replaced_, [now](const auto& one) { return now - one.second.seen_at > kReplacedTime; });
  Replaced& replaced = replaced_.try_emplace(voter, Replaced{now}).first->second;
  replaced.seen_at = now;
  replaced.message = std::move(message);
}

Result<> Successors::check_not_replaced() const {
  if (replaced_.empty() || reaches_a_voter()) return {};
  const auto is_replaced = [this](const crypto::TicketPeer& voter) {
    const auto found = replaced_.find(voter.node);
    return found != replaced_.end() && found->second.seen_at - found->second.since >= kReplacedTime &&
           context_.executor.now() - found->second.seen_at <= kReplacedTime;
  };
  if (!std::ranges::all_of(node_.voters(), is_replaced)) return {};
  return fail(Code::WRONG_PEER, "{}", replaced_.begin()->second.message);
}

bool Successors::consider(const crypto::TicketPeer& peer) {
  const TimeNs now = context_.executor.now();
  std::erase_if(examined_, [now](const auto& one) { return one.second.again_at < now - kSightingTime; });
  Examined& examined = examined_[peer.address];
  if (now < examined.again_at || context_.background.state() != rt::Region::State::open) return false;
  if (examined.node != peer.node) examined = {peer.node};
  examined.again_at = kNever;
  examined.dial_error.reset();
  context_.background.spawn("successor", [this, peer](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> verdict =
        co_await module::within(cx, kExamineTime, [&](rt::Cx& task) { return examine(task, peer); });
    examined_[peer.address] = {peer.node, cx.after(kExaminePeriod), std::move(verdict)};
    co_return Result<>();
  });
  return true;
}

void Successors::consider_neighbours() {
  const TimeNs now = context_.executor.now();
  if (now < neighbour_at_ || reaches_a_voter() || ASPEN_MUTANT("node-client-ignores-neighbours")) return;
  neighbour_at_ = now + kExaminePeriod;
  std::vector<net::Connection*> neighbours = context_.peers.connections();
  std::erase_if(neighbours, [](const net::Connection* one) { return !one->membership().is_member(); });
  if (neighbours.empty()) return;
  const net::Connection& next = *neighbours[neighbour_turn_++ % neighbours.size()];
  consider({next.peer(), next.remote_address()});
}

rt::Task<Result<>> Successors::examine(rt::Cx& cx, crypto::TicketPeer peer) {
  const crypto::GrantChain dialed_with = context_.identity.chain;
  while (context_.peers.find(peer.node) == nullptr) {
    if (const std::optional<Error>& why = examined_[peer.address].dial_error) {
      if (!std::ranges::equal(dialed_with, context_.identity.chain))
        co_return fail(Code::UNAVAILABLE, "has yet to see this node's new ticket");
      if (why->code == Code::PERMISSION_DENIED && cx.now() >= log_at_ &&
          !node_.roster().config.members.empty()) {
        log_at_ = cx.after(kSightingLogPeriod);
        log(LogLevel::error,
            "another node has the address {}, and refuses this member: {}; if the cluster was restored, stop "
            "this member",
            peer.address, why->message);
      }
      co_return fail(is_transient(*why, Repeat::request) ? Code::UNAVAILABLE : Code::WRONG_PEER,
                     "cannot be used: {}", why->message);
    }
    if (!co_await cx.sleep(kDialPollPeriod)) co_return fail(Code::UNAVAILABLE, "does not answer");
  }
  ASPEN_CO_TRY(const Roster roster, co_await roster_of(cx, peer));
  // A known voter is trusted more: it also knows whether this node is revoked. But one that outlived a
  // restore does not know that it was removed.
  const auto still_counts = [&](const crypto::TicketPeer& voter) {
    return context_.peers.find(voter.node) != nullptr &&
           std::ranges::count(roster.config.removed, voter.node, &raft::RemovedMember::node) == 0;
  };
  if (std::ranges::any_of(node_.voters(), still_counts)) co_return Result<>();
  for (const raft::Member& member : roster.config.members) {
    if (takes_part(member))
      node_.learn(member.node, member.node == peer.node ? peer.address : member.address);
  }
  co_return Result<>();
}

rt::Task<Result<Roster>> Successors::roster_of(rt::Cx& cx, crypto::TicketPeer peer) {
  net::Connection* connection = context_.peers.find(peer.node);
  if (connection == nullptr) co_return fail(Code::UNAVAILABLE, "has closed the connection");
  if (!connection->membership().is_member() && !ASPEN_MUTANT("node-client-is-successor"))
    co_return fail(Code::WRONG_PEER, "has no member's ticket");
  if (!connection->version(module::kRoster))
    co_return fail(Code::WRONG_PEER, "runs an older release; upgrade it, or use a newer ticket");
  const Result<Bytes> reply = co_await module::exchange(cx, *connection, module::kRoster, {}, kExamineTime);
  if (!reply) co_return fail(Code::UNAVAILABLE, "does not answer: {}", reply.error().message);
  const Roster theirs = decode_roster(*reply).value_or(Roster());
  if (theirs.config.find(peer.node) == nullptr) co_return fail(Code::WRONG_PEER, "is no member");
  Roster ours = node_.roster();
  if (ours.config.members.empty()) {
    for (const crypto::TicketPeer& voter : node_.voters())
      ours.config.members.push_back({.node = voter.node});
  }
  if (may_be_one_cluster(ours, theirs)) co_return theirs;
  note_second_cluster(peer);
  co_return fail(Code::WRONG_PEER,
                 "is in a second cluster with this network's id; to use that one, take a ticket from it");
}

void Successors::note_second_cluster(const crypto::TicketPeer& peer) {
  const TimeNs now = context_.executor.now();
  second_cluster_until_ = now + kSightingTime;
  second_cluster_ = fmt::format(
      "a second cluster has this network's id, with member {} at {}; back up both, then stop and empty the "
      "members of one",
      peer.node.short_string(), peer.address);
  if (now < log_at_ || node_.roster().config.members.empty()) return;
  log_at_ = now + kSightingLogPeriod;
  log(LogLevel::error, "{}", second_cluster_);
}

std::string Successors::second_cluster() const {
  return context_.executor.now() < second_cluster_until_ ? second_cluster_ : "";
}

rt::Task<Result<>> Successors::watch(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kExaminePeriod)));
    const Roster ours = node_.roster();
    if (ours.config.members.empty()) continue;
    std::vector<crypto::TicketPeer> strangers;
    for (const net::Connection* connection : context_.peers.connections()) {
      if (connection->version(kRaft) && ours.config.find(connection->peer()) == nullptr)
        strangers.push_back({connection->peer(), connection->remote_address()});
    }
    for (const crypto::TicketPeer& stranger : strangers) (void)co_await roster_of(cx, stranger);
  }
}

}  // namespace aspen::node
