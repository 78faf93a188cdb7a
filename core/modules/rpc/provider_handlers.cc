// What handlers do with a Provider's running calls: read the request's parts, and answer.
#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/modules/rpc/provider.h"
#include "core/modules/rpc/validate.h"
#include "core/net/limits.h"

namespace aspen::rpc {
namespace {

Error not_a_stream() {
  return {Code::INVALID_ARGUMENT, "the method answers with a stream; call it with call_stream"};
}

std::unexpected<Error> call_has_ended() {
  return fail(Code::CANCELLED, "the call has ended; its caller no longer waits");
}

}  // namespace

Provider::Call* Provider::find_running(uint64_t service, uint64_t call) {
  const auto found = calls_.find(call);
  if (found == calls_.end() || found->second.service != service || !found->second.running) return nullptr;
  return &found->second;
}

Provider::Call* Provider::conclude(uint64_t service, uint64_t call) {
  const auto found = services_.find(service);
  if (found != services_.end() && found->second.busy.erase(call) > 0) io_.requests_ready(service);
  Call* running = find_running(service, call);
  if (running == nullptr && found != services_.end()) found->second.abandoned.answered(call);
  return running;
}

module::Activity Provider::handler_of(const Call& call) const {
  const Service& service = services_.at(call.service);
  const auto method =
      std::ranges::find(service.methods, call.reply_bytes, [](const auto& one) { return &one.second; });
  return {.name = "call",
          .object = fmt::format("{}.{}", service.name, method != service.methods.end() ? method->first : ""),
          .since = call.taken_at,
          .deadline = call.deadline,
          .origin = {numbers_.of(call.id)},
          .caller = sessions_.at(call.session).caller};
}

void Provider::list_handlers(module::Activities& into) const {
  for (const auto& [id, call] : calls_) {
    if (call.running) into.push_back(handler_of(call));
  }
  for (const auto& [id, service] : services_) service.abandoned.list(into);
}

Result<> Provider::check_answer(const Call& call, const char* what, const BodyView& body) {
  ASPEN_CHECK(check_body(what, body));
  if (call.shape == Shape::unary && body.data.size() > call.expected_bytes + limits::kSmallMessageBytes)
    ASPEN_CHECK(io_.check_space(call.session, body.data.size()));
  if (io_.backlog(call.session) + body.data.size() <= kBacklogBytesMax) return {};
  return aspen::fail(Code::OVERLOADED,
                     "over {} bytes of replies wait for this caller; make fewer large calls at once",
                     kBacklogBytesMax);
}

Result<> Provider::check_part(const Call& call, const BodyView& body) {
  if (!streams_reply(call.shape)) return std::unexpected(not_a_stream());
  ASPEN_CHECK(check_answer(call, "part", body));
  if (call.unread + part_cost(body.data) <= kUnreadBytesMax) return {};
  return aspen::fail(Code::OVERLOADED,
                     "the handler is over {} bytes ahead of the caller; it must wait for each send",
                     kUnreadBytesMax);
}

Provider::Call* Provider::find_for_metadata(uint64_t service, uint64_t call, const char* what,
                                            const module::Headers& metadata) {
  Call* running = find_running(service, call);
  if (running == nullptr) return nullptr;
  if (const Result<> valid = module::check_headers(metadata); !valid) {
    send_error(*running,
               {valid.error().code, fmt::format("its reply's {}: {}", what, valid.error().message)});
    cancel(*running);
    return nullptr;
  }
  if (!running->unsent) running->unsent = std::make_unique<ReplyMetadata>();
  return running;
}

void Provider::send_headers(uint64_t service, uint64_t call, module::Headers headers) {
  Call* running = find_for_metadata(service, call, "headers", headers);
  if (running == nullptr) return;
  if (std::exchange(running->has_headers, true) || running->has_parts) {
    send_error(*running,
               {Code::INVALID_ARGUMENT,
                "a reply has headers once, before its first part; send the later ones as trailers"});
    cancel(*running);
  } else if (running->shape == Shape::unary) {
    running->unsent->headers = std::move(headers);
  } else if (sessions_.at(running->session).version >= kMetadataVersion) {
    io_.send(running->session, frame::Metadata{running->wire_id, std::move(headers)});
  }
}

void Provider::set_trailers(uint64_t service, uint64_t call, module::Headers trailers) {
  if (Call* running = find_for_metadata(service, call, "trailers", trailers))
    running->unsent->trailers = std::move(trailers);
}

void Provider::send_metadata(const Call& call, const ReplyMetadata* metadata) {
  if (metadata == nullptr || (metadata->headers.empty() && metadata->trailers.empty())) return;
  if (sessions_.at(call.session).version < kMetadataVersion) return;
  io_.send(call.session, frame::Metadata{call.wire_id, metadata->headers, metadata->trailers});
}

void Provider::decline(uint64_t service, uint64_t call, std::string message) {
  Call* running = conclude(service, call);
  if (running == nullptr) return;
  const bool begun = running->has_parts || running->has_headers;
  // The caller keeps no parts of a request, and may have read what was sent of the reply.
  const bool moves =
      running->shape == Shape::unary ||
      (running->shape == Shape::stream && sessions_.at(running->session).version >= kMetadataVersion &&
       (!begun || ASPEN_MUTANT("rpc-begun-stream-moves")));
  const Error why(Code::UNAVAILABLE, running->has_parts ? Applied::MAYBE : Applied::NO, std::move(message));
  send_metadata(*running, running->unsent.get());
  if (moves) {
    ++refused_;
    io_.send(running->session, frame::Shed{running->wire_id, why});
  } else {
    send_failed(*running, why);
  }
  forget(*running);
}

void Provider::reply(uint64_t service, uint64_t call, const BodyView& body) {
  Call* running = conclude(service, call);
  if (running == nullptr) return;
  if (streams_reply(running->shape)) {
    if (send(service, call, body)) finish(service, call);
    return;
  }
  if (body.data.size() <= kBodyBytesMax) *running->reply_bytes = std::max<size_t>(body.data.size(), 1);
  if (const Result<> valid = check_answer(*running, "reply", body); !valid) {
    send_error(*running, valid.error());
  } else if (running->shape == Shape::client_stream) {
    io_.send(running->session, frame::Part{running->wire_id, body});
    send_metadata(*running, running->unsent.get());
    io_.send(running->session, frame::Finished{running->wire_id});
  } else {
    send_metadata(*running, running->unsent.get());
    io_.send_reply(running->session, {running->wire_id, body}, running->caller_deadline);
    if (const std::optional<Hash>& fingerprint = running->fingerprint) {
      replies_.insert(*fingerprint, share_of(*running), body, io_.now(), std::move(running->unsent));
      io_.wake_at(io_.now() + kReplyCacheTime);
    }
  }
  forget(*running);
}

Result<> Provider::send(uint64_t service, uint64_t call, const BodyView& body) {
  Call* running = find_running(service, call);
  if (running == nullptr) return call_has_ended();
  Result<> valid = check_part(*running, body);
  if (valid) {
    running->unread += part_cost(body.data);
    sessions_.at(running->session).unread += part_cost(body.data);
    running->has_parts = true;
    io_.send(running->session, frame::Part{running->wire_id, body});
  } else {
    send_error(*running, valid.error());
    forget(*running);
  }
  return valid;
}

void Provider::finish(uint64_t service, uint64_t call) {
  Call* running = conclude(service, call);
  if (running == nullptr) return;
  send_metadata(*running, running->unsent.get());
  streams_reply(running->shape) ? io_.send(running->session, frame::Finished{running->wire_id})
                                : send_error(*running, not_a_stream());
  forget(*running);
}

void Provider::fail(uint64_t service, uint64_t call, const Error& error) {
  Call* running = conclude(service, call);
  if (running == nullptr) return;
  send_metadata(*running, running->unsent.get());
  send_failed(*running, error);
  forget(*running);
}

Result<bool> Provider::has_credit(uint64_t service, uint64_t call) {
  const Call* running = find_running(service, call);
  if (running == nullptr) return call_has_ended();
  const Session& session = sessions_.at(running->session);
  if (session.unread >= kCallerUnreadBytes && session.version >= kSmallWindowVersion &&
      !ASPEN_MUTANT("rpc-windows-add-up"))
    return running->unread < kSmallWindowBytes;
  return running->unread < call_window(io_.window_bytes(running->session), session.calls.size());
}

Result<std::optional<std::vector<Body>>> Provider::take_parts(uint64_t service, uint64_t call) {
  Call* running = find_running(service, call);
  if (running == nullptr) return call_has_ended();
  if (running->parts.empty() && !running->request_complete) return std::nullopt;
  if (running->parts.empty()) return std::vector<Body>();
  services_.at(service).part_bytes.remove(share_of(*running), running->parts.cost());
  std::vector<Body> parts = running->parts.take();
  if (const size_t credit = running->parts.take_credit(kWindowBytes); credit > 0) {
    io_.send(running->session, frame::Credit{running->wire_id, credit});
  }
  return parts;
}

Result<std::vector<AllowedPrefix>> allowed_prefixes(const crypto::Membership& ticket,
                                                    const std::string& permission) {
  const auto [name, store] = crypto::split_store(permission);
  ASPEN_TRY(const crypto::AllowList asked, crypto::parse_allow({std::string(name)}));
  if (!asked.front().prefix.empty())
    return aspen::fail(Code::INVALID_ARGUMENT, "name one permission without a prefix, such as kv-read");
  std::vector<AllowedPrefix> allowed;
  for (Bytes& prefix : crypto::prefixes_in_store(ticket, asked.front().permission, store))
    allowed.push_back({std::move(prefix)});
  return allowed;
}

Result<const crypto::Membership*> Provider::caller_of(uint64_t service, uint64_t call) {
  const Call* running = find_running(service, call);
  if (running == nullptr) return call_has_ended();
  return &sessions_.at(running->session).membership;
}

}  // namespace aspen::rpc
