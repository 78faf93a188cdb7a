#include "core/modules/eventlog/links.h"

#include "core/net/limits.h"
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

void send_answer(module::Link& link, uint64_t number, Result<Reply> reply) {
  if (!reply) reply = Reply(Failed{reply.error(), reply.error().revision});
  if (link.send(codec::encode(Answer{number, *std::move(reply)}), {.key = number})) return;
  const Error behind(Code::UNAVAILABLE, Applied::MAYBE, "too many replies wait for this node to read them");
  std::ignore = link.send(codec::encode(Answer{number, Failed{behind}}));
}

size_t appended_bytes(const Request& request) {
  size_t bytes = 0;
  if (const Write* write = write_in(request)) {
    for (const Item& item : write->items) {
      if (const auto* append = std::get_if<Append>(&item)) bytes += append->records.size();
    }
  }
  return bytes;
}

size_t bytes_read(const Result<Reply>& reply) {
  size_t bytes = 0;
  if (const auto* read = reply ? std::get_if<Events>(&*reply) : nullptr) {
    for (const Event& event : read->events) bytes += sizeof event.time + event.data.size();
  }
  return bytes;
}

Result<std::pair<uint64_t, Result<Reply>>> decode_answer(BytesView frame) {
  ASPEN_TRY(Answer answer, codec::decode<Answer>(frame, "reply about a log"));
  const auto* failed = std::get_if<Failed>(&answer.reply);
  if (failed == nullptr) return std::pair(answer.number, Result<Reply>(std::move(answer.reply)));
  Error error = failed->error.value_or(Error(Code::PROTOCOL, "a member failed without an error"));
  error.revision = failed->revision;
  return std::pair(answer.number, Result<Reply>(std::unexpected(std::move(error))));
}

Result<Reply> lost_member(const NodeId& node, const Error& why) {
  const Code code = why.code == Code::PERMISSION_DENIED ? why.code : Code::CONNECTION_LOST;
  return fail(code, "member {}: {}", node.short_string(), why.message);
}

}  // namespace

Links::Links(const module::Context& context, rt::Region& region, Handler handler)
    : context_(context),
      region_(region),
      handler_(std::move(handler)),
      self_{context.identity.id(), context.identity.membership},
      calls_(context.executor, context.peers,
             {module::kEventLog, kUnsentBytesMax, decode_answer, lost_member}) {}

rt::Task<Result<Reply>> Links::ask(rt::Cx& cx, NodeId node, const std::string& name, const Request& request,
                                   DurationNs patience) {
  if (node == self_.node && handler_) co_return co_await handler_(cx, self_, name, request);
  if (calls_.find(node) == nullptr && context_.peers.find(node) == nullptr) {
    const auto dial = [&](rt::Cx& task) { return context_.peers.connect(task, node); };
    if (const auto dialed = co_await rt::timeout(cx, kDialTime, dial); !dialed)
      co_return not_sent(node, dialed.error());
  }
  rt::Window::Permit permit;
  if (const size_t bytes = appended_bytes(request); bytes > limits::kSmallMessageBytes) {
    ASPEN_CO_TRY(permit, co_await writing_.enter(cx, bytes));
  }
  const Result<module::Link*> opened = calls_.open(node);
  if (!opened) co_return not_sent(node, opened.error());
  module::Link& link = **opened;
  if (link.version() < kGreetVersion) {
    if (std::holds_alternative<Greet>(request)) co_return Greeting();
    if (const Write* write = write_in(request); write != nullptr && wants_remarks(*write)) {
      permit.reset();
      const auto* guarded = std::get_if<GuardedWrite>(&request);
      const Request older = guarded != nullptr ? Request(GuardedWrite{guarded->id, without_remarks(*write)})
                                               : Request(without_remarks(*write));
      co_return co_await ask(cx, node, name, older, patience);
    }
  }
  if (link.version() < kGuardedWriteVersion) {
    if (const auto* guarded = std::get_if<GuardedWrite>(&request)) {
      permit.reset();
      co_return co_await check_and_write(cx, node, name, *guarded, patience);
    }
  }
  rt::Oneshot<Result<Reply>> reply;
  const auto encode = [&](uint64_t number) { return codec::encode(CallView{number, name, request}); };
  const auto number = calls_.send(link, encode, [&](Result<Reply> got) { reply.set(std::move(got)); });
  if (!number) co_return not_sent(node, number.error());
  uint64_t progress = link.progress();
  rt::Timer timer(cx.executor(), [&] {
    if (has_advanced(node, progress)) return timer.arm(cx.after(patience));
    reply.set(fail(Code::CONNECTION_LOST, "member {} does not answer", node.short_string()));
  });
  timer.arm(cx.after(patience));
  Result<Result<Reply>> received = co_await reply.recv(cx);
  if (!calls_.withdraw(*number) && calls_.forget(*number))
    (void)link.send(codec::encode(Call{*number, {}, Cancel{}}));
  ASPEN_CO_CHECK(received);
  co_return *std::move(received);
}

bool Links::has_advanced(const NodeId& node, uint64_t& progress) const {
  const module::Link* link = calls_.find(node);
  return link != nullptr &&
         std::exchange(progress, link->progress()) + limits::kSmallFrameBytes < link->progress();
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
  const Running::Limits limits{kRequestsMax, kRequestBytesMax,
                               "too many of this node's requests about logs wait at one member"};
  const auto running = std::make_shared<Running>(region_, stream.connection(), limits);
  const auto rereads = std::make_shared<rt::Window>(context_.executor, "reads of logs",
                                                    rt::Window::Limits{.count = kRereadsMax});
  module::Link::of(
      context_.executor, stream, kUnsentBytesMax,
      [this, running, rereads](module::Link& link, BytesView frame) {
        return receive(*running, rereads, link, frame);
      },
      [running](const Error&) { running->cancel_all(); });
}

// A read may wait for records, so it cannot reserve space first. A large reply without space is read again
// later.
rt::Task<Result<Reply>> Links::read(rt::Cx& cx, const module::Caller& caller, const Call& call,
                                    module::Link& link, rt::Window& rereads) {
  Result<Reply> reply = co_await handler_(cx, caller, call.name, call.request);
  const size_t bytes = link.queued_bytes() < kReadPauseBytes ? 0 : bytes_read(reply);
  if (bytes <= limits::kSmallMessageBytes) co_return reply;
  reply = Reply();
  ASPEN_CO_TRY(const rt::Window::Permit permit, co_await rereads.enter(cx, bytes));
  ASPEN_CO_CHECK(co_await link.drain_below(cx, kReadPauseBytes));
  co_return co_await handler_(cx, caller, call.name, call.request);
}

Result<> Links::receive(Running& running, const std::shared_ptr<rt::Window>& rereads, module::Link& link,
                        BytesView frame) {
  if (region_.state() != rt::Region::State::open) {
    link.reset(Code::SHUTDOWN);
    return {};
  }
  ASPEN_TRY(Call call, codec::decode<Call>(frame, "request about a log"));
  const uint64_t number = call.number;
  if (std::holds_alternative<Cancel>(call.request)) {
    link.withdraw(number);
    running.cancel(number);
    return {};
  }
  return running.start(
      "log request", number, frame.size(),
      [this, &link, rereads, call = std::move(call)](rt::Cx& cx, const module::Caller& caller) {
        if (std::holds_alternative<Read>(call.request)) return read(cx, caller, call, link, *rereads);
        return handler_(cx, caller, call.name, call.request);
      },
      [link = link.shared_from_this(), number](Result<Reply> reply) {
        send_answer(*link, number, std::move(reply));
      });
}

}  // namespace aspen::eventlog
