#include "core/modules/eventlog/links.h"

#include "core/module/peer_table.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

// The dial goes on afterwards, so a slow peer is reached by a later attempt.
constexpr DurationNs kDialTime = 250 * kMillisecond;

// Encodes as a Call, without copying the request.
struct CallView {
  static constexpr uint64_t kKind = Call::kKind;
  uint64_t number;
  const std::string& name;
  const Request& request;
  static void fields(auto& self, auto& field) { Call::fields(self, field); }
};

std::unexpected<Error> not_sent(const NodeId& node, const Error& why) {
  if (why.code == Code::UNSUPPORTED) {
    return fail(Code::UNSUPPORTED, "member {} is too old for event logs; upgrade it", node.short_string());
  }
  const bool refused = why.code == Code::NOT_A_MEMBER || why.code == Code::GRANT_EXPIRED;
  return std::unexpected(
      Error(refused ? why.code : Code::UNAVAILABLE, Applied::NO,
            fmt::format("member {} cannot be reached: {}", node.short_string(), why.message)));
}

void send_answer(net::Stream* stream, uint64_t number, Result<Reply> reply) {
  if (stream == nullptr) return;
  if (!reply) reply = Reply(Failed{reply.error(), reply.error().revision});
  if (stream->send(codec::encode(Answer{number, *std::move(reply)}))) return;
  const Error behind(Code::UNAVAILABLE, Applied::MAYBE, "too many replies wait for this node to read them");
  if (!stream->send(codec::encode(Answer{number, Failed{behind}}))) stream->reset(Code::OVERLOADED);
}

}  // namespace

struct Links::Outgoing {
  net::Stream* stream = nullptr;  // null once it has closed
  std::map<uint64_t, rt::Oneshot<Result<Reply>>*> calls = {};
};

struct Links::Incoming {
  net::Stream* stream = nullptr;
  module::Caller caller;
  std::map<uint64_t, rt::Join<Reply>> calls = {};
  size_t bytes = 0;
};

rt::Task<Result<std::shared_ptr<Links::Outgoing>>> Links::stream_to(rt::Cx& cx, NodeId node) {
  module::PeerTable& peers = context_.peers;
  if (!outgoing_.contains(node) && peers.find(node) == nullptr) {
    ASPEN_CO_CHECK(
        co_await rt::timeout(cx, kDialTime, [&](rt::Cx& task) { return peers.connect(task, node); }));
  }
  if (const auto found = outgoing_.find(node); found != outgoing_.end()) co_return found->second;
  net::Connection* connection = peers.find(node);
  if (connection == nullptr) co_return fail(Code::CONNECTION_LOST, "the connection has ended");
  ASPEN_CO_TRY(net::Stream * stream, connection->open_stream(module::kEventLog));
  const auto link = std::make_shared<Outgoing>(stream);
  stream->on_frame([link](Bytes frame) {
    Result<Answer> answer = codec::decode<Answer>(frame, "reply about a log");
    if (!answer) return link->stream->reset(Code::PROTOCOL, answer.error().message);
    const auto call = link->calls.find(answer->number);
    if (call == link->calls.end()) return;
    auto* failed = std::get_if<Failed>(&answer->reply);
    if (failed == nullptr) return call->second->set(std::move(answer->reply));
    Error error = failed->error.value_or(Error(Code::PROTOCOL, "a member failed without an error"));
    error.revision = failed->revision;
    call->second->set(std::unexpected(std::move(error)));
  });
  stream->on_close([this, link, node](const Error& why) {
    link->stream = nullptr;
    outgoing_.erase(node);
    const Code code = why.code == Code::PERMISSION_DENIED ? why.code : Code::CONNECTION_LOST;
    for (const auto& [number, reply] : link->calls)
      reply->set(fail(code, "member {}: {}", node.short_string(), why.message));
  });
  outgoing_.emplace(node, link);
  co_return link;
}

rt::Task<Result<Reply>> Links::ask(rt::Cx& cx, NodeId node, const std::string& name, const Request& request,
                                   DurationNs patience) {
  if (node == self_.node && handler_) co_return co_await handler_(cx, self_, name, request);
  const Result<std::shared_ptr<Outgoing>> opened = co_await stream_to(cx, node);
  if (!opened) co_return not_sent(node, opened.error());
  Outgoing& link = **opened;
  if (const auto* guarded = std::get_if<GuardedWrite>(&request);
      guarded != nullptr && link.stream->version() < kGuardedWriteVersion) {
    co_return co_await check_and_write(cx, node, name, *guarded, patience);
  }
  if (std::holds_alternative<Space>(request) && link.stream->version() < kGuardedWriteVersion)
    co_return Data{};
  const uint64_t number = ++last_call_;
  const Result<> sent = link.stream->send(codec::encode(CallView{number, name, request}));
  if (!sent) co_return not_sent(node, sent.error());
  rt::Oneshot<Result<Reply>> reply;
  rt::Timer timer(cx.executor(), [&] {
    reply.set(fail(Code::CONNECTION_LOST, "member {} does not answer", node.short_string()));
  });
  timer.arm(cx.after(patience));
  link.calls.emplace(number, &reply);
  Result<Result<Reply>> received = co_await reply.recv(cx);
  link.calls.erase(number);
  if ((!received || !timer.armed()) && link.stream != nullptr) {
    (void)link.stream->send(codec::encode(Call{number, {}, Cancel{}}));
  }
  ASPEN_CO_CHECK(received);
  co_return *std::move(received);
}

// For a member that does not know GuardedWrite. If the log is replaced between the two calls, Written::id
// shows it.
rt::Task<Result<Reply>> Links::check_and_write(rt::Cx& cx, NodeId node, const std::string& name,
                                               const GuardedWrite& guarded, DurationNs patience) {
  const Request describe = Describe{};
  Result<Reply> reply = co_await ask(cx, node, name, describe, patience);
  if (!reply) reply.error().applied = Applied::NO;
  const auto* found = reply ? std::get_if<Description>(&*reply) : nullptr;
  if (found == nullptr) co_return reply;
  if (found->id != guarded.id) co_return deleted_log(name, guarded.id);
  const Request write = guarded.write;
  co_return co_await ask(cx, node, name, write, patience);
}

void Links::accept(net::Stream& stream) {
  if (!handler_) return stream.reset(Code::UNAVAILABLE, "a client holds no logs");
  const net::Connection& connection = stream.connection();
  const auto incoming =
      std::make_shared<Incoming>(&stream, module::Caller{connection.peer(), connection.membership()});
  stream.on_frame([this, incoming](Bytes frame) { receive(incoming, frame); });
  stream.on_close([incoming](const Error&) {
    incoming->stream = nullptr;
    for (auto& [number, task] : incoming->calls) task.cancel({rt::CancelKind::user, "the caller has gone"});
  });
}

void Links::receive(const std::shared_ptr<Incoming>& incoming, BytesView frame) {
  if (region_.state() != rt::Region::State::open) return incoming->stream->reset(Code::SHUTDOWN);
  Result<Call> call = codec::decode<Call>(frame, "request about a log");
  if (!call) return incoming->stream->reset(Code::PROTOCOL, call.error().message);
  const uint64_t number = call->number;
  const auto running = incoming->calls.find(number);
  if (std::holds_alternative<Cancel>(call->request)) {
    if (running != incoming->calls.end())
      running->second.cancel({rt::CancelKind::user, "the caller gave up"});
    return;
  }
  if (running != incoming->calls.end())
    return incoming->stream->reset(Code::PROTOCOL, "a call's number is in use");
  if (incoming->calls.size() >= kRequestsMax || incoming->bytes + frame.size() > kRequestBytesMax) {
    return send_answer(
        incoming->stream, number,
        fail(Code::OVERLOADED, "too many of this node's requests about logs wait at one member"));
  }
  incoming->bytes += frame.size();
  rt::Join<Reply> task = region_.spawn("log request", [this, incoming, asked = *std::move(call)](rt::Cx& cx) {
    return handler_(cx, incoming->caller, asked.name, asked.request);
  });
  task.then([incoming, number, size = frame.size()](rt::Outcome<Reply> outcome) {
    incoming->bytes -= size;
    incoming->calls.erase(number);
    send_answer(incoming->stream, number, std::move(outcome).result());
  });
  incoming->calls.emplace(number, std::move(task));
}

}  // namespace aspen::eventlog
