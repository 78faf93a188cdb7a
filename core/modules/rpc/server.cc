#include "core/modules/rpc/server.h"

#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/modules/rpc/validate.h"
#include "core/rt/timeout.h"

namespace aspen::rpc {

Server::Server(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules)
    : context_(context), mesh_(mesh), rules_(rules), provider_(*this), alarm_(context.executor, [this] {
        provider_.tick(now());
      }) {}

rt::Task<Result<uint64_t>> Server::serve(rt::Cx& cx, std::string name, std::vector<std::string> methods,
                                         ServeOptions options) {
  ASPEN_CO_CHECK(check_options(options));
  ASPEN_CO_TRY(mesh::Offer offer, make_offer(name, methods));
  ASPEN_CO_CHECK(module::authorize(context_.identity.membership, module::Action::serve, name));
  ASPEN_CO_TRY(const uint64_t service,
               provider_.add_service(name, Methods(methods.begin(), methods.end()), options));
  Result<> announced = mesh_.offer(offer);
  if (announced) {
    services_[service].offer = std::move(offer);
    announced = co_await mesh_.sync(cx);
  }
  if (announced) co_return service;
  close_service(service);
  co_return std::unexpected(
      Error(announced.error().code, Applied::NO,
            fmt::format("cannot serve {}: {}", shown(name), announced.error().message)));
}

rt::Task<Result<std::vector<Request>>> Server::next_requests(rt::Cx& cx, uint64_t service) {
  constexpr size_t kUntriedBatchMax = 8;
  constexpr DurationNs kHoldTime = 300 * kMillisecond;
  while (provider_.has_service(service)) {
    // A cancelled reader leaves the calls in the queue, from where they can still fail over.
    ASPEN_CO_CHECK(cx.checkpoint());
    // What a process reads first after a pause is old. The cancellations of those calls, and revocations of
    // their callers, are still on their way.
    if (const std::optional<TimeNs> resumed_at = context_.executor.resumed_at();
        resumed_at && now() < *resumed_at + kHoldTime && !ASPEN_MUTANT("rpc-old-calls-run-after-pause")) {
      ASPEN_CO_CHECK(co_await cx.sleep_until(*resumed_at + kHoldTime));
      continue;
    }
    if (std::vector<Request> requests = provider_.take(service, kUntriedBatchMax); !requests.empty())
      co_return requests;
    const auto open = services_.find(service);
    ASPEN_CO_CHECK(co_await (open != services_.end() ? open->second.ready : draining_).wait(cx));
  }
  co_return std::vector<Request>();
}

module::Ordered<> Server::send_part(uint64_t service, uint64_t call, const BodyView& body) {
  Result<> sent = provider_.send(service, call, body);
  if (!sent || *provider_.has_credit(service, call)) return module::ready(std::move(sent));
  return [this, service, call](rt::Cx& cx) { return wait_for_credit(cx, service, call); };
}

rt::Task<Result<>> Server::wait_for_credit(rt::Cx& cx, uint64_t service, uint64_t call) {
  while (true) {
    ASPEN_CO_TRY(const bool has_credit, provider_.has_credit(service, call));
    if (has_credit) co_return Result<>();
    ASPEN_CO_CHECK(co_await blocked_[call].wait(cx));
  }
}

rt::Task<Result<std::vector<Body>>> Server::receive(rt::Cx& cx, uint64_t service, uint64_t call) {
  while (true) {
    ASPEN_CO_TRY(auto parts, provider_.take_parts(service, call));
    if (parts) co_return *std::move(parts);
    ASPEN_CO_CHECK(co_await blocked_[call].wait(cx));
  }
}

void Server::fail_call(uint64_t service, uint64_t call, const Error& error) {
  // A call that has timed out ends with its deadline, not with the handler's reaction to it.
  provider_.tick(context_.executor.env().now());
  provider_.fail(service, call, error);
}

std::string Server::caller_address(uint64_t session) {
  if (std::string_view(rules_.defaults.value(defaults::kGrpcPeers)) != "address") return {};
  std::string address = sessions_.at(session).connection().remote_address();
  return address.empty() ? "0.0.0.0:0" : std::move(address);
}

void Server::requests_ready(uint64_t service) {
  const auto open = services_.find(service);
  (open != services_.end() ? open->second.ready : draining_).notify_all();
}

void Server::unblocked(uint64_t call) {
  if (const auto entry = blocked_.extract(call)) entry.mapped().notify_all();
}

void Server::close_service(uint64_t service, DurationNs grace) {
  provider_.close_service(service, grace);
  if (const auto entry = services_.extract(service)) {
    entry.mapped().ready.notify_all();
    mesh_.withdraw(entry.mapped().offer);
  }
}

rt::Task<Result<>> Server::drain_service(rt::Cx& cx, uint64_t service, DurationNs grace) {
  ASPEN_CO_CHECK(check_options(ServeOptions{.grace = grace}));
  close_service(service);
  const TimeNs default_end = now() + kCloseGraceTime;
  bool extended = false;
  if (grace > 0) {
    provider_.set_grace(service, grace);
  } else if (cx.deadline() != kNever &&
             std::string_view(rules_.defaults.value(defaults::kDrainGrace)) == "timeout") {
    extended = provider_.extend_grace(service, std::min(cx.deadline() - now() - kDrainMargin, kGraceTimeMax));
  }
  while (provider_.has_service(service) && !ASPEN_MUTANT("rpc-drain-does-not-wait")) {
    ASPEN_CO_CHECK(co_await draining_.wait(cx));
  }
  if (extended && now() > default_end + kSecond)
    warn_of_conflict(rules_.defaults, defaults::kDrainGrace,
                     "the timeout of a drain lengthens its grace period");
  // The program may exit next.
  if (!ASPEN_MUTANT("rpc-drain-leaves-replies")) std::ignore = co_await take_leave(cx);
  co_return Result<>();
}

// A call that is on its way when the process ends cannot move, because it may have run. A caller sends no
// further one once it has the new record, and its pong follows those that it has sent.
rt::Task<Result<>> Server::take_leave(rt::Cx& cx) {
  std::set<NodeId> callers;
  for (auto& [id, session] : sessions_) {
    if (session.connection().liveness() == net::Liveness::answering)
      callers.insert(session.connection().peer());
  }
  std::ignore = co_await rt::timeout(
      cx, kGoodbyeTime, [&](rt::Cx& task) { return mesh_.push(task, {callers.begin(), callers.end()}); });
  for (auto& [id, session] : sessions_) session.ping();
  co_return co_await deliver_replies(cx, false);
}

rt::Task<Result<>> Server::drain(rt::Cx& cx) {
  while (true) {
    while (!services_.empty()) close_service(services_.begin()->first, kExitGraceTime);
    if (!provider_.has_calls_except_from(context_.identity.id())) co_return Result<>();
    ASPEN_CO_CHECK(co_await draining_.wait(cx));
  }
}

void Server::accept(net::Stream& stream) {
  const Result<uint64_t> opened =
      provider_.open_session(stream.connection().peer(), stream.connection().membership(), stream.version());
  if (!opened) return stream.reset(opened.error().code, opened.error().message);
  const uint64_t session = *opened;
  FrameStream::Callbacks callbacks{
      .received = [this, session](const Frame& frame) { return provider_.receive(session, frame); },
      .writable = [this, session] { provider_.resume(session); },
      .closed =
          [this, session](const Error& /*why*/) {
            provider_.close_session(session);
            sessions_.erase(session);
            session_closed_.notify_all();
          },
      .has_calls = [this, session] { return provider_.has_calls_in(session); }};
  sessions_.try_emplace(session, context_.executor, stream, std::move(callbacks), rules_.waits_in_silence);
}

rt::Task<Result<>> Server::stop(rt::Cx& cx) {
  while (!services_.empty()) close_service(services_.begin()->first);
  provider_.shut_down();
  // Closing the connection drops undelivered frames. A caller closes its stream once it has read them all.
  co_return co_await deliver_replies(cx, true);
}

rt::Task<Result<>> Server::deliver_replies(rt::Cx& cx, bool until_gone) {
  while (true) {
    std::map<uint64_t, size_t> before;
    for (const auto& [id, session] : sessions_) before[id] = session.undelivered();
    const Result<> waited = co_await rt::timeout(cx, kGoodbyeTime, [=, this](rt::Cx& task) {
      return until_gone ? wait_for_callers(task) : wait_for_receipts(task);
    });
    // The last replies can take long on a slow path.
    const auto advances = [&](const auto& entry) { return entry.second.undelivered() < before[entry.first]; };
    if (waited || cx.cancelled() || std::ranges::none_of(sessions_, advances)) co_return waited;
  }
}

// A stream does not signal acknowledgements.
rt::Task<Result<>> Server::wait_for_receipts(rt::Cx& cx) {
  std::set<uint64_t> behind;
  for (const auto& [id, session] : sessions_) behind.insert(id);
  const auto has_all = [this](uint64_t id) {
    return !sessions_.contains(id) || sessions_.at(id).is_settled();
  };
  while (std::erase_if(behind, has_all), !behind.empty()) ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  co_return Result<>();
}

rt::Task<Result<>> Server::wait_for_callers(rt::Cx& cx) {
  while (!sessions_.empty()) {
    ASPEN_CO_CHECK(co_await session_closed_.wait(cx));
  }
  co_return Result<>();
}

}  // namespace aspen::rpc
