#include "core/modules/named_groups/holder.h"

#include "core/group/group_requests.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/rt/timeout.h"

namespace aspen::named_groups {
namespace {

constexpr DurationNs kConnectTime = kSecond;
constexpr DurationNs kQuestionTime = 5 * kSecond;
constexpr DurationNs kCommandTime = 60 * kSecond;
constexpr DurationNs kLookPeriod = 200 * kMillisecond;
constexpr DurationNs kDialPeriod = kSecond;
// No operator removes a client that is gone, and its vote would be missed for ever.
constexpr DurationNs kDeadVoterTime = 30 * kSecond;
constexpr size_t kLogBytes = 16u << 20;

node::GroupOptions options_of(const NodeId& self, std::string address) {
  node::GroupOptions options;
  options.node = self;
  options.address = std::move(address);
  options.log_bytes_max = kLogBytes;
  options.dead_voter_after = kDeadVoterTime;
  return options;
}

std::vector<NodeId> providers(const Holder::Ground& ground, const std::string& name) {
  std::vector<NodeId> nodes;
  for (const mesh::Peer* peer : ground.mesh.providers(mesh::OfferKind::group, name)) {
    if (peer->id() != ground.context.identity.id()) nodes.push_back(peer->id());
  }
  return nodes;
}

// The answer's proof is empty unless it is right.
rt::Task<Result<Answer>> call(rt::Cx& cx, const Holder::Ground& ground, const GroupKey& key, NodeId node,
                              Call request, DurationNs time) {
  const NodeId& self = ground.context.identity.id();
  const auto unsent = [](Code code, const Error& why) {
    return std::unexpected(Error(code, Applied::NO, why.message));
  };
  const auto permit = co_await ground.calls.acquire(cx);
  if (!permit) co_return unsent(permit.error().code, permit.error());
  module::PeerTable& peers = ground.context.peers;
  if (peers.find(node) == nullptr)
    (void)co_await rt::timeout(cx, kConnectTime, [&](rt::Cx& task) { return peers.connect(task, node); });
  net::Connection* connection = peers.find(node);
  if (connection == nullptr) {
    co_return std::unexpected(
        Error(Code::UNAVAILABLE, Applied::NO, fmt::format("node {} is unreachable", node.short_string())));
  }
  request.proof = key.proof(self, node);
  const Result<Bytes> reply =
      co_await module::exchange(cx, *connection, module::kGroupCall, codec::encode(request), time);
  if (!reply) co_return std::unexpected(Error(reply.error().code, Applied::MAYBE, reply.error().message));
  ASPEN_CO_TRY(Answer answer, codec::decode<Answer>(*reply, "answer about a named group"));
  if (!key.accepts(answer.proof, node, self)) answer.proof.clear();
  co_return answer;
}

}  // namespace

Holder::Holder(const Ground& ground, std::string name, const GroupKey& key,
               std::unique_ptr<node::LogHost> logs, std::string address)
    : ground_(ground),
      name_(std::move(name)),
      number_(number_of(name_)),
      key_(key),
      logs_(std::move(logs)),
      links_(ground.context.background),
      groups_(ground.platform, links_, *logs_, *this, options_of(self(), std::move(address))) {
  links_.attach(ground.endpoint);
  links_.open_guarded = std::bind_front(&Holder::open_link, this);
}

fitness::Circle::Ground Holder::circle() {
  const auto members = [this]() -> std::span<const raft::Member> {
    const node::Group* group = groups_.find(number_);
    if (group == nullptr) return {};
    return group->driver().core().config().members;
  };
  return {number_, logs_->writer(), groups_, members};
}

rt::Task<Result<bool>> Holder::find(rt::Cx& cx, Ground ground, std::string name, GroupKey key, bool may_found,
                                    std::string remedy) {
  for (std::string obstacle;;) {
    bool refused = false, silent = false;
    for (const NodeId& node : providers(ground, name)) {
      const Result<Answer> answer =
          co_await call(cx, ground, key, node, {number_of(name), {}}, kQuestionTime);
      if (answer && answer->holds && !answer->proof.empty()) co_return true;
      refused |= answer && answer->holds;
      silent |= !answer;
      if (!answer && !cx.cancelled()) obstacle = answer.error().message;
    }
    if (refused && !silent)
      co_return fail(Code::PERMISSION_DENIED, "group {} has another key; use the one that founded it", name);
    if (may_found && !silent) co_return false;
    if (const Result<> slept = co_await cx.sleep(kLookPeriod); !slept) {
      co_return fail(slept.error().code, "{}, looking for group {}: {}", slept.error().message, name,
                     silent ? obstacle : "no node has it open; " + remedy);
    }
  }
}

bool Holder::holds() {
  const node::Group* group = groups_.find(number_);
  return group != nullptr && !group->empty() && !group->driver().failure();
}

Result<> Holder::update_offer() {
  if (holds() == offered_) return {};
  const mesh::Offer offer{mesh::OfferKind::group, name_};
  if (offered_) ground_.mesh.withdraw(offer);
  if (!offered_) ASPEN_CHECK(ground_.mesh.offer(offer));
  offered_ = !offered_;
  return {};
}

// A full group gives up the learners that are gone, which are mostly former voters.
bool Holder::makes_room(const NodeId& node) {
  const raft::Config& config = groups_.find(number_)->driver().core().config();
  const mesh::Peer* peer = ground_.mesh.peer(node);
  return config.members.size() == limits::kMembersMax && !config.is_voter(config.find(node)->peer) &&
         (peer == nullptr || !peer->live());
}

// Only members know of removals, and the leader may be a client. A removed node that still runs stays.
rt::Task<Result<>> Holder::drop_removed(rt::Cx& cx) {
  const raft::Config& roster = ground_.node.roster();
  for (const raft::RemovedMember& one : roster.removed) {
    const mesh::Peer* peer = ground_.mesh.peer(one.node);
    if (groups_.find(number_)->driver().core().config().find(one.node) == nullptr ||
        roster.find(one.node) != nullptr || (peer != nullptr && peer->live()))
      continue;
    const node::Request request{.kind = node::RequestKind::remove_member,
                                .body = encode(node::MemberRequest{number_, one.node})};
    ASPEN_CO_CHECK(co_await rt::timeout(
        cx, kDialPeriod, [&](rt::Cx& task) { return groups_.change(task, number_, request); }));
    break;
  }
  co_return Result<>();
}

rt::Task<Result<>> Holder::keep(rt::Cx& cx, rt::Lane& lane) {
  rt::Region region(cx);
  region.spawn("named group", [this](rt::Cx& task) {
    return groups_.keep(task, {std::bind_front(&Holder::makes_room, this), [] { return false; }});
  });
  region.spawn("log check", [this, &lane](rt::Cx& task) {
    return logs_->verify(task, lane, [this](const Error& error) { groups_.storage_failed(error); });
  });
  while (co_await cx.sleep_until(next_multiple(cx.now(), kDialPeriod))) {
    (void)update_offer();
    const node::Group* group = groups_.find(number_);
    if (group == nullptr) continue;
    // A client has another address after each start, so those in the configuration may all be old.
    for (const raft::Member& member : group->driver().core().config().members) {
      if (ground_.context.peers.find(member.node) == nullptr) (void)ground_.context.peers.dial(member.node);
    }
    if (ground_.node.is_member()) (void)co_await drop_removed(cx);
  }
  co_await region.close();
  co_return cx.checkpoint();
}

std::vector<NodeId> Holder::reachable() const {
  return providers(ground_, name_);
}

rt::Task<node::Response> Holder::ask(rt::Cx& cx, NodeId node, node::Request request, bool* reached) {
  const DurationNs time = request.kind == node::RequestKind::group_command ? kCommandTime : kQuestionTime;
  const Result<Answer> answer =
      co_await call(cx, ground_, key_, node, {number_, {}, node::encode_request(0, request)}, time);
  const bool proven = answer && !answer->proof.empty();
  if (reached != nullptr) *reached = proven;
  if (!answer) co_return node::Response{std::unexpected(answer.error()), std::nullopt};
  if (!proven) {
    const std::string why =
        fmt::format("node {} does not have group {} with this key", node.short_string(), name_);
    co_return node::Response{std::unexpected(Error(Code::UNAVAILABLE, Applied::NO, why)), std::nullopt};
  }
  Result<node::IdentifiedResponse> decoded = node::decode_response(answer->response);
  if (!decoded) co_return node::Response{std::unexpected(decoded.error()), std::nullopt};
  co_return std::move(decoded->response);
}

rt::Task<Result<Answer>> Holder::answer(rt::Cx& cx, NodeId caller, Call call) {
  if (!key_.accepts(call.proof, caller, self())) co_return Answer{holds()};
  Answer answer{holds(), key_.proof(self(), caller)};
  if (call.request.empty()) co_return answer;
  ASPEN_CO_TRY(const node::IdentifiedRequest asked, node::decode_request(call.request));
  if (node::group_of(asked.request).value_or(0) != number_)
    co_return fail(Code::PROTOCOL, "the request is not about this group");
  const auto reply = std::make_shared<rt::Oneshot<node::Response>>();
  node::serve_group_request(groups_, caller, asked.request,
                            [reply](node::Response response) { reply->set(std::move(response)); });
  ASPEN_CO_TRY(const node::Response response, co_await reply->recv(cx));
  answer.response = node::encode_response(0, response);
  co_return answer;
}

Result<net::Stream*> Holder::open_link(net::Connection& connection, uint64_t subprotocol) {
  ASPEN_TRY(net::Stream * stream, connection.open_stream(module::kGroupLink));
  const Link link{number_, key_.proof(self(), connection.peer()), subprotocol == node::kSnapshot};
  const Result<> sent = stream->send(codec::encode(link));
  if (sent) return stream;
  stream->reset(sent.error().code);
  return std::unexpected(sent.error());
}

void Holder::accept(net::Stream& stream, const Link& link) {
  if (!key_.accepts(link.proof, stream.connection().peer(), self()))
    return stream.reset(Code::PERMISSION_DENIED, "the group has another key");
  link.snapshot ? links_.accept_snapshot(stream) : links_.accept_raft(stream);
}

}  // namespace aspen::named_groups
