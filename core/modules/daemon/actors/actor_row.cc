#include "core/modules/daemon/actors/actor_row.h"

#include <charconv>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/modules/channel/pattern.h"

namespace aspen::daemon {
namespace {

size_t encoded_bytes(const std::vector<ActorMessage>& messages) {
  codec::Encoder encoder;
  encoder("messages", messages);
  return encoder.out.take().size();
}

constexpr const char* kFiringHeader = "aspen-firing";  // of a timer whose retry has moved its time

WallNs first_due(const ActorMessage& timer) {
  WallNs due = timer.time;
  std::from_chars(timer.id.data(), timer.id.data() + timer.id.size(), due);
  return std::clamp<WallNs>(due, 0, timer.time);
}

}  // namespace

std::string fold_name(std::string name) {
  std::erase(name, '_');
  for (char& letter : name) {
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  }
  return name;
}

size_t reply_bytes(const Reply& reply) {
  return reply.data.size() + (reply.error ? reply.error->message.size() : 0);
}

std::string actor_label(std::string_view name) {
  return "actor " + aspen::quoted(name, module::kNameBytesMax);
}

Result<> check_actor(const std::string& kind, const std::string& id) {
  ASPEN_CHECK(module::check_name("actor kind", kind));
  ASPEN_CHECK(module::check_name("actor id", id));
  return module::check_name("actor name", kind + '/' + id);
}

Principal rights_of(const crypto::Membership& ticket) {
  Principal rights{.scope = ticket.scope};
  for (const crypto::Allow& one : ticket.allow) rights.allow.push_back({one.permission, one.prefix});
  return rights;
}

void add_author(ActorAuthors& authors, Principal principal) {
  if (std::ranges::count(authors, principal) > 0) return;
  if (authors.size() >= kActorAuthorsMax) authors.erase(authors.begin() + 1);
  authors.push_back(std::move(principal));
}

Result<> check_actor_effect(const ActorMessage& effect) {
  if (effect.effect == ActorEffect::publish) {
    ASPEN_CHECK(channel::check_channel(effect.target));
  } else if (effect.effect == ActorEffect::tell) {
    ASPEN_CHECK(check_actor(effect.target, effect.id));
  } else {
    ASPEN_CHECK(
        module::check_name(effect.effect == ActorEffect::send ? "daemon name" : "timer name", effect.target));
  }
  if (effect.effect == ActorEffect::tell || effect.effect == ActorEffect::set_timer)
    ASPEN_CHECK(module::check_name("method", effect.method));
  if (effect.time < 0 || std::max(effect.time, effect.period) > kTimerDelayMax)
    return fail(Code::INVALID_ARGUMENT, "timer {:?} must be due within 10 years", effect.target);
  if (effect.period != 0 && effect.period < kTimerPeriodMin)
    return fail(Code::INVALID_ARGUMENT, "the period of timer {:?} must be at least {} ms", effect.target,
                kTimerPeriodMin / kMillisecond);
  return {};
}

std::optional<Answer> ActorRow::recall(const ActorCall& call) const {
  if (call.claims(ActorClaim::Kind::record)) return {};
  const auto session = std::ranges::find(sessions, call.session, &ActorSession::id);
  if (session != sessions.end() && !ASPEN_MUTANT("actor-repeats-calls")) {
    if (call.sequence < session->floor) return Reply{};  // only an output's sender still listens
    const auto receipt = std::ranges::find(session->receipts, call.sequence, &ActorReceipt::sequence);
    if (receipt != session->receipts.end()) {
      if (receipt->reply) return *receipt->reply;
      return Reply{.error = Error(Code::LIMIT_EXCEEDED, Applied::MAYBE,
                                  "the call has run, but its reply was lost and is no longer kept")};
    }
  }
  if (horizon != 0 && call.stamp <= horizon) return Expired{static_cast<uint64_t>(horizon)};
  return {};
}

void ActorRow::remember(const ActorCall& call, const Reply& reply, WallNs now) {
  const auto found = std::ranges::find(sessions, call.session, &ActorSession::id);
  if (found == sessions.end()) {
    sessions.push_back({.id = call.session});
  } else {
    std::rotate(found, found + 1, sessions.end());
  }
  ActorSession& session = sessions.back();
  session.stamp = std::max(session.stamp, call.stamp);
  session.time = now;
  if (call.floor > session.floor) {
    session.floor = call.floor;
    std::erase_if(session.receipts, [&](const ActorReceipt& one) { return one.sequence < call.floor; });
  }
  ASPEN_TEST_ASSERT(std::ranges::count(session.receipts, call.sequence, &ActorReceipt::sequence) == 0);
  session.receipts.push_back({call.sequence, call.is_output ? Reply{} : reply});
}

void ActorRow::trim(WallNs now) {
  const auto is_old = [now](const ActorSession& session) { return session.time < now - kActorSessionTime; };
  const size_t sessions_max = lab_limit("daemon-actor-sessions", kActorSessionsMax, 2);
  size_t receipts = 0;
  for (const ActorSession& session : sessions) receipts += session.receipts.size();
  while (!sessions.empty() && (sessions.size() > sessions_max || receipts > kActorReceiptsMax ||
                               (sessions.size() > kActorSessionsMin && is_old(sessions.front())))) {
    if (!ASPEN_MUTANT("actor-forgets-callers-silently"))
      horizon = std::max<WallNs>({horizon, sessions.front().stamp, 1});
    receipts -= sessions.front().receipts.size();
    sessions.erase(sessions.begin());
  }
  size_t bytes = 0;
  bool is_latest = true;
  for (auto session = sessions.rbegin(); session != sessions.rend(); ++session) {
    for (auto receipt = session->receipts.rbegin(); receipt != session->receipts.rend(); ++receipt) {
      std::optional<Reply>& reply = receipt->reply;
      if (std::exchange(is_latest, false) || !reply) continue;
      const size_t size = reply_bytes(*reply);
      if (bytes + size > kActorRepliesBytesMax || (size > kActorOldReplyBytesMax && is_old(*session)))
        reply.reset();
      if (reply) bytes += size;
    }
  }
}

Result<> ActorRow::apply(std::vector<ActorMessage> effects, WallNs now) {
  if (effects.empty()) return {};
  std::vector<ActorMessage> new_timers = timers;
  std::vector<ActorMessage> new_outputs = outputs;
  uint64_t last = last_output;
  for (ActorMessage& effect : effects) {
    effect.time += now;
    if (effect.effect < ActorEffect::set_timer) {
      effect.number = ++last;
      new_outputs.push_back(std::move(effect));
      continue;
    }
    std::erase_if(new_timers, [&](const ActorMessage& timer) { return timer.target == effect.target; });
    if (effect.effect == ActorEffect::set_timer) new_timers.push_back(std::move(effect));
  }
  const size_t bytes = encoded_bytes(new_timers) + encoded_bytes(new_outputs);
  if (std::max(new_timers.size(), new_outputs.size()) > kActorPendingMax || bytes > kActorPendingBytesMax) {
    return fail(
        Code::LIMIT_EXCEEDED,
        "it would have {} timers and {} undelivered outputs, of {} bytes; at most {} each, and {} bytes",
        new_timers.size(), new_outputs.size(), bytes, kActorPendingMax, kActorPendingBytesMax);
  }
  timers = std::move(new_timers);
  outputs = std::move(new_outputs);
  last_output = last;
  return {};
}

const ActorMessage* ActorRow::next_timer() const {
  return timers.empty() ? nullptr : &*std::ranges::min_element(timers, {}, &ActorMessage::time);
}

std::string firing_of(const ActorMessage& timer) {
  return !timer.trace.empty() ? timer.trace[0].value : fmt::format("{} {}", first_due(timer), timer.target);
}

bool ActorRow::fire(const std::string& timer, bool failed, WallNs now) {
  const auto found = std::ranges::find(timers, timer, &ActorMessage::target);
  if (found == timers.end()) return false;
  if (!failed) found->problem.clear();
  if (failed && found->period == 0) found->trace = {{kFiringHeader, firing_of(*found)}};
  found->time = first_due(*found);
  found->id.clear();
  if (found->period != 0) {
    found->time += (std::max<DurationNs>(now - found->time, 0) / found->period + 1) * found->period;
  } else if (failed && found->number < kActorTimerAttempts - 1) {
    found->time = now + (kActorTimerRetryDelay << found->number++);
  } else {
    timers.erase(found);
    return failed;
  }
  return false;
}

DurationNs ActorRow::postpone(const std::string& timer, std::string problem, WallNs now) {
  ActorMessage& found = *std::ranges::find(timers, timer, &ActorMessage::target);
  const WallNs due = first_due(found);
  found.id = std::to_string(due);
  found.time = now + std::clamp((now - due) / 4, kActorTimerRetryDelay, kActorMethodRecheckMax);
  found.problem = std::move(problem);
  return now - due;
}

void ActorRow::adopt(const Principal& rights) {
  if (!writer || writer == rights) return;
  for (ActorMessage& timer : timers) add_author(timer.authors, *writer);
  for (ActorMessage& output : outputs) add_author(output.authors, *writer);
}

void ActorRow::sign(const Principal& rights) {
  writer.reset();
  if (!timers.empty() || !outputs.empty()) writer = rights;
}

WallNs ActorRow::alarm() const {
  const WallNs due = timers.empty() ? kNever : next_timer()->time;
  if (outputs.empty() || ASPEN_MUTANT("actor-outputs-have-no-alarm")) return due;
  return 0;  // whatever the next host's clock says
}

Result<> authorize_actor_row(const crypto::Membership& who, BytesView value) {
  // No host acts on a row that it cannot decode.
  const Result<ActorRow> row = codec::decode<ActorRow>(value, "actor");
  if (!row || (row->timers.empty() && row->outputs.empty()) || row->writer == rights_of(who)) return {};
  return fail(Code::PERMISSION_DENIED, "an actor's timers and outputs must name their writer's permissions");
}

}  // namespace aspen::daemon
