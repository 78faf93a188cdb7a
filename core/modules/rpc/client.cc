#include "core/modules/rpc/client.h"

#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/module/peer_table.h"
#include "core/module/tasks.h"
#include "core/net/limits.h"
#include "core/rt/timeout.h"

namespace aspen::rpc {
namespace {

Response response_of(const OutgoingCall& call, Body reply) {
  if (!call.metadata) return {std::move(reply.data), reply.encoding};
  return {std::move(reply.data), reply.encoding, call.metadata->headers, call.metadata->trailers};
}

std::unexpected<Error> stream_was_closed() {
  return std::unexpected(
      Error(Code::CANCELLED, Applied::MAYBE, "the stream was closed before its end was read"));
}

}  // namespace

Client::Client(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules)
    : context_(context),
      mesh_(mesh),
      rules_(rules),
      directory_(static_cast<uint32_t>(context.identity.session)),
      unary_(context, mesh, directory_, rules.waits_in_silence),
      large_(context, mesh, directory_, rules.waits_in_silence),
      streaming_(context, mesh, directory_, rules.waits_in_silence) {
  large_.caller().share_choices_with(unary_.caller());
  streaming_.caller().share_choices_with(unary_.caller());
  if (std::string_view(rules.defaults.value(defaults::kUnreadStreams)) == "fail")
    streaming_.caller().unread_bytes_max = kNodePartBytesMax;
}

Caller& Client::caller_for(const OutgoingCall& call) {
  if (call.shape != Shape::unary) return streaming_.caller();
  return (call.request.data.size() > limits::kSmallMessageBytes ? large_ : unary_).caller();
}

Result<Client::Plan> Client::check(std::string_view target, Shape shape, Body& request,
                                   CallOptions& options) const {
  if (drop_malformed_trace(options.headers)) {
    if (std::string_view(rules_.defaults.value(defaults::kBadTraceparent)) == "refuse") {
      return fail(Code::INVALID_ARGUMENT,
                  "cannot call {}: its traceparent is not valid; use 00-TRACE-PARENT-FLAGS with 32, 16 and 2 "
                  "lowercase hex digits",
                  shown(target));
    }
    warn_of_conflict(rules_.defaults, defaults::kBadTraceparent, "a call with a malformed traceparent runs");
  }
  ASPEN_TRY(const Target parts, parse_target(target));
  ASPEN_CHECK(module::authorize(context_.identity.membership, module::Action::call, parts.service));
  const BodyView body = BodyView::share(request.data, request.encoding);
  Result<> valid = check_body("request", body);
  if (valid) valid = check_options(options, shape);
  if (!valid) {
    return fail(valid.error().code, "cannot call {}: {}", target, valid.error().message);
  }
  return Plan{parts, shape, body, &options};
}

rt::Task<Result<>> Client::discover(rt::Cx& cx, Target target) {
  while (directory_.find(target) == nullptr) {
    // The catalog may be behind, so only a sync shows that a method is unknown.
    Result<> waited = co_await mesh_.sync(cx);
    if (directory_.find(target) != nullptr) break;
    if (!waited && !cx.cancelled()) co_return waited;
    if (directory_.has(target.service)) co_return std::unexpected(directory_.unknown_method(target));
    if (!waited) {
      const std::string detail = fmt::format(
          "service {} has no provider that this node knows, and the members have not answered; check the "
          "connection",
          shown(target.service));
      co_return std::unexpected(interrupted(target, waited.error(), Applied::NO, detail));
    }
    while (waited && !directory_.has(target.service)) {
      mesh_.recall(mesh::OfferKind::service, std::string(target.service));
      waited = co_await module::wait_until(cx, provider_added_, cx.after(kSecond));
    }
    if (!waited) co_return std::unexpected(no_provider(target, waited.error()));
  }
  co_return Result<>();
}

rt::Task<Result<>> Client::ask_members(rt::Cx& cx) {
  const auto may_answer = [this](const crypto::TicketPeer& member) {
    return context_.peers.find(member.node) != nullptr &&
           context_.peers.liveness(member.node) != net::Liveness::unreachable;
  };
  for (;;) {
    const Result<> synced =
        co_await rt::timeout(cx, kCatalogWaitTime, [this](rt::Cx& task) { return mesh_.sync(task); });
    if (synced || synced.error().code != Code::DEADLINE_EXCEEDED || !cx.checkpoint() ||
        std::ranges::none_of(context_.peers.members(), may_answer))
      co_return synced;
  }
}

rt::Task<Result<>> Client::look_up(rt::Cx& cx, Target target) {
  const Result<> synced = co_await ask_members(cx);
  if (directory_.find(target) != nullptr) co_return Result<>();
  if (const Result<> active = cx.checkpoint(); !active)
    co_return std::unexpected(no_provider(target, active.error()));
  if (directory_.has(target.service)) co_return std::unexpected(directory_.unknown_method(target));
  mesh_.recall(mesh::OfferKind::service, std::string(target.service));  // for the next call
  co_return std::unexpected(not_available(
      target, synced ? fmt::format("no node serves {}; check the name or start one", shown(target.service))
                     : "this node knows none, and the members have not answered; check the connection"));
}

rt::Task<Result<>> Client::run(rt::Cx& cx, const Plan& plan, AwaitedCall& call) {
  call.target = plan.target;
  call.shape = plan.shape;
  call.request = plan.request;
  call.options = plan.options;
  call.tried = plan.tried;
  call.pinned = plan.pinned;
  if (!plan.pinned && directory_.find(call.target) == nullptr) {
    ASPEN_CO_CHECK(co_await find_first(cx, plan));
  }
  if (const Result<> active = cx.checkpoint(); !active) {
    co_return std::unexpected(interrupted(call.target, active.error(), Applied::NO, "it was not sent"));
  }
  Caller& caller = caller_for(call);
  caller.start(call);
  while (!call.outcome && !call.accepted) {
    if (call.lookup == OutgoingCall::Lookup::wanted && cx.checkpoint()) {
      std::ignore = co_await ask_members(cx);
      if (cx.checkpoint()) caller.looked_up(call);
      continue;
    }
    const Result<> waited = co_await call.changed.wait(cx);
    if (!waited && !call.accepted) caller.abandon(call, waited.error());
  }
  if (call.accepted || *call.outcome) co_return Result<>();
  co_return std::unexpected(call.outcome->error());
}

rt::Task<Result<Body>> Client::call(rt::Cx& cx, std::string&& target, Body&& request, CallOptions&& options) {
  if (options == no_options_) return call_without_options(cx, std::move(target), std::move(request));
  return call_with_options(cx, std::move(target), std::move(request), std::move(options));
}

rt::Task<Result<Body>> Client::call_without_options(rt::Cx& cx, std::string target, Body request) {
  AwaitedCall call;
  if (!start_at_once(cx, target, request, call)) co_return co_await call_with_defaults(cx, target, request);
  while (!call.outcome) {
    if (const Result<> waited = co_await call.changed.wait(cx); !waited)
      caller_for(call).abandon(call, waited.error());
  }
  co_return *std::move(call.outcome);
}

// These two are not inlined, because their variables would become part of that frame.
[[gnu::noinline]] bool Client::start_at_once(rt::Cx& cx, std::string_view target, Body& request,
                                             AwaitedCall& call) {
  const size_t dot = target.rfind('.');
  if (dot == std::string_view::npos) return false;
  call.target = {target.substr(0, dot), target.substr(dot + 1)};
  call.options = &no_options_;
  call.deadline = cx.deadline();
  // The directory holds only valid names.
  if (directory_.find(call.target) == nullptr ||
      !module::authorize(context_.identity.membership, module::Action::call, call.target.service) ||
      !check_body("request", {request.data, request.encoding}) || !cx.checkpoint()) {
    return false;
  }
  call.request = BodyView::share(request.data, request.encoding);
  caller_for(call).start(call);
  return true;
}

[[gnu::noinline]] rt::Task<Result<Body>> Client::call_with_defaults(rt::Cx& cx, std::string& target,
                                                                    Body& request) {
  return call_with_options(cx, std::move(target), std::move(request), {});
}

rt::Task<Result<Body>> Client::call_with_options(rt::Cx& cx, std::string target, Body request,
                                                 CallOptions options) {
  ASPEN_CO_TRY(const Plan plan, check(target, Shape::unary, request, options));
  if (Attempts::needed(options)) {
    ASPEN_CO_TRY(Response response, co_await call_with_attempts(cx, plan));
    co_return Body{std::move(response.data), response.encoding};
  }
  AwaitedCall call;
  call.deadline = cx.deadline();
  ASPEN_CO_CHECK(co_await run(cx, plan, call));
  co_return *std::move(call.outcome);
}

rt::Task<Result<Response>> Client::call_with_metadata(rt::Cx& cx, std::string target, Body request,
                                                      CallOptions options) {
  ASPEN_CO_TRY(const Plan plan, check(target, Shape::unary, request, options));
  if (Attempts::needed(options)) co_return co_await call_with_attempts(cx, plan);
  AwaitedCall call;
  call.deadline = cx.deadline();
  ASPEN_CO_CHECK(co_await run(cx, plan, call));
  co_return response_of(call, **std::move(call.outcome));
}

rt::Task<Result<Response>> Client::call_with_attempts(rt::Cx& cx, Plan plan) {
  std::set<NodeId> tried;
  plan.tried = &tried;
  Response reply;
  const auto attempt = [&](rt::Cx& task, bool repeatable) -> rt::Task<Result<>> {
    AwaitedCall call;
    call.repeatable = repeatable;
    call.deadline = task.deadline();
    ASPEN_CO_CHECK(co_await run(task, plan, call));
    reply = response_of(call, **std::move(call.outcome));
    co_return Result<>();
  };
  ASPEN_CO_CHECK(co_await attempts_.run(cx, plan.target, *plan.options, attempt));
  co_return reply;
}

rt::Task<Result<uint64_t>> Client::open_stream(rt::Cx& cx, std::string target, Shape shape, Body request,
                                               CallOptions options) {
  if (streams_.size() >= kOpenStreamsMax) {
    co_return fail(Code::OVERLOADED, "{} streaming calls are open, which is the limit; close some",
                   kOpenStreamsMax);
  }
  ASPEN_CO_TRY(Plan plan, check(target, shape, request, options));
  std::set<NodeId> tried;
  if (Attempts::needed(options)) plan.tried = &tried;
  const DurationNs duration = options.duration_max > 0 ? options.duration_max : kNever;
  // Until it is accepted the call is outside streams_, where close_stream() cannot destroy it.
  std::unique_ptr<StreamCall> call;
  const auto attempt = [&, deadline = cx.after(duration)](rt::Cx& task, bool repeatable) {
    call = std::make_unique<StreamCall>();
    call->repeatable = repeatable;
    call->deadline = deadline;
    return run(task, plan, *call);
  };
  ASPEN_CO_CHECK(co_await rt::timeout(cx, duration, [&](rt::Cx& task) {
    return Attempts::needed(options) ? attempts_.run(task, plan.target, options, attempt)
                                     : attempt(task, false);
  }));
  call->tried = nullptr;
  call->repeatable = false;
  if (call->may_move()) {
    call->repeat = std::make_unique<StreamCall::Repeat>(
        Bytes(plan.request.owner ? BytesView() : plan.request.data), std::move(options));
    if (!plan.request.owner) call->request.data = call->repeat->request;
    call->options = &call->repeat->options;
  } else {
    call->request = {};
    call->options = &no_options_;
  }
  call->name = std::move(target);
  call->target = *parse_target(call->name);
  call->expiry.emplace(context_.executor, [this, &open = *call] {
    streaming_.caller().abandon(open, {Code::DEADLINE_EXCEEDED, ""});
  });
  if (call->deadline != kNever) call->expiry->arm(call->deadline);
  streams_.emplace(++last_stream_, std::move(call));
  co_return last_stream_;
}

module::Ordered<> Client::send_part(uint64_t stream, Body part) {
  if (const auto found = streams_.find(stream); found != streams_.end()) {
    Result<> queued = streaming_.caller().send_part(*found->second, std::move(part));
    if (!queued || !found->second->has_unsent_parts()) return module::ready(std::move(queued));
  }
  return [this, stream](rt::Cx& cx) { return wait_until_sent(cx, stream); };
}

rt::Task<Result<>> Client::wait_until_sent(rt::Cx& cx, uint64_t stream) {
  for (auto found = streams_.find(stream); found != streams_.end(); found = streams_.find(stream)) {
    StreamCall& call = *found->second;
    if (!call.has_unsent_parts()) co_return Result<>();
    if (call.outcome) co_return std::unexpected(send_error(call));
    const Result<> waited = co_await call.changed.wait(cx);
    if (!waited && streams_.contains(stream)) {
      co_return std::unexpected(interrupted(call.target, waited.error(), Applied::MAYBE,
                                            "the handler is not reading; the part stays queued"));
    }
  }
  co_return fail(Code::CANCELLED, "the call is closed");
}

void Client::finish_parts(uint64_t stream) {
  if (const auto found = streams_.find(stream); found != streams_.end())
    streaming_.caller().finish_parts(*found->second);
}

rt::Task<Result<std::vector<Body>>> Client::next_parts(rt::Cx& cx, uint64_t stream) {
  if (stream == kLeftStream) co_return std::vector<Body>();
  for (auto found = streams_.find(stream); found != streams_.end(); found = streams_.find(stream)) {
    StreamCall& call = *found->second;
    if (call.repeat && !call.may_move()) {
      call.request = {};
      call.options = &no_options_;
      call.repeat = nullptr;
    }
    if (!call.parts.empty()) co_return streaming_.caller().take_parts(call);
    if (call.outcome && !*call.outcome) co_return std::unexpected(call.outcome->error());
    if (call.outcome) co_return std::vector<Body>();
    const Result<> waited = co_await call.changed.wait(cx);
    if (!waited && streams_.contains(stream)) {
      const std::string detail = "no part arrived from " + streaming_.caller().provider_of(call);
      co_return std::unexpected(interrupted(call.target, waited.error(), Applied::MAYBE, detail));
    }
  }
  if (std::string_view(rules_.defaults.value(defaults::kClosedStream)) == "end" ||
      ASPEN_MUTANT("rpc-closed-stream-looks-complete"))
    co_return std::vector<Body>();
  co_return stream_was_closed();
}

rt::Task<Result<Response>> Client::stream_metadata(rt::Cx& cx, uint64_t stream, bool until_end) {
  for (auto found = streams_.find(stream); found != streams_.end(); found = streams_.find(stream)) {
    StreamCall& call = *found->second;
    if ((call.begun && !until_end) || (call.outcome && *call.outcome)) co_return response_of(call, {});
    if (call.outcome) co_return std::unexpected(call.outcome->error());
    const Result<> waited = co_await call.changed.wait(cx);
    if (!waited && streams_.contains(stream)) {
      const std::string detail = "no metadata arrived from " + streaming_.caller().provider_of(call);
      co_return std::unexpected(interrupted(call.target, waited.error(), Applied::MAYBE, detail));
    }
  }
  co_return stream_was_closed();
}

void Client::close_stream(uint64_t stream) {
  if (const auto entry = streams_.extract(stream))
    streaming_.caller().abandon(*entry.mapped(), {Code::CANCELLED, ""});
}

rt::Task<Result<std::vector<ServiceInfo>>> Client::services(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  co_return directory_.list(context_.identity.membership);
}

void Client::on_liveness(const net::Connection& connection) {
  const bool outlasts = connection.liveness() == net::Liveness::unreachable && !rules_.has_silence_timeout;
  for (Lane* lane : {&unary_, &large_, &streaming_}) {
    lane->caller().liveness_changed(connection.peer());
    if (outlasts && lane->caller().open_calls(connection.peer()) > 0)
      warn_of_conflict(rules_.defaults, defaults::kSilentCalls, "a call waits for a provider that is silent");
  }
}

void Client::on_connected(net::Connection& connection) {
  for (Lane* lane : {&unary_, &large_, &streaming_}) lane->on_connected(connection);
}

void Client::on_disconnected(const NodeId& node, const Error& why) {
  for (Lane* lane : {&unary_, &large_, &streaming_}) lane->on_disconnected(node, why);
}

void Client::on_change(const mesh::Change& change) {
  for (Lane* lane : {&unary_, &large_, &streaming_}) lane->on_change(change.peer);
  const bool added = directory_.apply(change);
  if (added) provider_added_.notify_all();
  if (!added && change.removed.empty()) return;  // a removal ends pinned calls
  for (Lane* lane : {&unary_, &large_, &streaming_}) lane->caller().retry_parked();
}

void Client::stop() {
  while (!streams_.empty()) close_stream(streams_.begin()->first);
  for (Lane* lane : {&unary_, &large_, &streaming_}) lane->stop();
}

bool Client::knows_provider(std::string_view target) {
  const size_t dot = target.rfind('.');
  return dot != std::string_view::npos &&
         directory_.find({target.substr(0, dot), target.substr(dot + 1)}) != nullptr;
}

void Client::report(module::Counters& counters) const {
  for (const Lane* lane : {&unary_, &large_, &streaming_}) lane->caller().report(counters);
  attempts_.report(counters);
  counters["streams_open"] = streams_.size();
}

}  // namespace aspen::rpc
