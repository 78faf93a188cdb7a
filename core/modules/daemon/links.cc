#include "core/modules/daemon/links.h"

#include "core/base/buggify.h"
#include "core/base/crc32c.h"
#include "core/base/reason.h"
#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {
namespace {

Result<std::pair<uint64_t, Answer>> decode_response(BytesView frame) {
  ASPEN_TRY(Response response, codec::decode<Response>(frame, "daemon response"));
  return std::pair(response.id, std::move(response.answer));
}

Answer lost_connection(const NodeId& node, const Error& why) {
  return Retry{fmt::format("the connection to node {} ended: {}", node.short_string(), why.message), true};
}

TimeNs deadline_of(const Command& command, TimeNs now) {
  const auto* call = std::get_if<ActorCall>(&command);
  return call != nullptr && call->timeout != 0 ? now + call->timeout : kNever;
}

}  // namespace

bool is_lost_connection(const Retry& retry) {
  const std::optional<Mention> ended = mention_of(Reason::connection_ended, retry.reason);
  return retry.maybe_applied && ended && ended->before.empty();
}

Links::Links(rt::Executor& executor, module::PeerTable& peers, mesh::Mesh& mesh)
    : executor_(executor),
      peers_(peers),
      mesh_(mesh),
      calls_(executor, peers, {module::kDaemon, kLinkQueueBytesMax, decode_response, lost_connection}) {}

void Links::accept(net::Stream& stream, Handler handler) {
  auto receive = [this, &stream, handler = std::move(handler)](module::Link& link,
                                                               BytesView frame) -> Result<> {
    ASPEN_TRY(Request request, codec::decode<Request>(frame, "daemon request"));
    if (std::holds_alternative<ActorCancel>(request.command)) link.withdraw(request.id);
    auto respond = [link = link.shared_from_this(), id = request.id, version = link.version(),
                    deadline = deadline_of(request.command, executor_.now())](Answer answer) {
      if (auto* expired = std::get_if<Expired>(&answer); expired != nullptr && version < kKeptWorkVersion)
        expired->forgotten.reset();
      const Result<> sent =
          link->send(codec::encode(Response{id, std::move(answer)}), {.key = id, .deadline = deadline});
      if (!sent) std::ignore = link->send(codec::encode(Response{id, Retry{sent.error().message, true}}));
    };
    handler(stream.connection(), std::move(request), std::move(respond));
    return {};
  };
  std::erase_if(incoming_, [](const auto& entry) { return entry.second.expired(); });
  incoming_[stream.connection().peer()] =
      module::Link::of(executor_, stream, kLinkQueueBytesMax, std::move(receive)).weak_from_this();
}

size_t Links::unsent_answers(const NodeId& node) const {
  const auto found = incoming_.find(node);
  const std::shared_ptr<module::Link> link = found != incoming_.end() ? found->second.lock() : nullptr;
  return link ? link->queued_bytes() : 0;
}

rt::Task<Result<>> Links::connect(rt::Cx& cx, NodeId node) {
  if (peers_.find(node) != nullptr) co_return Result<>();
  auto connected = co_await within(cx, kRecheckPeriod, [this, node](rt::Cx& task) -> rt::Task<Result<>> {
    if (mesh_.peer(node) == nullptr) ASPEN_CO_CHECK(co_await mesh_.sync(task));
    ASPEN_CO_CHECK(co_await peers_.connect(task, node));
    co_return Result<>();
  });
  if (connected) co_return connected;
  const bool silent = connected.error().code == Code::DEADLINE_EXCEEDED;
  co_return fail(Code::UNAVAILABLE, "node {} is unreachable{}", node.short_string(),
                 silent ? "" : ": " + connected.error().message);
}

Result<uint64_t> Links::send(const NodeId& node, const std::string& name, Command command, Respond respond,
                             uint64_t life) {
  ASPEN_TRY(module::Link * link, calls_.open(node));
  const auto encode = [&](uint64_t id) {
    Request request{id, name, std::move(command)};
    if (life != 0 && link->version() >= kLifeVersion) request.life.emplace(life);
    return codec::encode(request);
  };
  // Daemons and kinds of actors take turns. A daemon's requests keep their order, and an actor's small calls
  // get past its large ones.
  uint64_t flow = crc32c(name) * rt::kSizeClasses;
  if (auto* call = std::get_if<ActorCall>(&command)) {
    if (link->version() < kActorClaimVersion) {
      if (call->is_fenced())
        return fail(Code::UNSUPPORTED, "its host {} runs an older release; upgrade it", node.short_string());
      call->claim.reset();
    }
    flow = (crc32c(call->kind) * rt::kSizeClasses) + rt::size_class(call->arguments.size()) + 1;
  }
  return calls_.send(*link, encode, std::move(respond),
                     {.flow = flow, .deadline = deadline_of(command, executor_.now())});
}

bool Links::cancel(const NodeId& node, uint64_t request, const std::string& name, ActorCancel call) {
  if (calls_.withdraw(request)) return true;
  module::Link* link = calls_.find(node);
  if (calls_.forget(request) && link != nullptr && link->version() >= kActorCancelVersion)
    std::ignore = link->send(codec::encode(Request{request, name, std::move(call)}));
  return false;
}

bool Links::takes_timeouts(const NodeId& node) const {
  const module::Link* link = calls_.find(node);
  return link != nullptr && link->version() >= kCallTimeoutVersion;
}

bool Links::has_answered(const NodeId& node, TimeNs since) const {
  const module::Link* link = calls_.find(node);
  return link != nullptr && link->answered_at > since;
}

bool Links::takes(const NodeId& node, uint32_t version) {
  const Result<module::Link*> link = calls_.open(node);
  return !link || (*link)->version() >= version;
}

rt::Task<Result<Answer>> Links::ask(rt::Cx& cx, NodeId node, std::string name, Command command,
                                    uint64_t life) {
  if (auto connected = co_await connect(cx, node); !connected) co_return Retry{connected.error().message};
  rt::Oneshot<Answer> answered;
  const auto id =
      send(node, name, std::move(command), [&](Answer answer) { answered.set(std::move(answer)); }, life);
  if (!id) co_return Retry{id.error().message};
  Result<Answer> answer = co_await answered.recv(cx);
  forget(*id);
  if (answer && ASPEN_BUGGIFY("daemon-control-answer-lost"))
    co_return lost_connection(node, {Code::CONNECTION_LOST, "the answer was lost"});
  if (!answer) {
    answer.error().message += fmt::format(", waiting for node {}", node.short_string());
  } else if (const auto* reply = std::get_if<Reply>(&*answer); reply != nullptr && reply->error) {
    co_return std::unexpected(*reply->error);
  }
  co_return answer;
}

void Links::drop(const NodeId& node) {
  if (module::Link* link = calls_.find(node)) link->reset(Code::UNAVAILABLE, "the node has failed or left");
}

}  // namespace aspen::daemon
