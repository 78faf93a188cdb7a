#include "core/rpc/provider.h"

#include "core/base/codes.h"
#include "core/rpc/validate.h"

namespace aspen::rpc {
namespace {

Error not_a_stream() {
  return {Code::INVALID_ARGUMENT, "the method answers with a stream; call it with call_stream"};
}

std::unexpected<Error> call_has_ended() {
  return fail(Code::CANCELLED, "the call has ended; nobody reads further parts");
}

}  // namespace

Result<uint64_t> Provider::add_service(const std::string& name, Methods methods) {
  if (names_.contains(name)) {
    return aspen::fail(Code::ALREADY_EXISTS, "this node already serves {}; close that service first",
                       shown(name));
  }
  if (services_.size() >= kServicesMax) {
    return aspen::fail(Code::LIMIT_EXCEEDED, "cannot serve {}: a node has at most {} services", shown(name),
                       kServicesMax);
  }
  Service& service = services_[++last_id_];
  service.name = name;
  service.methods = std::move(methods);
  names_.emplace(name, last_id_);
  return last_id_;
}

void Provider::close_service(uint64_t service) {
  const auto found = services_.find(service);
  if (found == services_.end()) return;
  while (Call* call = found->second.queued.front()) {
    ++refused_;
    io_.send(call->session, frame::Refused{call->wire_id, {Code::UNAVAILABLE, "the service has closed"}});
    forget(*call);
  }
  for (auto& [id, call] : calls_) {
    if (call.service == service) set_deadline(call, std::min(call.deadline, io_.now() + kCloseGraceTime));
  }
  names_.erase(found->second.name);
  services_.erase(found);
}

std::vector<Request> Provider::take(uint64_t service) {
  Service& from = services_.at(service);
  std::vector<Request> requests = std::exchange(from.cancels, {});
  for (size_t left = kRequestBatchMax; left > 0 && !from.queued.empty(); --left) {
    Call& call = *from.queued.pop_front();
    if (call.deadline != kNever) call.request.timeout = std::max<DurationNs>(call.deadline - io_.now(), 1);
    if (call.streaming) io_.send(call.session, frame::Accepted{call.wire_id});
    requests.push_back(std::move(call.request));
    ++taken_;
  }
  return requests;
}

Provider::Call* Provider::find_running(uint64_t service, uint64_t call) {
  const auto found = calls_.find(call);
  if (found == calls_.end() || found->second.service != service || !found->second.running()) return nullptr;
  return &found->second;
}

Result<> Provider::check_answer(const Call& call, const char* what, BodyView body) {
  ASPEN_CHECK(check_body(what, body));
  if (io_.backlog(call.session) + body.data.size() <= kBacklogBytesMax) return {};
  return aspen::fail(Code::OVERLOADED,
                     "over {} bytes of replies wait for this caller; make fewer large calls at once",
                     kBacklogBytesMax);
}

Result<> Provider::check_part(const Call& call, BodyView body) {
  if (!call.streaming) return std::unexpected(not_a_stream());
  ASPEN_CHECK(check_answer(call, "part", body));
  if (call.unread + part_cost(body.data) <= kUnreadBytesMax) return {};
  return aspen::fail(Code::OVERLOADED,
                     "the handler is over {} bytes ahead of the caller; it must wait for each send",
                     kUnreadBytesMax);
}

void Provider::reply(uint64_t service, uint64_t call, BodyView body) {
  Call* running = find_running(service, call);
  if (running == nullptr) return;
  if (running->streaming) {
    if (send(service, call, body)) finish(service, call);
    return;
  }
  const Result<> valid = check_answer(*running, "reply", body);
  valid ? io_.send(running->session, frame::Reply{running->wire_id, body})
        : send_error(*running, valid.error());
  forget(*running);
}

Result<> Provider::send(uint64_t service, uint64_t call, BodyView body) {
  Call* running = find_running(service, call);
  if (running == nullptr) return call_has_ended();
  Result<> valid = check_part(*running, body);
  if (valid) {
    running->unread += part_cost(body.data);
    io_.send(running->session, frame::Part{running->wire_id, body});
  } else {
    send_error(*running, valid.error());
    forget(*running);
  }
  return valid;
}

void Provider::finish(uint64_t service, uint64_t call) {
  Call* running = find_running(service, call);
  if (running == nullptr) return;
  running->streaming ? io_.send(running->session, frame::Finished{running->wire_id})
                     : send_error(*running, not_a_stream());
  forget(*running);
}

void Provider::fail(uint64_t service, uint64_t call, std::string message) {
  Call* running = find_running(service, call);
  if (running == nullptr) return;
  send_error(*running, {code::REMOTE_ERROR, std::move(message)});
  forget(*running);
}

Result<bool> Provider::has_credit(uint64_t service, uint64_t call) {
  const Call* running = find_running(service, call);
  if (running == nullptr) return call_has_ended();
  return running->unread < kWindowBytes;
}

Result<uint64_t> Provider::open_session(const NodeId& caller, const crypto::Membership& membership) {
  if (shut_down_) return aspen::fail(Code::SHUTDOWN, "the provider is closing");
  const auto open =
      std::ranges::count_if(sessions_, [&](const auto& one) { return one.second.caller == caller; });
  if (std::cmp_greater_equal(open, kSessionsPerPeerMax)) {
    return aspen::fail(Code::OVERLOADED, "a peer may open at most {} RPC streams", kSessionsPerPeerMax);
  }
  sessions_.emplace(++last_id_, Session{.caller = caller, .membership = membership});
  return last_id_;
}

Result<> Provider::receive(uint64_t session, const Frame& frame) {
  Session& from = sessions_.at(session);
  if (const auto* call = std::get_if<frame::Call>(&frame)) {
    if (call->id <= from.last_wire_id) return aspen::fail(Code::PROTOCOL, "call ids must ascend");
    from.last_wire_id = call->id;
    if (!shut_down_) admit(session, from, *call);
  } else if (const auto* notice = std::get_if<frame::Cancel>(&frame)) {
    if (const auto found = from.calls.find(notice->id); found != from.calls.end()) cancel(*found->second);
  } else if (const auto* credit = std::get_if<frame::Credit>(&frame)) {
    const auto found = from.calls.find(credit->id);
    if (found == from.calls.end()) return {};
    if (credit->bytes > found->second->unread) return aspen::fail(Code::PROTOCOL, "credit for unsent parts");
    found->second->unread -= credit->bytes;
    io_.unblocked(found->second->id);
  } else if (!std::holds_alternative<frame::Pong>(frame)) {
    return aspen::fail(Code::PROTOCOL, "the caller sent a provider's frame");
  }
  return {};
}

Result<uint64_t> Provider::service_for(const frame::Call& frame, Share share) const {
  const auto name = names_.find(frame.service);
  if (name == names_.end()) return aspen::fail(Code::UNAVAILABLE, "the service has closed");
  const Service& service = services_.at(name->second);
  if (!service.methods.contains(frame.method)) {
    return aspen::fail(Code::NOT_FOUND, "the service has no method {}", shown(frame.method));
  }
  if (service.calls.total() >= kServiceCallsMax ||
      service.bytes.total() + frame.body.data.size() > kServiceBytesMax) {
    return aspen::fail(Code::OVERLOADED, "{} calls of {} bytes are unanswered; at most {} calls and {} bytes",
                       service.calls.total(), service.bytes.total(), kServiceCallsMax, kServiceBytesMax);
  }
  ASPEN_CHECK(check_share(share, service.calls.use(share, kServiceCallsMax), "unanswered calls"));
  ASPEN_CHECK(
      check_share(share, service.bytes.use(share, kServiceBytesMax - kBodyBytesMax), "request bytes"));
  return name->second;
}

void Provider::admit(uint64_t session_id, Session& session, const frame::Call& frame) {
  const Result<> allowed = module::authorize(session.membership, module::Action::call, frame.service);
  if (!allowed) return io_.send(session_id, frame::Failed{frame.id, allowed.error()});
  const Result<uint64_t> service_id = service_for(frame, session.membership.share);
  if (!service_id) {
    ++refused_;
    return io_.send(session_id, frame::Refused{frame.id, service_id.error()});
  }
  Call& call = calls_[++last_id_];
  call.id = last_id_;
  call.service = *service_id;
  call.session = session_id;
  call.wire_id = frame.id;
  call.streaming = frame.streaming;
  call.request_bytes = frame.body.data.size();
  call.request = {.call = call.id,
                  .kind = frame.streaming ? RequestKind::stream : RequestKind::unary,
                  .method = std::string(frame.method),
                  .data = Bytes(frame.body.data),
                  .encoding = frame.body.encoding,
                  .caller = session.caller};
  if (frame.timeout > 0 && frame.timeout < kNever - io_.now()) set_deadline(call, io_.now() + frame.timeout);
  session.calls.emplace_hint(session.calls.end(), frame.id, &call);
  Service& service = services_.at(call.service);
  service.queued.push_back(call);
  service.calls.add(session.membership.share);
  service.bytes.add(session.membership.share, call.request_bytes);
  io_.requests_ready(call.service);
}

void Provider::close_session(uint64_t session) {
  const auto& calls = sessions_.at(session).calls;
  while (!calls.empty()) cancel(*calls.begin()->second);
  sessions_.erase(session);
}

void Provider::set_deadline(Call& call, TimeNs deadline) {
  deadlines_.erase({call.deadline, call.id});
  call.deadline = deadline;
  deadlines_.emplace(deadline, call.id);
  io_.wake_at(deadline);
}

void Provider::tick() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= io_.now()) {
    Call& call = calls_.at(deadlines_.begin()->second);
    send_error(call, services_.contains(call.service)
                         ? Error(Code::DEADLINE_EXCEEDED, "the call timed out at its provider")
                         : Error(Code::CONNECTION_LOST, "the service closed while the call was running"));
    cancel(call);
  }
  if (!deadlines_.empty()) io_.wake_at(deadlines_.begin()->first);
}

void Provider::shut_down() {
  ASPEN_ASSERT(services_.empty());
  shut_down_ = true;
  while (!calls_.empty()) {
    Call& call = calls_.begin()->second;
    send_error(call, {Code::CONNECTION_LOST, "the provider shut down while the call was running"});
    forget(call);
  }
  for (const auto& [id, session] : sessions_) io_.send(id, frame::Goodbye{});
}

void Provider::send_error(const Call& call, Error error) {
  error.applied = call.running() ? Applied::MAYBE : Applied::NO;
  io_.send(call.session, frame::Failed{call.wire_id, std::move(error)});
}

void Provider::cancel(Call& call) {
  if (const auto service = services_.find(call.service); service != services_.end() && call.running()) {
    service->second.cancels.push_back(
        {.call = call.id, .kind = RequestKind::cancel, .caller = sessions_.at(call.session).caller});
    io_.requests_ready(call.service);
  }
  forget(call);
}

void Provider::forget(Call& call) {
  const uint64_t id = call.id;
  if (const auto service = services_.find(call.service); service != services_.end()) {
    const Share share = sessions_.at(call.session).membership.share;
    service->second.calls.remove(share);
    service->second.bytes.remove(share, call.request_bytes);
  }
  if (call.streaming) io_.unblocked(id);
  sessions_.at(call.session).calls.erase(call.wire_id);
  deadlines_.erase({call.deadline, id});
  calls_.erase(id);
}

void Provider::report(module::Counters& counters) const {
  counters["services"] = services_.size();
  counters["requests_pending"] = calls_.size();
  counters["requests_started"] = taken_;
  counters["requests_refused"] = refused_;
}

}  // namespace aspen::rpc
