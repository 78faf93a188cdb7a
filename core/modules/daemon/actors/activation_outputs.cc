// Delivers an Activation's stored outputs, in order for each destination, and within their authors' rights.
#include "core/base/hash.h"
#include "core/modules/daemon/actors/activation.h"

namespace aspen::daemon {

bool Activation::is_revoked(const ActorAuthors& authors) const {
  return std::ranges::any_of(
      authors, [this](const Principal& one) { return services_.daemons.authors.is_revoked(one.author); });
}

Result<> Activation::authorize(const ActorMessage& output) const {
  if (is_revoked(output.authors)) return fail(Code::PERMISSION_DENIED, "its caller's ticket was revoked");
  const bool publishes = output.effect == ActorEffect::publish;
  const module::Action action = publishes ? module::Action::publish : module::Action::daemon;
  const std::string name = output.destination();
  if (const Result<> own = module::authorize(services_.daemons.node.identity.membership, action, name); !own)
    return fail(own.error().code, "its host was refused: {}", own.error().message);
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
    if (!is_stored(output) || blocked_.contains(queue) || delivering_.contains(queue)) continue;
    // An output that is only to be dropped need not wait for its receiver.
    if (kind_->backlog.begin(actor_.name, output, now(), is_revoked(output.authors))) {
      delivering_.insert(queue);
      const ActorMessage receiver{output.effect, output.target, output.id};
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
  for (const ActorMessage& output : outputs) {
    Result<> sent = authorize(output);
    const auto send = [&](rt::Cx& task) { return send_output(task, output, life); };
    if (sent) sent = co_await within(cx, kActorDeliveryTime, send);
    constexpr std::array kFinal{Code::NOT_FOUND, Code::PERMISSION_DENIED, Code::INVALID_ARGUMENT,
                                Code::LIMIT_EXCEEDED, code::WRONG_KIND};
    if (sent) {
      ++services_.totals.outputs;
    } else if (std::ranges::count(kFinal, sent.error().code) > 0) {
      ++services_.totals.dropped;
      log(LogLevel::warn, "{} dropped an output to {:?}: {:?}", actor_label(actor_.name),
          output.destination(), sent.error().message);
    } else {
      blocked_.insert(queue);
      if (!cx.cancelled()) warn_undelivered(sent.error().message);
      break;
    }
    done = output.number;
  }
  delivering_.erase(queue);
  kind_->backlog.end(actor_.name, receiver, !blocked_.contains(queue), now());
  if (kind_->backlog.has_waiting()) kind_->backlogged.notify_all();
  const auto is_done = [&](const ActorMessage& one) { return one.number <= done && one.queue() == queue; };
  if (loaded_ && stored_.life == life && std::erase_if(row_.outputs, is_done) > 0) dirty_ = true;
  co_return Result<>();
}

rt::Task<Result<>> Activation::send_output(rt::Cx& cx, ActorMessage output, uint64_t life) {
  Services& daemons = services_.daemons;
  if (output.effect == ActorEffect::publish) {
    auto publish = daemons.channels.publish_stamped(output.target, std::move(output.data),
                                                    {actor_.name, life, output.number}, output.trace);
    ASPEN_CO_CHECK(co_await publish(cx));
    auto flush = daemons.channels.flush();
    co_return co_await flush(cx);
  }
  if (output.effect == ActorEffect::send) {
    auto send =
        daemons.senders.submit(output.target, std::move(output.data), false,
                               {.source = Source{actor_.name, life, output.number}, .headers = output.trace});
    ASPEN_CO_CHECK(co_await send(cx));
    co_return Result<>();
  }
  ActorCall call{.kind = output.target,
                 .method = output.method,
                 .arguments = std::move(output.data),
                 .sequence = output.number,
                 .floor = output.number,
                 .stamp = output.time,
                 .repeated = true,
                 .is_output = true,
                 .headers = output.trace,
                 .authors = output.authors};
  const Hash session = hash("aspen actor session", {actor_.name, std::to_string(life)});
  for (size_t i = 0; i < sizeof call.session; ++i) call.session = (call.session << 8U) | session.at(i);
  const Result<Bytes> reply =
      co_await services_.caller.transmit(cx, ActorName::of(output.target, output.id), std::move(call));
  // The receiver's host logs what its method raises.
  if (!reply && reply.error().code != code::REMOTE_ERROR) co_return std::unexpected(reply.error());
  co_return Result<>();
}

}  // namespace aspen::daemon
