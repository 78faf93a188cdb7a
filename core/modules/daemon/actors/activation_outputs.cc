// Delivers an Activation's stored outputs, in order for each destination, and within their authors' rights.
#include "core/base/assert.h"
#include "core/base/loss.h"
#include "core/modules/daemon/actors/activation.h"

namespace aspen::daemon {
namespace {

module::Action action_of(const ActorMessage& output) {
  return output.effect == ActorEffect::publish ? module::Action::publish : module::Action::daemon;
}

// Whether another attempt would fail too.
bool is_final(const Error& error) {
  constexpr std::array kFinal{Code::NOT_FOUND,      Code::PERMISSION_DENIED, Code::INVALID_ARGUMENT,
                              Code::LIMIT_EXCEEDED, code::WRONG_KIND,        code::REMOTE_ERROR};
  return std::ranges::count(kFinal, error.code) > 0;
}

}  // namespace

bool Activation::is_revoked(const ActorAuthors& authors) const {
  return std::ranges::any_of(
      authors, [this](const Principal& one) { return services_.daemons.authors.is_revoked(one.author); });
}

Result<> Activation::authorize(const ActorMessage& output) const {
  if (!is_revoked(output.authors)) ASPEN_CHECK(authorize_host(output));
  return authorize_authors(output);
}

Result<> Activation::authorize_host(const ActorMessage& output) const {
  const Result<> own =
      module::authorize(services_.daemons.node.identity.membership, action_of(output), output.destination());
  if (!own) return fail(own.error().code, "its host was refused: {}", own.error().message);
  return {};
}

Result<> Activation::authorize_authors(const ActorMessage& output) const {
  if (is_revoked(output.authors)) return fail(Code::PERMISSION_DENIED, "its caller's ticket was revoked");
  const bool publishes = output.effect == ActorEffect::publish;
  const module::Action action = action_of(output);
  const std::string name = output.destination();
  for (const Principal& author : output.authors) {
    const Result<> allowed =
        publishes && author.tags
            ? services_.daemons.channels.authorize_for(author.ticket(), &*author.tags, action, name, nullptr)
            : module::authorize(author.ticket(), action, name);
    if (!allowed) return fail(allowed.error().code, "its caller was refused: {}", allowed.error().message);
  }
  return {};
}

bool Activation::is_stored(const ActorMessage& output) const {
  return loaded_ && (output.number <= stored_output_ || ASPEN_MUTANT("actor-outputs-leave-unstored"));
}

// Each queue has a task of its own, so that a receiver that is down delays no other.
void Activation::start_deliveries() {
  for (const ActorMessage& output : row_.outputs) {
    const Queue queue = output.queue();
    if (!is_stored(output) || blocked_.contains(queue) || delivering_.contains(queue) ||
        stopped_.contains(queue))
      continue;
    // An output that is only to be put aside need not wait for its receiver.
    if (kind_->backlog.begin(actor_.name, output, now(), is_revoked(output.authors))) {
      delivering_.insert(queue);
      const ActorMessage receiver{output.effect, output.target, output.id, output.method};
      launch("actor outputs", [this, receiver](rt::Cx& cx) { return deliver(cx, receiver); });
      continue;
    }
    blocked_.insert(queue);
    if (output.effect == ActorEffect::tell && !place_actor(services_.daemons.mesh, {output.target}))
      warn_undelivered(fmt::format("no running node has registered the actor kind {:?}", output.target));
  }
  const ActorMessage* timer = row_.outputs.empty() ? nullptr : row_.next_timer();
  const bool runs_timers = timer != nullptr && row_.version <= kind_->options.version;
  kind_->backlog.set_timer(actor_.name, runs_timers ? timer->time : kNever);
  if (kind_->backlog.has_waiting()) kind_->backlogged.notify_all();
}

void Activation::warn_undelivered(std::string_view why) {
  if (now() < services_.warn_after) return;
  services_.warn_after = now() + kRestartDelayMax;
  log(LogLevel::warn, "{} cannot deliver an output yet: {:?}", actor_label(actor_.name), why);
}

// One round. After a failure, the backlog brings the next.
rt::Task<Result<>> Activation::deliver(rt::Cx& cx, ActorMessage receiver) {
  const Queue queue = receiver.queue();
  const uint64_t life = stored_.life;
  std::vector<ActorMessage> outputs;
  for (const ActorMessage& output : row_.outputs) {
    if (is_stored(output) && output.queue() == queue) outputs.push_back(output);
  }
  uint64_t done = 0;
  for (std::span<const ActorMessage> rest = outputs; !rest.empty(); rest = rest.subspan(1)) {
    const ActorMessage& output = rest.front();
    ASPEN_TEST_ASSERT(output.number > done);
    const Result<std::optional<Error>> refusal = co_await deliver_one(cx, output, life);
    if (refusal && !*refusal) {
      done = output.number;
      continue;
    }
    if (!refusal && !cx.cancelled()) note_problem(output, life, refusal.error());
    if (!refusal || !put_outputs_aside(rest, life, **refusal)) blocked_.insert(queue);
    break;
  }
  delivering_.erase(queue);
  kind_->backlog.end(actor_.name, receiver, !blocked_.contains(queue), now());
  if (kind_->backlog.has_waiting()) kind_->backlogged.notify_all();
  const auto is_done = [&](const ActorMessage& one) { return one.number <= done && one.queue() == queue; };
  if (!loaded_ || stored_.life != life) co_return Result<>();
  if (std::erase_if(row_.outputs, is_done) == 0 && !stopped_.contains(queue)) co_return Result<>();
  dirty_ = true;
  if (receiver.effect == ActorEffect::tell && services_.has_claims && authorize_host(receiver))
    told_.insert(receiver.destination());
  co_return Result<>();
}

rt::Task<Result<std::optional<Error>>> Activation::deliver_one(rt::Cx& cx, const ActorMessage& output,
                                                               uint64_t life) {
  const bool tells = output.effect == ActorEffect::tell;
  Result<> sent = authorize_authors(output);
  if (!sent && tells && services_.has_claims &&
      authorize_host(output)) {  // an earlier attempt may have counted
    ASPEN_CO_TRY(const std::optional<Bytes> told, co_await find_told(cx, output, life));
    if (told) co_return std::optional<Error>();
  }
  if (sent) {
    sent = authorize_host(output);
    if (!sent && tells) co_return std::unexpected(sent.error());  // the next host may have the right
  }
  if (sent) {
    const auto send = [&](rt::Cx& task) -> rt::Task<Result<>> {
      if (!tells) co_return co_await send_output(task, output, life);
      Result<> told = co_await tell(task, output, life);
      if (told || !services_.has_claims) co_return told;
      // A refused call becomes a letter in any case: the sender's if it keeps those, or else the receiver's.
      if (services_.keeps_stopped ? told.error().code != code::REMOTE_ERROR : !is_final(told.error()))
        co_return told;
      co_return co_await leave_letter(task, output, life, told.error());
    };
    sent = co_await within(cx, kActorDeliveryTime, send);
  }
  if (!sent && !is_final(sent.error())) co_return std::unexpected(sent.error());
  if (sent) ++services_.totals.outputs;
  co_return sent ? std::optional<Error>() : sent.error();
}

// What only a deploy can solve is stored, for `aspen doctor`.
void Activation::note_problem(const ActorMessage& output, uint64_t life, const Error& problem) {
  warn_undelivered(problem.message);
  if (!loaded_ || stored_.life != life) return;
  if (problem.code != Code::UNSUPPORTED && problem.code != Code::PERMISSION_DENIED) return;
  const auto found = std::ranges::find(row_.outputs, output.number, &ActorMessage::number);
  if (found == row_.outputs.end() || !found->problem.empty()) return;
  found->problem = problem.message;
  dirty_ = true;
}

rt::Task<Result<>> Activation::send_output(rt::Cx& cx, ActorMessage output, uint64_t life) {
  Services& daemons = services_.daemons;
  if (output.effect == ActorEffect::publish) {
    channel::Stamped message{output.target,
                             std::move(output.data),
                             {actor_.name, life ^ store_mask(daemons.node, life), output.number},
                             output.trace};
    co_return co_await daemons.channels.deliver_stamped(cx, std::move(message));
  }
  auto send =
      daemons.senders.submit(output.target, std::move(output.data), false,
                             {.source = Source{actor_.name, life, output.number}, .headers = output.trace});
  ASPEN_CO_CHECK(co_await send(cx));
  co_return Result<>();
}

rt::Task<Result<>> Activation::tell(rt::Cx& cx, ActorMessage output, uint64_t life) {
  ActorCall call{.kind = output.target,
                 .method = output.method,
                 .arguments = std::move(output.data),
                 .session = output_session(actor_.name, life),
                 .sequence = output.number,
                 .floor = output.number,
                 .stamp = output.time,
                 .repeated = true,
                 .is_output = true,
                 .headers = output.trace,
                 .authors = output.authors};
  const ActorCaller::Lookup lookup = [&](rt::Cx& task) { return find_told(task, output, life); };
  const bool marks = services_.has_claims;
  if (marks) {
    const DurationNs age = wall() - output.time;
    call.claim.emplace(age < kActorMethodWaitTime ? ActorClaim::Kind::mark : ActorClaim::Kind::overdue, "",
                       actor_.name);
    if (std::abs(age) > kActorSessionTime) {  // the tombstone of a deleted receiver may be gone
      ASPEN_CO_TRY(const std::optional<Bytes> told, co_await lookup(cx));
      if (told) co_return Result<>();
    }
  }
  ASPEN_CO_CHECK(co_await services_.caller.transmit(cx, ActorName::of(output.target, output.id),
                                                    std::move(call), marks ? &lookup : nullptr));
  co_return Result<>();
}

// A mark is erased only with its output. So the mark is read first, and then this actor's stored row.
rt::Task<Result<std::optional<Bytes>>> Activation::find_told(rt::Cx& cx, const ActorMessage& output,
                                                             uint64_t life) {
  const Bytes key = claim_key(module::Area::actor_mark, output.destination(),
                              actor_key_number(output_session(actor_.name, life)));
  ASPEN_CO_TRY(const kv::GetReply mark, co_await store().get(cx, {key}));
  if (mark.record && parse_actor_key_number(mark.record->value) >= output.number) co_return Bytes();
  ASPEN_CO_TRY(const StoredActor own, co_await read_actor_row(cx, store(), actor_));
  if (own.at.life == life && std::ranges::count(own.row.outputs, output.number, &ActorMessage::number) > 0)
    co_return std::nullopt;
  co_return Bytes();
}

// For a receiver that could not, because its host runs an earlier release.
rt::Task<Result<>> Activation::leave_letter(rt::Cx& cx, ActorMessage output, uint64_t life, Error error) {
  constexpr uint64_t kSpread = 1'000'000;  // every attempt finds the same number, and other senders do not
  const uint64_t number =
      (output.time / kMicrosecond) + (output_session(actor_.name, life) % kSpread) + output.number;
  const ActorName receiver = ActorName::of(output.target, output.id);
  output.time = wall();
  output.problem = error.message;
  kv::Transaction transaction;
  add_letter(transaction, receiver.name, number,
             {receiver.kind, actor_.name, std::move(output), own_rights()});
  ASPEN_CO_CHECK(co_await store().write(cx, std::move(transaction)));
  ++services_.totals.dead_letters;
  report_loss("a dead letter: {:?}; see `aspen actor dead {}`", error.message, receiver.kind);
  co_return Result<>();
}

}  // namespace aspen::daemon
