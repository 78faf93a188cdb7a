// What an Activation does with one-way calls, timers and outputs that fail: it has them tried again, or makes
// dead letters.
#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/base/printable.h"
#include "core/modules/daemon/actors/activation.h"

namespace aspen::daemon {

// A caller may raise the stamp, so the first one is remembered.
bool Activation::retries(const ActorCall& told, bool failed) {
  std::map<std::string, WallNs>& retried = kind_->retried;
  if (kind_->options.retry_for == 0 || (!failed && retried.empty())) return false;
  const std::string name =
      told.is_fenced() ? told.claim->id : fmt::format("{} {}", told.session, told.sequence);
  const WallNs oldest = wall() - kind_->options.retry_for;
  const auto known = retried.extract(name);
  const WallNs made = known ? known.mapped() : std::min(told.stamp, wall());
  if (!failed || made <= oldest) return false;
  if (retried.size() >= kActorRetriedMax)
    std::erase_if(retried, [oldest](const auto& entry) { return entry.second <= oldest; });
  return retried.size() < kActorRetriedMax && retried.emplace(name, made).second;
}

// A periodic timer leaves a dead letter for the first of a series of failures.
void Activation::fail_timer(Call& call, const Error& error) {
  const auto found = std::ranges::find(row_.timers, call.timer, &ActorMessage::target);
  if (found == row_.timers.end()) return;
  ActorMessage timer = *found;
  timer.trace.clear();
  const bool begins_series = timer.period != 0 && (timer.problem.empty() || !timer.id.empty());
  found->problem = error.message;
  const bool given_up = row_.fire(call.timer, true, wall());
  if ((given_up || begins_series) && services_.has_claims) return make_letter(call, std::move(timer), error);
  if (!given_up) return log(LogLevel::warn, "{}", printable_message(error.message));
  ++services_.totals.dropped;
  report_loss("giving up a timer: {}", printable_message(error.message));
}

void Activation::make_letter(Call& call, ActorMessage failed, const Error& error) {
  report_loss("a dead letter: {}; see `aspen actor dead {}`", printable_message(error.message), actor_.kind);
  failed.time = wall();
  failed.problem = error.message;
  const std::string sender = call.request.claim ? call.request.claim->origin : "";
  call.letter =
      std::make_unique<DeadLetter>(DeadLetter{actor_.kind, sender, std::move(failed), own_rights()});
}

void Activation::put_aside(ActorMessage effect, const Error& why) {
  dirty_ = true;
  const bool is_timer = effect.effect == ActorEffect::set_timer;
  const Error error(why.code, Applied::NO,
                    fmt::format("{} has stopped its {} {:?}: {}", actor_label(actor_.name),
                                is_timer ? "timer" : "output to", effect.destination(), why.message));
  if (!services_.has_claims || !services_.keeps_stopped || ASPEN_MUTANT("actor-drops-stopped-effects")) {
    ++services_.totals.dropped;
    report_loss("{}; it is dropped, because dead letters need {}", printable_message(error.message),
                services_.keeps_stopped ? "cluster version 5" : "the defaults of release 0.4");
    return;
  }
  warn_of_conflict(services_.daemons.node.defaults, defaults::kStoppedEffects,
                   "an actor's refused or revoked timer or output becomes a dead letter");
  Call& call = finished_.emplace_back();
  if (!is_timer) call.stops = *stopped_.insert(effect.queue()).first;
  StoppedEffect stopped{{effect.effect, effect.target, is_timer ? "" : effect.id, std::move(effect.method),
                         std::move(effect.data), 0, effect.period}};
  effect.method = kResumeMethod;
  effect.data = codec::encode(stopped);
  make_letter(call, std::move(effect), error);
  if (!is_timer) call.letter->sender = actor_.name;
}

bool Activation::put_outputs_aside(std::span<const ActorMessage> outputs, uint64_t life, const Error& why) {
  if (!loaded_ || stored_.life != life || has_many_claims()) return false;
  // These causes hold for the outputs that follow too, so they share the write.
  const auto shares_cause = [&](const ActorMessage& output) {
    return why.code == Code::NOT_FOUND || (is_revoked(outputs.front().authors) && is_revoked(output.authors));
  };
  for (const ActorMessage& output : outputs) {
    if (&output != outputs.data() && (!shares_cause(output) || has_many_claims())) break;
    if (std::erase_if(row_.outputs, [&](const ActorMessage& one) { return one.number == output.number; }) > 0)
      put_aside(output, why);
  }
  return true;
}

Result<> Activation::resume(Call& call) {
  ASPEN_TRY(StoppedEffect effect, codec::decode<StoppedEffect>(call.request.arguments, "stopped effect"));
  // A timer that was set since would have replaced this one.
  if (effect.effect == ActorEffect::set_timer &&
      std::ranges::count(row_.timers, effect.target, &ActorMessage::target) > 0)
    return {};
  add_effect(call, std::move(effect));
  ASPEN_CHECK(call.effects_valid);
  return row_.apply(std::move(call.effects), wall());
}

}  // namespace aspen::daemon
