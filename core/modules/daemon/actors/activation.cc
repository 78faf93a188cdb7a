#include "core/modules/daemon/actors/activation.h"

#include <fmt/ranges.h>

#include "core/base/assert.h"
#include "core/base/conflict.h"
#include "core/base/crc32c.h"
#include "core/base/defaults_gen.h"
#include "core/base/hash.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/modules/daemon/actors/actor_edits.h"
#include "core/modules/daemon/event_headers.h"
#include "core/net/limits.h"

namespace aspen::daemon {
namespace {

// A call with a row of its own may be repeated by another node.
std::string key_of_call(const std::string& actor, const std::string& firing, const ActorCall& call) {
  std::string identity = call.is_fenced()
                             ? fmt::format("{}:{}", std::to_underlying(call.claim->kind), call.claim->id)
                             : fmt::format("{} {}", call.session, call.sequence);
  if (call.is_fenced() && call.claim->kind == ActorClaim::Kind::record)
    identity.resize(std::min(identity.size(), identity.find(module::kRenewalMark)));
  const Hash whole = hash("aspen actor call", {actor, firing, call.method, identity});
  return fmt::format("{:02x}", fmt::join(std::span(whole).first(16), ""));
}

}  // namespace

void Activation::offer(const NodeId& sender, ActorCall call, Respond respond) {
  if (waiting_.size() >= kBacklogEventsMax) return respond(Retry{"its mailbox is full"});
  if (call.is_fenced()) {
    if (claims_.size() > 2 * kBacklogEventsMax)
      std::erase_if(claims_, [](const auto& entry) { return entry.second != kNever; });
    const std::pair claim(call.claim->kind, call.claim->id);
    if (claims_[claim] > now()) return respond(Retry{"it has that call", true});
    claims_[claim] = kNever;
    respond = [this, claim, respond = std::move(respond)](Answer answer) mutable {
      // Another caller with the key may have read its row just before the write.
      const auto* reply = std::get_if<Reply>(&answer);
      claims_.erase(claim);
      if (claim.first == ActorClaim::Kind::key && reply != nullptr && !reply->error)
        claims_[claim] = now() + kActorIdleTime;
      respond(std::move(answer));
    };
  }
  const TimeNs deadline = call.timeout == 0 ? kNever : now() + call.timeout;
  waiting_.push_back({.request = std::move(call),
                      .respond = std::move(respond),
                      .sender = sender,
                      .deadline = deadline,
                      .late_at = rt::Triage::late_at(now(), deadline)});
  advance();
}

void Activation::cancel(const NodeId& sender, const ActorCancel& call) {
  const auto is_it = [&](const Call& one) {
    return one.request.sequence == call.sequence && one.request.session == call.session &&
           one.sender == sender;
  };
  if (const auto begun = std::ranges::find_if(running_, is_it); begun != running_.end()) {
    begun->deadline = now();
    advance();
  } else if (const auto found = std::ranges::find_if(waiting_, is_it); found != waiting_.end()) {
    found->respond(Retry{"it is busy"});
    waiting_.erase(found);
  }
}

TimeNs Activation::batch_deadline() const {
  return std::ranges::max_element(running_, {}, &Call::deadline)->deadline;
}

bool Activation::drop_expired_batch() {
  working_since_ = now();
  if (batch_deadline() > now()) {
    watch_timeout();
    return false;
  }
  for (const Call& call : running_) services_.running.erase(call.work);
  answer_all(std::exchange(running_, {}), Retry{"it is busy"});
  advance();
  return true;
}

void Activation::wake(WallNs due) {
  if (due != stored_.alarm && !has_calls()) loaded_ = false;
  woken_at_ = std::max<WallNs>(wall(), 1);
  woken_for_ = due;
  blocked_.clear();
  if (!std::exchange(counts_as_woken_, true)) ++kind_->woken;
  advance();
}

void Activation::forget() {
  if (!has_calls()) loaded_ = false;
}

void Activation::launch(const char* name, module::Ordered<> body) {
  kind_->tasks.spawn(
      name, [self = shared_from_this(), body = std::move(body)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
        std::ignore = co_await body(cx);
        self->advance();
        co_return Result<>();
      });
}

void Activation::advance() {
  const std::shared_ptr<Activation> self = shared_from_this();  // the host may drop it
  if (kind_->retiring) {
    woken_at_ = 0;
    answer_all(std::exchange(waiting_, {}), Retry{"its host is closing"});
  }
  if (kind_->tasks.cancelled()) {
    running_.splice(running_.end(), finished_);
    for (const Call& call : running_) services_.running.erase(call.work);
    return answer_all(std::exchange(running_, {}), Retry{"its host has closed"});
  }
  // A late batch may never get its turn, and would hold up the actor's newer calls.
  if (!running_.empty() && running_.front().deadline <= now() && batch_deadline() <= now() &&
      kind_->ready.remove(running_.front().work)) {
    drop_expired_batch();
    return;
  }
  if (loaded_ && running_.empty() && !has_many_claims()) dispatch();
  // The actor must not expire while its method runs.
  if (kind_->options.idle_expiry != 0 && loaded_ && !running_.empty() && row_.state)
    dirty_ = dirty_ || archive_.records_use(archive_terms());
  if (!busy_ && !loaded_ && (!waiting_.empty() || woken_at_ != 0)) {
    busy_ = true;
    launch("actor load", [this](rt::Cx& cx) { return load(cx); });
  } else if (!busy_ && loaded_ && (dirty_ || !finished_.empty())) {
    busy_ = true;
    launch("actor commit", [this](rt::Cx& cx) { return commit(cx); });
  }
  if (loaded_ && !kind_->retiring) start_deliveries();
  if (kind_->retiring) kind_->changed.notify_all();
  if (!has_calls() && std::exchange(counts_as_woken_, false)) --kind_->woken;
  if (idle()) services_.on_idle(*this);
}

rt::Task<Result<>> Activation::load(rt::Cx& cx) {
  Result<rt::Window::Permit> permit = co_await services_.rows.enter(
      cx, std::max(kind_->row_bytes, kActorLoadBytesMin), rt::kSizeClasses + crc32c(actor_.kind));
  if (waiting_.empty() && woken_at_ == 0) {  // its callers have given up
    busy_ = false;
    co_return Result<>();
  }
  ++services_.totals.loads;
  Result<StoredActor> read = co_await read_living(cx);
  if (const Result<> known = co_await services_.daemons.channels.await_policies(cx); !known)
    read = std::unexpected(known.error());
  const WallNs alarm = std::exchange(woken_for_, kNever);
  // Most often the alarm has only moved since it was read, and then this changes nothing.
  if (read && alarm != kNever && alarm != read->at.alarm)
    std::ignore = co_await erase_stray_alarm(cx, store(), actor_, read->at, alarm);
  busy_ = false;
  if (!read) {
    woken_at_ = 0;
    Answer refusal = Reply{.error = Error(read.error().code, Applied::NO, read.error().message)};
    if (read.error().retryable() || cx.cancelled()) refusal = Retry{read.error().message};
    answer_all(std::exchange(waiting_, {}), refusal);
    co_return Result<>();
  }
  ASPEN_TEST_ASSERT(!dirty_ && finished_.empty() && (running_.empty() || spoiled_));
  row_ = std::move(read->row);
  stored_ = read->at;
  archive_ = std::move(read->archive);
  row_.last_output =
      std::max(row_.last_output, actor_output_floor(services_.daemons.node, read->read_revision));
  stored_output_ = row_.last_output;
  row_bytes_ = read->bytes + archive_.bytes();
  kind_->row_bytes = ((3 * kind_->row_bytes) + row_bytes_) / 4;
  loaded_ = true;
  row_.adopt(own_rights());
  co_return Result<>();
}

// A call must not find an expired actor just because no sweep has come by, nor a doomed one.
rt::Task<Result<StoredActor>> Activation::read_living(rt::Cx& cx) {
  // A get is cheaper than a range, and most actors have no header. If one has, its write fails.
  if (now() >= kind_->reads_headers_until && kind_->options.idle_expiry == 0) {
    Result<StoredActor> alone = co_await read_actor_row(cx, store(), actor_);
    if (!alone || (alone->at.revision != 0 ? alone->row.horizon == 0 : !kind_->has_tombstones))
      co_return alone;
  }
  for (;;) {
    ASPEN_CO_TRY(StoredActor stored, co_await read_actor(cx, store(), actor_));
    if (!stored.archive.header()) co_return stored;
    if (stored.at.revision == 0) kind_->has_tombstones = true;
    ASPEN_CO_TRY(const Expiry expiry,
                 co_await expire_actor(cx, services_.daemons, actor_, stored, kind_->options.idle_expiry));
    if (expiry == Expiry::kept) co_return stored;
    if (expiry == Expiry::erased && !stored.archive.header()->doomed) ++services_.totals.expired;
  }
}

void Activation::dispatch() {
  if (row_.version > kind_->options.version) {
    woken_at_ = 0;
    return answer_all(
        std::exchange(waiting_, {}),
        Retry{fmt::format("version {} saved its state, and its host has version {}; register the "
                          "kind with version {} or higher",
                          row_.version, kind_->options.version, row_.version)});
  }
  if (kind_->is_clogged()) {
    woken_at_ = 0;
    return answer_all(std::exchange(waiting_, {}), Retry{kCloggedHost});
  }
  // Timers and calls take turns, so that neither starves the other.
  timers_turn_ = !timers_turn_;
  if (!timers_turn_ || !take_timer()) take_calls();
  if (running_.empty() && !take_timer()) return;

  std::vector<ActorWork> batch;
  for (Call& call : running_) {
    call.work = ++services_.last_work;
    services_.running.emplace(call.work, shared_from_this());
    const bool follows = !batch.empty();
    const DurationNs timeout = timeout_of(call);
    batch.push_back(
        {.id = call.work,
         .actor = actor_.name.substr(actor_.kind.size() + 1),
         .method = *kind_->methods.find(call.request.method),
         .params = call.request.arguments,
         .state = follows ? Bytes() : row_.state.value_or(Bytes()),
         .is_new = !follows && !row_.state,
         .version = row_.version,
         .follows = follows,
         .timer = call.request.claims(ActorClaim::Kind::letter) ? call.request.claim->origin : call.timer,
         .headers = call.request.headers,
         .timeout = timeout == 0 ? 0 : timeout + kActorCancelDelay,
         .handler = services_.numbers.of(call.work),
         .key = key_of_call(actor_.name, call.firing, call.request)});
  }
  spoiled_ = false;
  working_since_ = now();
  kind_->ready.push(std::move(batch), 0, {.key = running_.front().work, .deadline = batch_deadline()}, now());
  kind_->changed.notify_all();
}

bool Activation::take_timer() {
  for (const ActorMessage* timer = row_.next_timer(); timer != nullptr && timer->time <= woken_at_;
       timer = row_.next_timer()) {
    const std::string name = timer->target;
    if (!is_revoked(timer->authors)) {
      if (kind_->methods.find(timer->method) == nullptr) {
        if (has_many_claims()) return false;
        await_method(*timer);
        continue;
      }
      running_.push_back(
          {.request = {.method = timer->method, .arguments = timer->data, .authors = timer->authors},
           .timer = name,
           .firing = firing_of(*timer)});
      return true;
    }
    if (has_many_claims()) return false;
    put_aside(*timer, {Code::PERMISSION_DENIED, "the ticket that set it was revoked"});
    std::erase_if(row_.timers, [&](const ActorMessage& one) { return one.target == name; });
  }
  woken_at_ = 0;
  woken_for_ = kNever;
  return false;
}

void Activation::await_method(ActorMessage timer) {
  const Error missing = no_such_method(timer.method);
  const DurationNs waited = row_.postpone(timer.target, missing.message, std::max(wall(), woken_at_));
  dirty_ = true;
  if (timer.period != 0 || waited < kActorMethodWaitTime || !services_.has_claims) return;
  std::erase_if(row_.timers, [&](const ActorMessage& one) { return one.target == timer.target; });
  make_letter(finished_.emplace_back(), std::move(timer), missing);
}

Error Activation::no_such_method(const std::string& method) const {
  return {code::REMOTE_ERROR, Applied::NO,
          fmt::format("{} {}", actor_label(actor_.name), kind_->methods.explain(method))};
}

// Returns the first call from `call` on that is not late, and drops the expired ones before it.
Activation::Calls::iterator Activation::skip_late(Calls::iterator call) {
  while (call != waiting_.end() && std::min(call->late_at, call->deadline) <= now()) {
    if (std::exchange(call->late_at, 0) != 0) triage_.pass_over();
    if (call->deadline > now()) {
      ++call;
      continue;
    }
    call->respond(Retry{"it is busy"});
    call = waiting_.erase(call);
  }
  return call;
}

void Activation::take_calls() {
  std::set<std::pair<uint64_t, uint64_t>> taken;
  const size_t count_max = kind_->options.batches ? std::min(batch_max_, kWorkBatchItems) : 1;
  size_t bytes = 0;
  DurationNs time = 0;
  for (auto oldest = skip_late(waiting_.begin());
       !waiting_.empty() && running_.size() < count_max && bytes < kBatchBytes && time < kActorBatchTime;
       oldest = skip_late(oldest)) {
    const bool newest =
        oldest == waiting_.end() || (waiting_.back().deadline > now() && triage_.take_newest());
    const auto call = newest ? std::prev(waiting_.end()) : oldest;
    if (call == oldest) ++oldest;
    const MethodCost cost = kind_->cost_of(call->request.method);
    if (cost.reply_bytes > limits::kSmallMessageBytes &&
        services_.daemons.links.unsent_answers(call->sender) > kActorUnsentBytesMax) {
      call->respond(Retry{"its host has too many replies for this node"});
      waiting_.erase(call);
    } else if (std::optional<Answer> known = row_.recall(call->request)) {
      call->answer = std::move(*known);
      finished_.splice(finished_.end(), waiting_, call);
      // It keeps its claim: if the store does not confirm this row, the call may yet run.
      if (ASPEN_MUTANT("actor-recalled-call-loses-claim")) finished_.back().request.claim.reset();
    } else if (resumes(call->request)) {
      if (has_many_claims()) break;
      call->result.emplace();
      finish(*call);
      finished_.splice(finished_.end(), waiting_, call);
    } else if (route(*call)) {
      waiting_.erase(call);
    } else if (kind_->methods.find(call->request.method) == nullptr) {
      if (has_many_claims()) break;
      call->result.emplace(std::unexpected(no_such_method(call->request.method)));
      finish(*call);
      finished_.splice(finished_.end(), waiting_, call);
    } else if (taken.emplace(call->request.session, call->request.sequence).second) {
      bytes += call->request.arguments.size() + cost.reply_bytes;
      time += cost.time;
      running_.splice(running_.end(), waiting_, call);
      // After a timeout, the program would still run the calls that follow.
      if (timeout_of(*call) != 0) break;
    } else {
      break;
    }
  }
  batch_max_ = std::max(batch_max_, kActorBatchGrowth * running_.size());
}

bool Activation::route(Call& call) {
  const std::string home = is_indirect(call.request) ? kind_->partition.other_home(actor_) : "";
  if (home.empty()) return false;
  if (row_.state || !kind_->partition.routes(call.request)) {
    if (kind_->partition.take_warning()) {
      report_loss(
          "{} gets a call in the store {:?}, but the partitions look for it in {:?}; set the kind's option "
          "stray_calls, and delete the actor if it is a second one",
          actor_label(actor_.name), services_.daemons.node.named->name, home);
    }
    return false;
  }
  if (kind_->options.stray_calls.empty()) {
    warn_of_conflict(services_.daemons.node.defaults, defaults::kStrayCalls,
                     "an actor's one-way call goes to its receiver's partition");
  }
  launch("actor routing", [this, home, routed = std::move(call)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
    Reply reply;
    const auto send = [&](rt::Cx& task) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(reply.data,
                   co_await route_call(task, services_.stores(), store(), home, actor_, routed.request));
      co_return Result<>();
    };
    const Result<> sent =
        co_await within(cx, std::clamp<DurationNs>(routed.deadline - now(), 1, kActorTombstoneTime), send);
    if (!sent) reply.error = sent.error();
    if (!sent && (cx.cancelled() || now() >= routed.deadline || sent.error().code == Code::SHUTDOWN)) {
      routed.respond(Retry{sent.error().message, true});
    } else {
      routed.respond(std::move(reply));
    }
    co_return Result<>();
  });
  return true;
}

void Activation::measure(const Call& call) {
  const MethodCost last{now() - working_since_, *call.result ? (*call.result)->size() : 0};
  if (kind_->costs.size() >= kActorMethodsMax) kind_->costs.clear();
  MethodCost& cost = kind_->costs.try_emplace(call.request.method, last).first->second;
  cost = {((7 * cost.time) + last.time) / 8, ((7 * cost.reply_bytes) + last.reply_bytes) / 8};
}

Activation::Call& Activation::running(uint64_t work) {
  const auto found = std::ranges::find(running_, work, &Call::work);
  ASPEN_ASSERT(found != running_.end());
  return *found;
}

DurationNs Activation::timeout_of(const Call& call) const {
  return kind_->methods.timeout(*kind_->methods.find(call.request.method));
}

// Only the last call of a batch can have one.
void Activation::watch_timeout() {
  timeout_.disarm();
  if (running_.size() != 1) return;
  if (const DurationNs timeout = timeout_of(running_.front()); timeout != 0) timeout_.arm(now() + timeout);
}

void Activation::end_late_method() {
  if (running_.empty()) return;
  // In a task, because the answer can end this object and its timer.
  launch("actor timeout", [this, work = running_.front().work](rt::Cx&) -> rt::Task<Result<>> {
    if (services_.running.erase(work) == 0) co_return Result<>();
    services_.abandoned.add(work, handler_of(work));
    if (kind_->options.overdue_max != 0) kind_->overdue.insert(work);
    if (kind_->overdue.size() == kind_->options.overdue_max && kind_->is_clogged())
      log(LogLevel::error, "the actor kind {:?} takes no calls: {}", actor_.kind, kCloggedHost);
    const Call& call = running(work);
    const std::string message =
        fmt::format("{} is unchanged by {}: it did not return within the method's timeout of {} ms",
                    actor_label(actor_.name), call.request.method, timeout_of(call) / kMillisecond);
    answer(work, std::unexpected(Error(Code::DEADLINE_EXCEEDED, Applied::NO, message)), {});
    co_return Result<>();
  });
}

std::vector<std::string> Activation::chain(uint64_t work) {
  std::vector<std::string> names = running(work).request.chain;
  names.push_back(actor_.name);
  return names;
}

module::Activity Activation::handler_of(uint64_t work) {
  const Call& call = running(work);
  const DurationNs timeout = timeout_of(call);
  return {.name = "actor",
          .object = fmt::format("{} {}", actor_.name, call.request.method),
          .since = working_since_,
          .deadline = timeout != 0 ? working_since_ + timeout : kNever,
          .origin = {services_.numbers.of(work)},
          .caller = call.respond ? std::optional(call.sender) : std::nullopt};
}

void Activation::emit(uint64_t work, ActorMessage effect) {
  add_effect(running(work), std::move(effect));
}

void Activation::add_effect(Call& call, ActorMessage effect) const {
  if (!call.effects_valid) return;
  effect.authors = call.request.authors;
  if (effect.effect < ActorEffect::set_timer) effect.trace = trace_context(call.request.headers);
  call.effects_valid = check_actor_effect(effect);
  if (call.effects_valid && effect.effect < ActorEffect::set_timer) call.effects_valid = authorize(effect);
  size_t bytes = effect.data.size();
  for (const ActorMessage& earlier : call.effects) bytes += earlier.data.size();
  if (call.effects.size() >= kActorPendingMax || bytes > kActorPendingBytesMax) {
    call.effects_valid =
        fail(Code::LIMIT_EXCEEDED, "one call can have at most {} outputs and timers, of {} bytes",
             kActorPendingMax, kActorPendingBytesMax);
  }
  if (call.effects_valid) call.effects.push_back(std::move(effect));
}

void Activation::raise(uint64_t work, std::string_view message) {
  const std::string text =
      fmt::format("{} raised in {}: {}", actor_label(actor_.name), running(work).request.method, message);
  answer(work, std::unexpected(Error(code::REMOTE_ERROR, Applied::NO, text)), {});
}

void Activation::answer(uint64_t work, Result<Bytes> reply, Bytes state) {
  Call& answered = running(work);
  answered.result = std::move(reply);
  answered.state = std::move(state);
  measure(answered);
  working_since_ = now();
  while (!running_.empty() && running_.front().result) {
    Calls first;
    first.splice(first.end(), running_, running_.begin());
    if (spoiled_) {
      requeue(std::move(first));
      continue;
    }
    finish(first.front());
    finished_.splice(finished_.end(), first);
  }
  watch_timeout();
  advance();
}

void Activation::answer_all(Calls calls, const Answer& answer) {
  for (Call& call : calls) {
    if (call.respond) call.respond(answer);
  }
}

}  // namespace aspen::daemon
