#include "core/node/forming.h"

#include <fmt/ranges.h>

#include "core/base/hash.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/crypto/root_key.h"
#include "core/net/address.h"
#include "core/node/successors.h"

namespace aspen::node {
namespace {

using forming::Ask;
using forming::Tell;

constexpr DurationNs kMeetTime = 2 * kSecond;
constexpr DurationNs kRoundPause = 100 * kMillisecond;  // and up to as much again
constexpr DurationNs kWaitingNoticePeriod = 10 * kSecond;
// Before founding. Members at other addresses dial the listed ones every second, and make their cluster
// known.
constexpr DurationNs kListenTime = 3 * kSecond;
constexpr size_t kMetMax = 8;
constexpr size_t kAskedMax = 128;
constexpr int kRoundsOfTheFirst = 8;  // in which only the candidate with the lowest id proposes
constexpr const char* kVotesFile = "votes";
constexpr size_t kVotesRecordBytes = 128;

// A record of the file, which only grows: its size, the votes, zeros, and a hash of those.
Bytes votes_record(const forming::Votes& votes) {
  const Bytes fields = codec::encode(Tell{.votes = votes});
  Bytes record = static_cast<char>(fields.size()) + fields;
  record.resize(kVotesRecordBytes - sizeof(Hash));
  const Hash check = hash("aspen/votes/1", {record});
  return record.append(check.begin(), check.end());
}

// The longest list, and those that overlap it. Any other may be of a second cluster.
Forming::Peers members_told(const std::map<NodeId, Tell>& tells) {
  const Tell& longest =
      std::ranges::max_element(tells, {}, [](const auto& one) { return one.second.members.size(); })->second;
  const auto is_shared = [&](const Tell::Member& member) {
    return std::ranges::count(longest.members, member.node, &Tell::Member::node) > 0;
  };
  Forming::Peers members;
  for (const auto& [node, tell] : tells) {
    if (std::ranges::none_of(tell.members, is_shared)) continue;
    for (const Tell::Member& member : tell.members) members.push_back({member.node, member.address});
  }
  return members;
}

}  // namespace

Result<crypto::Ticket> ticket_of_secret(const NodeOptions& options) {
  if (options.secret.size() < forming::kSecretBytesMin || options.secret.size() > forming::kSecretBytesMax) {
    return fail(Code::INVALID_ARGUMENT,
                "the secret is {} bytes; use {} to {}, such as from `openssl rand -hex 32`",
                options.secret.size(), forming::kSecretBytesMin, forming::kSecretBytesMax);
  }
  if (options.peers.size() > forming::kListedMax || options.expect > limits::kMembersMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} peers are listed and {} members expected; at most {} of each",
                options.peers.size(), options.expect, forming::kListedMax);
  }
  if (options.peers.empty() && options.mode != Mode::client && (options.expect != 1 || options.data_only))
    return fail(Code::INVALID_ARGUMENT, "a secret needs `peers`: the addresses of the first members");
  for (const std::string& address : options.peers) ASPEN_CHECK(net::split_host_port(address));
  ASPEN_TRY(const crypto::KeyPair root, crypto::root_key_of_secret(options.secret));
  ASPEN_TRY(crypto::Ticket ticket, crypto::invite(root.id(), {}, root, {.roles = crypto::kRolesAll}));
  if (options.ticket.empty()) return ticket;
  ASPEN_TRY(crypto::Ticket given, crypto::parse_ticket(options.ticket, 0));
  if (given.network != ticket.network) {
    return fail(Code::INVALID_ARGUMENT, "the root key is of network {}, and the ticket of network {}",
                ticket.network.short_string(), given.network.short_string());
  }
  ticket.peers = std::move(given.peers);
  return ticket;
}

Forming::Forming(const module::Context& context, const NodeOptions& options, Node node)
    : context_(context),
      node_(std::move(node)),
      expect_(options.expect),
      restores_(!options.restore_from.empty() && !options.data_only),
      responder_(context, {4, kMeetTime},
                 [this](rt::Cx&, module::Caller, Bytes bytes) -> rt::Task<Result<Bytes>> {
                   ASPEN_CO_TRY(const Ask ask, codec::decode<Ask>(bytes, "question about forming"));
                   ASPEN_CO_TRY(const Tell tell, answer(ask));
                   co_return codec::encode(tell);
                 }) {
  const std::set<std::string> addresses(options.peers.begin(), options.peers.end());
  for (const std::string& address : addresses) listed_.push_back({address});
  const Hash terms =
      hash("aspen/terms/1",
           {fmt::format("{} {}{}", expect_, fmt::join(addresses, " "), restores_ ? " restore" : "")});
  terms_.assign(terms.begin(), terms.end());
}

net::Subprotocol Forming::subprotocol() {
  return {.id = module::kForming,
          .required_roles = crypto::kRolesAll,
          .on_stream = [this](net::Stream& stream) { responder_.accept(stream); }};
}

// --- as an acceptor ---

// A damaged last record was never told to anybody.
Result<> Forming::load_votes() {
  if (file_ != nullptr) return {};
  ASPEN_TRY(const auto folder, node_.home->open_files("forming"));
  ASPEN_TRY(const std::vector<std::string> names, folder->list());
  ASPEN_TRY(auto file, std::ranges::count(names, kVotesFile) > 0 ? folder->open(kVotesFile)
                                                                 : folder->create(kVotesFile));
  ASPEN_CHECK(folder->sync());
  for (Bytes record(kVotesRecordBytes, '\0');; file_end_ += kVotesRecordBytes) {
    ASPEN_TRY(const size_t size, file->read(file_end_, record));
    const auto tell =
        codec::decode<Tell>(BytesView(record).substr(1, static_cast<uint8_t>(record[0])), "votes");
    if (size < record.size() || !tell || votes_record(tell->votes) != record) break;
    votes_ = tell->votes;
  }
  file_ = std::move(file);
  return {};
}

Result<> Forming::save_votes(const forming::Votes& votes) {
  ASPEN_CHECK(file_->write(file_end_, votes_record(votes)));
  ASPEN_CHECK(file_->sync());
  file_end_ += kVotesRecordBytes;
  votes_ = votes;
  return {};
}

Result<Tell> Forming::answer(const Ask& ask) {
  Tell tell{.same_terms = ask.terms == terms_};
  for (const crypto::TicketPeer& member : node_.members()) {
    if (tell.members.size() < limits::kMembersMax) tell.members.push_back({member.node, member.address});
  }
  tell.candidate = tell.members.empty() && expect_ > 0 && node_.candidate();
  if (!tell.candidate || !tell.same_terms) return tell;
  ASPEN_CHECK(load_votes());
  if (const std::optional<forming::Votes> next = forming::grant(votes_, ask)) {
    ASPEN_CHECK(save_votes(*next));
    tell.granted = true;
  }
  tell.votes = votes_;
  return tell;
}

// --- meeting ---

bool Forming::hears(const NodeId& node) const {
  if (node == context_.identity.id()) return true;
  net::Connection* connection = context_.peers.find(node);
  if (connection == nullptr) return false;
  connection->probe();
  return connection->liveness() == net::Liveness::answering;
}

rt::Task<Result<>> Forming::meet(rt::Cx& cx, Listed& listed) {
  module::PeerTable& peers = context_.peers;
  if (listed.node && hears(*listed.node)) co_return Result<>();
  listed.node.reset();
  listed.trouble = "does not answer";
  const NodeId nobody = crypto::KeyPair::generate().id();
  peers.set_addresses(nobody, {listed.address});
  const Result<net::Connection*> probe = co_await peers.connect(cx, nobody);
  peers.set_addresses(nobody, {});
  const std::optional<NodeId> node = probe ? std::nullopt : node_reached(probe.error());
  if (!node) co_return Result<>();
  if (peers.find(*node) == nullptr) peers.set_addresses(*node, {listed.address});
  const Result<net::Connection*> connected = co_await peers.connect(cx, *node);
  if (connected) {
    listed = {listed.address, node, ""};
  } else if (!cx.cancelled()) {
    listed.trouble = connected.error().code == Code::NOT_A_MEMBER
                         ? "has another secret, or is of another network"
                         : "refuses: " + connected.error().message;
  }
  co_return Result<>();
}

rt::Task<Result<Forming::Tells>> Forming::ask_all(rt::Cx& cx, Ask ask) {
  ask.terms = terms_;
  Tells tells;
  ASPEN_CO_TRY(tells[context_.identity.id()], answer(ask));
  std::set<NodeId> nodes;
  for (const Listed& one : listed_) {
    if (one.node && *one.node != context_.identity.id()) nodes.insert(*one.node);
  }
  for (net::Connection* connection : context_.peers.connections()) {
    if (nodes.size() < kAskedMax && (connection->version(module::kForming) || connection->version(kRaft)) &&
        connection->membership().is_member())
      nodes.insert(connection->peer());
  }
  rt::Region asking(cx, {.deadline = cx.after(kMeetTime)});
  for (const NodeId& node : nodes) {
    asking.spawn("forming", [&, node](rt::Cx& task) -> rt::Task<Result<>> {
      net::Connection* connection = context_.peers.find(node);
      if (connection == nullptr) co_return Result<>();
      // It came by a ticket, which only a cluster gives out.
      if (!connection->version(module::kForming)) {
        tells[node].members = {{node, connection->remote_address()}};
        co_return Result<>();
      }
      ASPEN_CO_TRY(const Bytes reply, co_await module::exchange(task, *connection, module::kForming,
                                                                codec::encode(ask), kMeetTime));
      ASPEN_CO_TRY(Tell tell, codec::decode<Tell>(reply, "answer about forming"));
      tells[node] = std::move(tell);
      co_return Result<>();
    });
  }
  co_await asking.close();
  co_return tells;
}

rt::Task<Result<Forming::Peers>> Forming::look(rt::Cx& cx) {
  Tells tells;
  co_return co_await look(cx, tells);
}

Forming::Peers Forming::listed() const {
  Peers all;
  for (const Listed& one : listed_) all.push_back({one.node.value_or(NodeId()), one.address});
  return all;
}

rt::Task<Result<>> Forming::meet_all(rt::Cx& cx) {
  // An address that is silent does not hold the others up for long.
  rt::Region meeting(cx, {.deadline = cx.after(kMeetTime / 2)});
  for (Listed& one : listed_) meeting.spawn("meet", [this, &one](rt::Cx& task) { return meet(task, one); });
  co_await meeting.close();
  co_return cx.checkpoint();
}

rt::Task<Result<Forming::Peers>> Forming::look(rt::Cx& cx, Tells& tells) {
  ASPEN_CO_CHECK(co_await meet_all(cx));
  ASPEN_CO_TRY(tells, co_await ask_all(cx, {}));
  met_.clear();
  for (const auto& [node, tell] : tells) {
    const net::Connection* connection = context_.peers.find(node);
    if (node != context_.identity.id() && connection != nullptr && met_.size() < kMetMax)
      met_.push_back({node, connection->remote_address()});
  }
  co_return members_told(tells);
}

// --- as a proposer ---

bool Forming::is_quorum(const Tells& tells, bool granted) const {
  const auto agrees = [&](const std::optional<NodeId>& node) {
    const auto found = node ? tells.find(*node) : tells.end();
    return found != tells.end() && found->second.candidate && found->second.same_terms &&
           (found->second.granted || !granted);
  };
  const auto nodes = std::ranges::count_if(tells, [&](const auto& one) { return agrees(one.first); });
  const auto listed = std::ranges::count_if(listed_, agrees, &Listed::node);
  return agrees(context_.identity.id()) && std::cmp_greater_equal(nodes, expect_) &&
         std::cmp_greater_equal(listed, forming::listed_needed(listed_.size(), expect_));
}

// Returns the founder, if one was chosen.
rt::Task<Result<std::optional<NodeId>>> Forming::propose(rt::Cx& cx, const Tells& seen) {
  uint64_t ballot = 0;
  for (const auto& [node, tell] : seen) ballot = std::max(ballot, tell.votes.promised);
  ballot += 1 + (cx.env().random_u64() % 1024);
  ASPEN_CO_TRY(const Tells promises, co_await ask_all(cx, {.terms = {}, .ballot = ballot}));
  if (!is_quorum(promises, true)) co_return std::optional<NodeId>();
  forming::Votes latest{.founder = context_.identity.id()};
  for (const auto& [node, tell] : promises) {
    if (tell.granted && tell.votes.accepted > latest.accepted) latest = tell.votes;
  }
  ASPEN_CO_TRY(const Tells acceptances, co_await ask_all(cx, {{}, ballot, latest.founder}));
  co_return is_quorum(acceptances, true) ? std::optional(latest.founder) : std::nullopt;
}

std::string Forming::describe(const Tells& tells) const {
  std::vector<std::string> troubles;
  for (const Listed& one : listed_) {
    const auto tell = one.node ? tells.find(*one.node) : tells.end();
    if (!one.trouble.empty()) troubles.push_back(one.address + " " + one.trouble);
    if (tell != tells.end() && tell->second.candidate && !tell->second.same_terms)
      troubles.push_back(
          one.address +
          " has other `expect` or `peers`, or differs in `restore_from`; give all nodes the same");
  }
  const auto count = std::ranges::count_if(tells, [](const auto& one) { return one.second.candidate; });
  std::string text =
      tells.contains(context_.identity.id()) && tells.at(context_.identity.id()).candidate
          ? fmt::format("{} of {} members have met, and {} of the listed peers must be among them", count,
                        expect_, forming::listed_needed(listed_.size(), expect_))
          : "no peer knows a cluster";
  for (const std::string& trouble : troubles) text += "; " + trouble;
  return text;
}

rt::Task<Result<Forming::Peers>> Forming::settle(rt::Cx& cx) {
  const NodeId self = context_.identity.id();
  std::string waiting = "no peer has answered";
  TimeNs notice_at = cx.after(kSecond);
  TimeNs propose_at = listed_.empty() || ASPEN_MUTANT("node-founds-without-listening") ? 0 : kNever;
  for (int round = 1;; ++round) {
    Tells tells;
    Result<Peers> members = co_await look(cx, tells);
    const auto is_restored = [](const auto& one) {
      return one.second.same_terms && !one.second.members.empty();
    };
    if (restores_ && members && !members->empty() && std::ranges::none_of(tells, is_restored)) {
      co_return fail(
          Code::ALREADY_EXISTS,
          "a cluster of this secret is running; to restore, stop and empty all its members, and to join "
          "it, leave out `restore_from`");
    }
    if (members ? !members->empty() : !cx.cancelled()) co_return members;
    if (members) waiting = describe(tells);
    const bool complete = members && is_quorum(tells, false);
    if (complete && propose_at == kNever) {
      propose_at = cx.after(kListenTime);
      notice_at = std::max(notice_at, propose_at + kSecond);
    }
    if (complete && cx.now() >= propose_at) {
      const auto first = std::ranges::find_if(tells, [](const auto& one) { return one.second.candidate; });
      if (first->first == self || votes_.founder == self || round % kRoundsOfTheFirst == 0) {
        ASPEN_CO_TRY(const std::optional<NodeId> founder, co_await propose(cx, tells));
        if (founder == self) co_return Peers();
      }
      if (votes_.accepted != 0) {
        waiting = fmt::format("node {} was chosen to found the cluster; start it, or empty all directories",
                              votes_.founder.short_string());
      }
    }
    if (cx.now() >= notice_at) {
      notice_at = cx.after(kWaitingNoticePeriod);
      log(LogLevel::warn, "waiting for the cluster: {}", waiting);
    }
    const auto pause = kRoundPause + static_cast<DurationNs>(cx.env().random_u64() % kRoundPause);
    if (const Result<> slept = co_await cx.sleep(pause); !slept)
      co_return fail(slept.error().code, "{}, waiting for the cluster: {}", slept.error().message, waiting);
  }
}

}  // namespace aspen::node
