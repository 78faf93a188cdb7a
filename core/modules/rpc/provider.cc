#include "core/modules/rpc/provider.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/modules/rpc/validate.h"
#include "core/net/limits.h"

namespace aspen::rpc {

Result<uint64_t> Provider::add_service(const std::string& name, Methods methods, ServeOptions options) {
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
  for (const std::string& method : methods) service.methods.emplace(method, 0);
  service.options = options;
  service.served = &served_[name];
  service.failed = &failed_[name];
  names_.emplace(name, last_id_);
  return last_id_;
}

void Provider::close_service(uint64_t service, DurationNs grace) {
  const auto found = services_.find(service);
  if (found == services_.end() || found->second.closed) return;
  Service& closing = found->second;
  closing.grace_chosen = closing.options.grace > 0;
  limit_running_calls(service, closing.grace_chosen ? closing.options.grace : grace);
  for (auto next = calls_.begin(); next != calls_.end();) {
    Call& call = (next++)->second;
    if (call.service != service || call.running) continue;
    ++refused_;
    const Error why(Code::UNAVAILABLE, "the service has closed");
    ASPEN_MUTANT("rpc-close-fails-queued") ? send_error(call, why)
                                           : io_.send(call.session, frame::Refused{call.wire_id, why});
    forget(call);
  }
  ASPEN_TEST_ASSERT(closing.waiting == 0);
  closing.closed = true;
  names_.erase(closing.name);
  if (closing.open_calls() == 0) services_.erase(found);
  io_.requests_ready(service);
}

void Provider::set_grace(uint64_t service, DurationNs grace) {
  if (const auto found = services_.find(service); found != services_.end()) found->second.grace_chosen = true;
  limit_running_calls(service, grace);
}

bool Provider::extend_grace(uint64_t service, DurationNs grace) {
  const auto found = services_.find(service);
  if (found == services_.end() || found->second.grace_chosen) return false;
  for (auto& [id, call] : calls_) {
    if (call.service == service && call.running)
      set_deadline(call, std::min(call.caller_deadline, std::max(call.deadline, io_.now() + grace)));
  }
  return true;
}

void Provider::limit_running_calls(uint64_t service, DurationNs grace) {
  for (auto& [id, call] : calls_) {
    if (call.service == service && call.running)
      set_deadline(call, std::min(call.caller_deadline, io_.now() + grace));
  }
}

bool Provider::has_calls_except_from(const NodeId& caller) const {
  return std::ranges::any_of(sessions_, [&](const auto& entry) {
    return entry.second.caller != caller && !entry.second.calls.empty();
  });
}

std::vector<Request> Provider::take(uint64_t service, size_t untried_max) {
  Service& from = services_.at(service);
  const TimeNs now = io_.now();
  from.pace.note_request(now);
  std::vector<Request> requests = std::exchange(from.cancels, {});
  const size_t size_max = requests.size() + lab_limit("rpc-request-batch", kRequestBatchMax, 2);
  if (!from.saturated()) requests.reserve(std::min(size_max, requests.size() + from.waiting));
  while (requests.size() < size_max && untried_max > 0 && !from.saturated()) {
    Call* next = next_queued(from);
    if (next == nullptr) break;
    Call& call = *next;
    ASPEN_ASSERT(!call.running);
    if (!reserve_reply(call) || absorb_repeat(from, call)) continue;
    if (*call.reply_bytes == 0 && call.shape == Shape::unary) --untried_max;
    call.running = true;
    call.taken_at = now;
    call.request.handler = numbers_.of(call.id);
    --from.waiting;
    if (from.options.concurrency_max > 0) from.busy.insert(call.id);
    if (call.deadline != kNever) call.request.timeout = std::max<DurationNs>(call.deadline - now, 1);
    if (call.shape != Shape::unary) {
      io_.send(call.session, frame::Accepted{call.wire_id});
    } else if (call.reported_queued) {
      io_.send(call.session, frame::Started{call.wire_id});
    }
    requests.push_back(std::move(call.request));
    ++taken_;
    ++*from.served;
    if (!from.pace.give(now, call.deadline)) break;
  }
  return requests;
}

Provider::Call* Provider::next_queued(Service& service) {
  while (!service.queued.empty() && service.queued.front()->late_at <= io_.now()) {
    service.late.push_front(*service.queued.pop_front());
    service.triage.pass_over();
  }
  if (service.queued.empty()) return service.late.pop_front();
  Call* call = service.triage.take_newest() ? service.queued.back() : service.queued.front();
  call->unlink();
  return call;
}

bool Provider::reserve_reply(Call& call) {
  if (*call.reply_bytes <= limits::kSmallMessageBytes || call.expected_bytes > 0) return true;
  sessions_.at(call.session).deferred.insert(call.id);
  resume(call.session);
  return false;
}

void Provider::resume(uint64_t session) {
  Session& of = sessions_.at(session);
  while (!of.deferred.empty() && io_.backlog(session) < kBacklogPauseBytes) {
    // Every caller may have one, whose end resumes the others.
    const bool has_one = of.expected_bytes > 0 || io_.backlog(session) > 0;
    if (has_one && (expected_bytes_ >= kExpectedBytesMax || io_.short_of_buffers(session))) return;
    const bool behind = calls_.at(*of.deferred.begin()).late_at <= io_.now();
    Call& call =
        calls_.at(of.deferred.extract(behind ? std::prev(of.deferred.end()) : of.deferred.begin()).value());
    call.expected_bytes = *call.reply_bytes;
    of.expected_bytes += call.expected_bytes;
    expected_bytes_ += call.expected_bytes;
    services_.at(call.service).queued.push_front(call);
    io_.requests_ready(call.service);
  }
}

bool Provider::absorb_repeat(Service& service, Call& call) {
  if (!call.fingerprint) return false;
  const ReplyCache::Reply* reply = replies_.find(*call.fingerprint);
  if (reply != nullptr && !ASPEN_MUTANT("rpc-ignores-cached-reply")) {
    ++repeats_;
    const BodyView body{reply->body.data, reply->body.encoding};
    const Result<> fits = check_answer(call, "reply", body);
    if (fits && !ASPEN_MUTANT("rpc-repeat-lacks-metadata")) send_metadata(call, reply->metadata.get());
    fits ? io_.send(call.session, frame::Reply{call.wire_id, body}) : send_error(call, fits.error());
    forget(call);
    return true;
  }
  const auto [entry, first] = service.repeats.try_emplace(*call.fingerprint);
  if (!first) entry->second.push_back(call);
  return !first;
}

Result<uint64_t> Provider::open_session(const NodeId& caller, const crypto::Membership& membership,
                                        uint32_t version) {
  if (shut_down_) return aspen::fail(Code::SHUTDOWN, "the provider is closing");
  const auto open =
      std::ranges::count_if(sessions_, [&](const auto& one) { return one.second.caller == caller; });
  if (std::cmp_greater_equal(open, kSessionsPerPeerMax)) {
    return aspen::fail(Code::OVERLOADED, "a peer may open at most {} RPC streams", kSessionsPerPeerMax);
  }
  sessions_.emplace(++last_id_, Session{.caller = caller, .membership = membership, .version = version});
  return last_id_;
}

Result<> Provider::receive(uint64_t session, const Frame& frame) {
  Session& from = sessions_.at(session);
  if (const auto* call = std::get_if<frame::Call>(&frame)) {
    if (call->id <= from.last_wire_id) return aspen::fail(Code::PROTOCOL, "call ids must ascend");
    from.last_wire_id = call->id;
    if (!shut_down_) admit(session, from, *call);
    return {};
  }
  const auto found = from.calls.find(call_id(frame));
  Call* call = found != from.calls.end() ? found->second : nullptr;
  if (std::holds_alternative<frame::Cancel>(frame)) {
    if (call != nullptr) cancel(*call);
    return {};
  }
  if (const auto* part = std::get_if<frame::Part>(&frame)) {
    return call != nullptr ? receive_part(*call, part->body) : Result<>();
  }
  if (const auto* credit = std::get_if<frame::Credit>(&frame)) {
    if (call == nullptr) return {};
    if (credit->bytes > call->unread) return aspen::fail(Code::PROTOCOL, "credit for unsent parts");
    call->unread -= credit->bytes;
    from.unread -= credit->bytes;
  } else if (std::holds_alternative<frame::Finished>(frame)) {
    if (call != nullptr) call->request_complete = true;
  } else if (!std::holds_alternative<frame::Pong>(frame)) {
    return aspen::fail(Code::PROTOCOL, "the caller sent a provider's frame");
  }
  if (call != nullptr) io_.unblocked(call->id);
  return {};
}

Result<> Provider::receive_part(Call& call, const BodyView& part) {
  if (!call.running || call.request_complete) return aspen::fail(Code::PROTOCOL, "a part out of turn");
  ASPEN_CHECK(call.parts.push(part));
  ShareCounts& unread = services_.at(call.service).part_bytes;
  const Share share = share_of(call);
  unread.add(share, part_cost(part.data));
  if (unread.total() < kServicePartBytesMax &&
      check_share(share, unread.use(share, kServicePartBytesMax), "bytes")) {
    io_.unblocked(call.id);
  } else {
    send_error(call, {Code::OVERLOADED, "too many request parts are unread; stream fewer requests at once"});
    cancel(call);
  }
  return {};
}

Result<std::pair<uint64_t, size_t*>> Provider::service_for(const frame::Call& frame, Share share) {
  const auto name = names_.find(frame.service);
  if (name == names_.end()) return aspen::fail(Code::UNAVAILABLE, "the service has closed");
  Service& service = services_.at(name->second);
  const auto method = service.methods.find(frame.method);
  if (method == service.methods.end()) {
    return aspen::fail(Code::NOT_FOUND, "the service has no method {}", shown(frame.method));
  }
  // The number of calls bounds the small ones.
  const bool large =
      frame.body.data.size() + module::header_bytes(frame.headers) > limits::kSmallMessageBytes;
  const ShareCounts& places = service.places(frame.shape);
  const size_t places_max = &places == &service.streams ? kServiceStreamsMax : kServiceCallsMax;
  if (places.total() >= places_max ||
      (large && service.bytes.total() + frame.body.data.size() > kServiceBytesMax)) {
    return aspen::fail(Code::OVERLOADED, "{} calls of {} bytes are unanswered; at most {} calls and {} bytes",
                       places.total(), service.bytes.total(), places_max, kServiceBytesMax);
  }
  ASPEN_CHECK(check_share(share, places.use(share, places_max), "unanswered calls"));
  if (large)
    ASPEN_CHECK(
        check_share(share, service.bytes.use(share, kServiceBytesMax - kBodyBytesMax), "request bytes"));
  return std::pair(name->second, &method->second);
}

void Provider::admit(uint64_t session_id, Session& session, const frame::Call& frame) {
  Result<> allowed = module::authorize(session.membership, module::Action::call, frame.service);
  if (allowed) allowed = module::check_headers(frame.headers);
  if (!allowed) return io_.send(session_id, frame::Failed{frame.id, allowed.error()});
  const auto found = service_for(frame, session.membership.share);
  if (!found) {
    ++refused_;
    return io_.send(session_id, frame::Refused{frame.id, found.error()});
  }
  const auto [service_id, reply_bytes] = *found;
  Service& service = services_.at(service_id);
  const ServeOptions& limits = service.options;
  if (limits.concurrency_max > 0 &&
      service.busy.size() + service.waiting >= limits.concurrency_max + limits.queue_max) {
    ++shed_;
    ++*service.failed;
    const std::string why =
        fmt::format("at most {} calls may run and {} wait", limits.concurrency_max, limits.queue_max);
    return io_.send(session_id, frame::Shed{frame.id, {Code::OVERLOADED, why}});
  }
  constexpr std::array kKinds{RequestKind::unary, RequestKind::stream, RequestKind::client_stream,
                              RequestKind::duplex};
  Call& call = calls_.try_emplace(calls_.end(), ++last_id_)->second;
  call.id = last_id_;
  call.service = service_id;
  call.reply_bytes = reply_bytes;
  call.session = session_id;
  call.wire_id = frame.id;
  call.shape = frame.shape;
  call.request_complete = !streams_request(frame.shape);
  call.request_bytes = frame.body.data.size() + module::header_bytes(frame.headers);
  call.request = {.call = call.id,
                  .kind = kKinds[std::to_underlying(frame.shape)],
                  .method = std::string(frame.method),
                  .data = frame.body.take().data,
                  .encoding = frame.body.encoding,
                  .caller = session.caller,
                  .headers = frame.headers,
                  .idempotency_key = std::string(frame.idempotency_key)};
  drop_malformed_trace(call.request.headers);
  if (service.options.tells_address) {
    std::erase_if(call.request.headers, [](const module::Header& one) { return one.name == kAddressHeader; });
    if (std::string address = io_.caller_address(session_id); !address.empty())
      call.request.headers.push_back({kAddressHeader, std::move(address)});
  }
  if (frame.shape == Shape::unary && !frame.idempotency_key.empty()) {
    call.fingerprint = ReplyCache::fingerprint(session.caller, frame);
  }
  if (frame.timeout > 0 && frame.timeout < kNever - io_.now()) set_deadline(call, io_.now() + frame.timeout);
  call.caller_deadline = call.deadline;
  call.late_at = rt::Triage::late_at(io_.now(), call.deadline);
  if (report_at_ == kNever) watch_queues();
  call.in_session = session.calls.emplace_hint(session.calls.end(), frame.id, &call);
  service.queued.push_back(call);
  ++service.waiting;
  service.places(call.shape).add(session.membership.share);
  service.bytes.add(session.membership.share, call.request_bytes);
  io_.requests_ready(call.service);
}

void Provider::close_session(uint64_t session) {
  const auto& calls = sessions_.at(session).calls;
  while (!calls.empty()) cancel(*calls.begin()->second);
  ASPEN_TEST_ASSERT(sessions_.at(session).expected_bytes == 0 && sessions_.at(session).deferred.empty());
  sessions_.erase(session);
}

void Provider::set_deadline(Call& call, TimeNs deadline) {
  if (call.deadline != kNever) deadlines_.erase(call.in_deadlines);
  call.deadline = deadline;
  call.in_deadlines = deadlines_.emplace_hint(deadlines_.end(), deadline, call.id);
  io_.wake_at(deadline);
}

void Provider::watch_queues() {
  watched_until_ = last_id_;
  report_at_ = io_.now() + kQueuedNoticeTime;
  io_.wake_at(report_at_);
}

void Provider::report_queued() {
  auto next = calls_.upper_bound(std::exchange(reported_until_, watched_until_));
  for (; next != calls_.end() && next->first <= watched_until_; ++next) {
    Call& call = next->second;
    if (call.running || sessions_.at(call.session).version < kQueuedVersion) continue;
    const Service& service = services_.at(call.service);
    if (call.fingerprint && service.repeats.contains(*call.fingerprint)) continue;  // its twin runs
    call.reported_queued = true;
    const size_t busy = service.saturated() ? service.busy.size() : 0;
    io_.send(call.session, frame::Queued{call.wire_id, static_cast<uint32_t>(busy)});
  }
  report_at_ = kNever;
  if (next != calls_.end()) watch_queues();
}

void Provider::tick(TimeNs now) {
  io_.wake_at(replies_.expire(now));
  report_at_ <= now ? report_queued() : io_.wake_at(report_at_);
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    Call& call = calls_.at(deadlines_.begin()->second);
    send_error(call, call.deadline == call.caller_deadline
                         ? Error(Code::DEADLINE_EXCEEDED, "the call timed out at its provider")
                         : Error(Code::CONNECTION_LOST, "the service closed while the call was running"));
    cancel(call);
  }
  if (!deadlines_.empty()) io_.wake_at(deadlines_.begin()->first);
}

void Provider::shut_down() {
  ASPEN_ASSERT(names_.empty());
  shut_down_ = true;
  while (!calls_.empty()) {
    Call& call = calls_.begin()->second;
    send_error(call, {Code::CONNECTION_LOST, "the provider shut down while the call was running"});
    forget(call);
  }
  for (const auto& [id, session] : sessions_) io_.send(id, frame::Goodbye{});
}

void Provider::send_error(const Call& call, Error error) {
  error.applied = call.running ? Applied::MAYBE : Applied::NO;
  send_failed(call, error);
}

void Provider::send_failed(const Call& call, const Error& error) {
  ++*services_.at(call.service).failed;
  io_.send(call.session, frame::Failed{call.wire_id, error, module::status_of(error)});
}

void Provider::cancel(Call& call) {
  if (call.running) {
    services_.at(call.service).abandoned.add(call.id, handler_of(call));
    services_.at(call.service)
        .cancels.push_back(
            {.call = call.id, .kind = RequestKind::cancel, .caller = sessions_.at(call.session).caller});
    io_.requests_ready(call.service);
  }
  forget(call);
}

void Provider::forget(Call& call) {
  const uint64_t id = call.id;
  const Share share = share_of(call);
  Service& service = services_.at(call.service);
  service.places(call.shape).remove(share);
  service.bytes.remove(share, call.request_bytes);
  if (!call.parts.empty()) service.part_bytes.remove(share, call.parts.cost());
  if (!call.running) --service.waiting;
  if (call.running && call.fingerprint) {
    service.queued.append(service.repeats.extract(*call.fingerprint).mapped());
    if (!service.queued.empty()) io_.requests_ready(call.service);
  }
  if (service.closed) {
    if (service.open_calls() == 0) services_.erase(call.service);
    io_.requests_ready(call.service);
  }
  if (call.shape != Shape::unary) io_.unblocked(id);
  Session& session = sessions_.at(call.session);
  session.calls.erase(call.in_session);
  session.unread -= call.unread;
  session.expected_bytes -= call.expected_bytes;
  expected_bytes_ -= call.expected_bytes;
  if (!session.deferred.empty()) {
    session.deferred.erase(id);
    resume(call.session);
  }
  if (call.deadline != kNever) deadlines_.erase(call.in_deadlines);
  calls_.erase(id);
}

void Provider::report(module::Counters& counters) const {
  counters["services"] = names_.size();
  counters["requests_pending"] = calls_.size();
  counters["requests_started"] = taken_;
  counters["requests_refused"] = refused_;
  counters["shed_total"] = shed_;
  counters["repeats_total"] = repeats_;
  served_.report(counters, "served_total", "service");
  failed_.report(counters, "failed_total", "service");
  for (const auto& [id, service] : services_) {
    counters[module::series("active", "service", service.name)] += service.open_calls();
  }
}

}  // namespace aspen::rpc
