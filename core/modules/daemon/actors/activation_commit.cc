// Applies the calls that an Activation has run to its row, stores that, and answers them.
#include "core/base/assert.h"
#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/module/disk.h"
#include "core/modules/daemon/actors/activation.h"
#include "core/modules/daemon/event_headers.h"
#include "core/net/limits.h"

namespace aspen::daemon {

void Activation::finish(Call& call) {
  ASPEN_TEST_ASSERT(loaded_);
  ++services_.totals.calls[actor_.kind];
  ActorCall& request = call.request;
  Reply reply;
  if (!*call.result) {
    reply.error = call.result->error();
  } else if (const Result<> accepted = resumes(request) ? resume(call) : accept(call); accepted) {
    reply.data = std::move(**call.result);
  } else {
    reply.error = Error(accepted.error().code, Applied::NO,
                        fmt::format("{} is unchanged by {}: {}", actor_label(actor_.name), request.method,
                                    accepted.error().message));
    // The program passes any other state on to the calls that follow.
    spoiled_ = call.state.size() <= kActorStateBytesMax;
  }
  if (reply.error) ++services_.totals.failures;
  if (request.is_output && retries(request, reply.error.has_value())) {
    call.writes = false;
    call.answer = Reply{.error = Error(Code::UNAVAILABLE, Applied::NO, reply.error->message)};
    return;
  }
  if (reply.error && !call.timer.empty()) {
    fail_timer(call, *reply.error);
  } else if (reply.error && request.is_output && (services_.has_claims || request.claim)) {
    const ActorMessage told{.effect = ActorEffect::tell,
                            .method = request.method,
                            .data = request.arguments,
                            .trace = trace_context(request.headers),
                            .authors = request.authors};
    make_letter(call, told, *std::exchange(reply.error, {}));
  } else if (reply.error && request.is_output) {
    report_loss("a one-way call is dropped: {}", printable_message(reply.error->message));
  }
  // Without a receipt, a delayed transmission could take effect after the caller has got this reply.
  call.writes = call.writes || !call.timer.empty() || request.repeated || request.claim;
  const bool claim_has_reply =
      request.claims(ActorClaim::Kind::record) || (request.claims(ActorClaim::Kind::key) && !reply.error);
  if (call.writes && call.timer.empty() && !claim_has_reply) {
    row_.remember(request, reply, wall());
    archive_.touch(request.session);
  }
  dirty_ = dirty_ || call.writes || (row_.state && archive_.records_use(archive_terms()));
  call.answer = std::move(reply);
}

Result<> Activation::accept(Call& call) {
  if (call.state.size() > kActorStateBytesMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "its state would be {} bytes; at most {}. Keep large data in keys or blobs",
                call.state.size(), kActorStateBytesMax);
  }
  if ((*call.result)->size() > kActorDataBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the reply is {} bytes; at most {}", (*call.result)->size(),
                kActorDataBytesMax);
  ASPEN_CHECK(call.effects_valid);
  call.writes = !call.effects.empty() || row_.state != call.state || row_.version != kind_->options.version;
  if (call.timer.empty()) {
    ASPEN_CHECK(row_.apply(std::move(call.effects), wall()));
  } else {
    std::vector<ActorMessage> before = row_.timers;
    row_.fire(call.timer, false, wall());  // first, because the method may have set it again
    if (const Result<> applied = row_.apply(std::move(call.effects), wall()); !applied) {
      row_.timers = std::move(before);
      return applied;
    }
  }
  row_.state = std::exchange(call.state, {});
  row_.version = kind_->options.version;
  return {};
}

bool Activation::has_many_claims() const {
  size_t count = 0, bytes = 0;
  for (const Call& call : finished_) {
    if (!(call.writes && call.request.claim) && !call.letter) continue;
    ++count;
    if (call.letter) bytes += call.letter->call.data.size();
    if (call.request.is_fenced()) bytes += std::get<Reply>(call.answer).data.size();
  }
  return count >= kActorRecordsMax || bytes >= kActorRecordsBytesMax;
}

ActorArchive::Terms Activation::archive_terms() const {
  return {services_.has_claims && now() >= short_until_, kind_->options.idle_expiry, wall()};
}

// What is written together with the row, besides its archive.
kv::Transaction Activation::changes_of(const Calls& calls) {
  // The actor may be doomed, or may have been made and deleted since it was read.
  const Bytes header = actor_key(actor_) + Bytes(kActorHeaderSuffix);
  kv::Transaction changes{.compares = {kv::mod_revision_is(header, archive_.header_revision())}};
  for (const Call& call : calls) {
    // A call that was answered from the row has not run, and settles nothing.
    if (call.writes && call.request.claim)
      add_claim(changes, actor_, call.request, std::get<Reply>(call.answer), wall());
    if (!call.letter) continue;
    last_letter_ = std::max<uint64_t>(last_letter_ + 1, wall() / kMicrosecond);
    add_letter(changes, actor_.name, last_letter_, *call.letter);
  }
  if (told_.empty()) return changes;
  for (const ActorMessage& output : row_.outputs) {
    if (output.effect == ActorEffect::tell) told_.erase(output.destination());
  }
  const Bytes session = actor_key_number(output_session(actor_.name, stored_.life));
  for (const std::string& receiver : std::exchange(told_, {})) {
    changes.then.push_back({.kind = kv::Op::Kind::erase,
                            .key = claim_key(module::Area::actor_mark, receiver, session),
                            .nested = {}});
  }
  return changes;
}

rt::Task<Result<>> Activation::commit(rt::Cx& cx) {
  // Loads share the window, so actors are not loaded faster than they are stored. A cancel shows below.
  Result<rt::Window::Permit> permit;
  if (const size_t bytes = row_.state ? row_.state->size() : 0; dirty_ && bytes > limits::kSmallMessageBytes)
    permit = co_await services_.rows.enter(cx, bytes);
  Calls calls = std::exchange(finished_, {});
  const bool writes = std::exchange(dirty_, false);
  const uint64_t last_output = row_.last_output;
  const bool may_grow = archive_terms().may_grow;
  bool archives = false;
  Result<std::optional<ActorRevision>> stored;
  if (writes) {
    ++services_.totals.writes;
    row_.trim(wall());
    row_.sign(own_rights());
    kv::Transaction changes = changes_of(calls);
    const size_t count = changes.then.size();
    Bytes encoded = archive_.pack(row_, actor_key(actor_), archive_terms(), changes);
    archives = changes.then.size() > count;
    row_bytes_ = encoded.size() + archive_.bytes();
    stored = co_await write_actor(cx, store(), actor_, stored_, std::move(encoded), row_.alarm(),
                                  std::move(changes));
  } else {
    stored = co_await verify_actor(cx, store(), actor_, stored_);
  }
  busy_ = false;
  if (stored && *stored) {
    ASPEN_TEST_ASSERT(writes ||
                      (last_output == stored_output_ && std::ranges::none_of(calls, &Call::writes)));
    ASPEN_TEST_ASSERT((*stored)->revision >= stored_.revision);
    stored_ = **stored;
    archive_.confirm(stored_.revision);
    stored_output_ = last_output;
    acknowledge(std::move(calls));
    co_return Result<>();
  }
  discard_changes();
  // The row of a claim may be the cause, and only its caller reads it.
  calls.remove_if([&](Call& call) {
    const bool rereads = stored ? call.request.is_fenced() : call.request.claims(ActorClaim::Kind::record);
    if (rereads) call.respond(Retry{stored ? "another write came first" : stored.error().message, true});
    return rereads;
  });
  if (stored) kind_->reads_headers_until = now() + kTimerRecheckPeriod;
  if (stored) ++services_.totals.conflicts;
  const bool lacks_space =
      !stored && (stored.error().code == Code::QUOTA_EXCEEDED || module::is_disk_full(stored.error()));
  if (stored || (lacks_space && archives && may_grow)) {
    if (!stored) short_until_ = now() + kTimerRecheckPeriod;
    requeue(std::move(calls));
  } else {
    refuse(std::move(calls), stored.error(), writes, cx.cancelled());
  }
  co_return Result<>();
}

void Activation::acknowledge(Calls calls) {
  for (Call& call : calls) {
    if (call.letter) ++services_.totals.dead_letters;
    if (call.stops) stopped_.erase(*call.stops);
    if (call.respond) call.respond(std::move(call.answer));
  }
}

void Activation::refuse(Calls calls, const Error& error, bool writes, bool cancelled) {
  woken_at_ = 0;
  const bool in_doubt = writes && error.applied != Applied::NO;
  if (in_doubt || cancelled || (error.retryable() && !module::is_disk_full(error)))
    return answer_all(std::move(calls), Retry{error.message, in_doubt});
  // A quota or a full disk does not keep the other calls from reading.
  short_until_ = now() + kTimerRecheckPeriod;
  Calls readers;
  for (auto call = calls.begin(); call != calls.end();) {
    const auto one = call++;
    if (writes && !one->writes) readers.splice(readers.end(), calls, one);
  }
  requeue(std::move(readers));
  answer_all(
      std::move(calls),
      Reply{.error = Error(error.code, Applied::NO,
                           fmt::format("{} is unchanged: {}", actor_label(actor_.name), error.message))});
}

void Activation::discard_changes() {
  loaded_ = dirty_ = false;
  spoiled_ = true;
  told_.clear();
  blocked_.merge(std::exchange(stopped_, {}));
  requeue(std::exchange(finished_, {}));
}

// A timer is still in the stored row.
void Activation::requeue(Calls calls) {
  const auto first = waiting_.begin();
  for (Call& call : calls) {
    if (!call.respond) continue;
    waiting_.insert(first, {.request = std::move(call.request),
                            .respond = std::move(call.respond),
                            .sender = call.sender,
                            .deadline = call.deadline,
                            .late_at = call.late_at});
  }
}

}  // namespace aspen::daemon
