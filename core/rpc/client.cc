#include "core/rpc/client.h"

#include "core/module/peer_table.h"
#include "core/rt/timeout.h"

namespace aspen::rpc {

Client::Client(const module::Context& context, mesh::Mesh& mesh)
    : context_(context),
      mesh_(mesh),
      directory_(static_cast<uint32_t>(context.identity.session)),
      caller_(*this, directory_),
      alarm_(context.executor, [this] { caller_.tick(); }) {}

Result<Target> Client::check(std::string_view target, const Body& request) const {
  ASPEN_TRY(const Target parts, parse_target(target));
  ASPEN_CHECK(module::authorize(context_.identity.membership, module::Action::call, parts.service));
  if (const Result<> valid = check_body("request", {request.data, request.encoding}); !valid) {
    return fail(valid.error().code, "cannot call {}: {}", target, valid.error().message);
  }
  return parts;
}

rt::Task<Result<>> Client::discover(rt::Cx& cx, Target target) {
  while (directory_.find(target) == nullptr) {
    // The catalog may be behind, so only a sync shows that a method is unknown.
    Result<> waited = co_await mesh_.sync(cx);
    if (directory_.find(target) != nullptr) break;
    if (!waited && !cx.cancelled()) co_return waited;
    if (directory_.has(target.service)) co_return std::unexpected(directory_.unknown_method(target));
    while (waited && !directory_.has(target.service)) waited = co_await provider_added_.wait(cx);
    if (!waited) co_return std::unexpected(no_provider(target, waited.error()));
  }
  co_return Result<>();
}

rt::Task<Result<>> Client::run(rt::Cx& cx, AwaitedCall& call) {
  if (directory_.find(call.target) == nullptr) {
    ASPEN_CO_CHECK(co_await discover(cx, call.target));
  }
  if (const Result<> active = cx.checkpoint(); !active) {
    co_return std::unexpected(interrupted(call.target, active.error(), Applied::NO, "it was not sent"));
  }
  caller_.start(call);
  while (!call.outcome && !call.accepted) {
    const Result<> waited = co_await call.changed.wait(cx);
    if (!waited && !call.accepted) caller_.abandon(call, waited.error());
  }
  if (call.accepted || *call.outcome) co_return Result<>();
  co_return std::unexpected(call.outcome->error());
}

rt::Task<Result<Body>> Client::call(rt::Cx& cx, std::string target, Body request) {
  AwaitedCall call;
  ASPEN_CO_TRY(call.target, check(target, request));
  call.request = std::move(request);
  call.deadline = cx.deadline();
  ASPEN_CO_CHECK(co_await run(cx, call));
  co_return *std::move(call.outcome);
}

rt::Task<Result<uint64_t>> Client::call_stream(rt::Cx& cx, std::string target, Body request,
                                               DurationNs duration_max) {
  if (duration_max < 0)
    co_return fail(Code::INVALID_ARGUMENT, "the duration is negative; use 0 for no limit");
  if (streams_.size() >= kOpenStreamsMax) {
    co_return fail(Code::OVERLOADED, "{} streaming calls are open, which is the limit; close some",
                   kOpenStreamsMax);
  }
  // Until it is accepted the call is outside streams_, where close_stream() cannot destroy it.
  auto call = std::make_unique<StreamCall>();
  call->name = std::move(target);
  ASPEN_CO_TRY(call->target, check(call->name, request));
  call->request = std::move(request);
  call->streaming = true;
  const DurationNs duration = duration_max > 0 ? duration_max : kNever;
  call->deadline = cx.after(duration);
  ASPEN_CO_CHECK(co_await rt::timeout(cx, duration, [&](rt::Cx& task) { return run(task, *call); }));
  call->expiry.emplace(context_.executor,
                       [this, &open = *call] { caller_.abandon(open, {Code::DEADLINE_EXCEEDED, ""}); });
  if (call->deadline != kNever) call->expiry->arm(call->deadline);
  streams_.emplace(++last_stream_, std::move(call));
  co_return last_stream_;
}

rt::Task<Result<std::vector<Body>>> Client::next_parts(rt::Cx& cx, uint64_t stream) {
  for (auto found = streams_.find(stream); found != streams_.end(); found = streams_.find(stream)) {
    StreamCall& call = *found->second;
    if (!call.parts.empty()) co_return caller_.take_parts(call);
    if (call.outcome && !*call.outcome) co_return std::unexpected(call.outcome->error());
    if (call.outcome) break;
    const Result<> waited = co_await call.changed.wait(cx);
    if (!waited && streams_.contains(stream)) {
      co_return std::unexpected(interrupted(call.target, waited.error(), Applied::MAYBE, "no part arrived"));
    }
  }
  co_return std::vector<Body>();
}

void Client::close_stream(uint64_t stream) {
  if (const auto entry = streams_.extract(stream)) caller_.abandon(*entry.mapped(), {Code::CANCELLED, ""});
}

rt::Task<Result<std::vector<ServiceInfo>>> Client::services(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  co_return directory_.list(context_.identity.membership);
}

Result<> Client::open(const NodeId& node) {
  if (net::Connection* connection = context_.peers.find(node)) return attach(*connection);
  ASPEN_CHECK(context_.peers.dial(node));
  dialing_.insert(node);
  return {};
}

Result<> Client::attach(net::Connection& connection) {
  const NodeId node = connection.peer();
  ASPEN_ASSERT(!links_.contains(node));
  ASPEN_TRY(net::Stream * stream, connection.open_stream(module::kRpc));
  FrameStream::Callbacks callbacks{
      .received = [this, node](const Frame& frame) { return caller_.receive(node, frame); },
      .writable = [this, node] { caller_.writable(node); },
      .closed =
          [this, node](const Error& why) {
            links_.erase(node);
            caller_.lost(node, why);
          }};
  links_.try_emplace(node, context_.executor, *stream, std::move(callbacks));
  send(node, frame::Ping{});
  return {};
}

void Client::on_connected(net::Connection& connection) {
  if (dialing_.erase(connection.peer()) == 0) return;
  if (const Result<> attached = attach(connection); !attached)
    caller_.lost(connection.peer(), attached.error());
}

void Client::on_disconnected(const NodeId& node, const Error& why) {
  if (dialing_.erase(node) > 0) caller_.lost(node, why);
}

void Client::on_change(const mesh::Change& change) {
  caller_.verify(change.peer.id());  // it may have restarted or become suspect
  if (directory_.apply(change)) {
    provider_added_.notify_all();
    caller_.retry_parked();
  }
  if (change.peer.live()) return;
  if (const auto link = links_.find(change.peer.id()); link != links_.end()) link->second.challenge();
}

void Client::stop() {
  while (!streams_.empty()) close_stream(streams_.begin()->first);
  for (auto& [node, link] : links_) link.close({Code::SHUTDOWN, "the caller is closing"});
}

void Client::report(module::Counters& counters) const {
  caller_.report(counters);
  counters["streams_open"] = streams_.size();
}

}  // namespace aspen::rpc
