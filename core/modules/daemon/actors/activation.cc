#include "core/modules/daemon/actors/activation.h"

#include "core/base/crc32c.h"
#include "core/base/printable.h"
#include "core/module/disk.h"
#include "core/modules/daemon/event_headers.h"
#include "core/net/limits.h"

namespace aspen::daemon {

void Activation::offer(const NodeId& sender, ActorCall call, Respond respond) {
  if (waiting_.size() >= kBacklogEventsMax) return respond(Retry{"its mailbox is full"});
  if (call.record && !records_.insert(*call.record).second) return respond(Retry{"it has that call", true});
  if (call.record) {
    respond = [this, record = *call.record, respond = std::move(respond)](Answer answer) mutable {
      records_.erase(record);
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
  if (batch_deadline() > now()) return false;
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
  if (loaded_ && running_.empty() && !has_many_replies()) dispatch();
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
  Result<StoredActor> read = co_await read_actor(cx, store(), actor_);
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
  row_ = std::move(read->row);
  stored_ = read->at;
  stored_output_ = row_.last_output;
  row_bytes_ = codec::encode(row_).size();
  kind_->row_bytes = ((3 * kind_->row_bytes) + row_bytes_) / 4;
  loaded_ = true;
  if (row_.writer && row_.writer != rights_of(services_.daemons.node.identity.membership)) {
    for (ActorMessage& timer : row_.timers) add_author(timer.authors, *row_.writer);
    for (ActorMessage& output : row_.outputs) add_author(output.authors, *row_.writer);
  }
  co_return Result<>();
}

bool Activation::has_many_replies() const {
  if (records_.empty()) return false;
  size_t count = 0, bytes = 0;
  for (const Call& call : finished_) {
    if (!call.request.record) continue;
    ++count;
    bytes += std::get<Reply>(call.answer).data.size();
  }
  return count >= kActorRecordsMax || bytes >= kActorRecordsBytesMax;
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
  // Timers and calls take turns, so that neither starves the other.
  timers_turn_ = !timers_turn_;
  if (!timers_turn_ || !take_timer()) take_calls();
  if (running_.empty() && !take_timer()) return;

  std::vector<ActorWork> batch;
  for (Call& call : running_) {
    call.work = ++services_.last_work;
    services_.running.emplace(call.work, shared_from_this());
    const bool follows = !batch.empty();
    batch.push_back({.id = call.work,
                     .actor = actor_.name.substr(actor_.kind.size() + 1),
                     .method = call.request.method,
                     .params = call.request.arguments,
                     .state = follows ? Bytes() : row_.state.value_or(Bytes()),
                     .is_new = !follows && !row_.state,
                     .version = row_.version,
                     .follows = follows,
                     .timer = call.timer,
                     .headers = call.request.headers});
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
      running_.push_back(
          {.request = {.method = timer->method, .arguments = timer->data, .authors = timer->authors},
           .timer = name});
      return true;
    }
    log(LogLevel::warn, "{} dropped its timer {:?}, because the ticket that set it was revoked",
        actor_label(actor_.name), name);
    std::erase_if(row_.timers, [&](const ActorMessage& one) { return one.target == name; });
    ++services_.totals.dropped;
    dirty_ = true;
  }
  woken_at_ = 0;
  woken_for_ = kNever;
  return false;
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
    } else if (taken.emplace(call->request.session, call->request.sequence).second) {
      bytes += call->request.arguments.size() + cost.reply_bytes;
      time += cost.time;
      running_.splice(running_.end(), waiting_, call);
    } else {
      break;
    }
  }
  batch_max_ = std::max(batch_max_, kActorBatchGrowth * running_.size());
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

std::vector<std::string> Activation::chain(uint64_t work) {
  std::vector<std::string> names = running(work).request.chain;
  names.push_back(actor_.name);
  return names;
}

void Activation::emit(uint64_t work, ActorMessage effect) {
  Call& call = running(work);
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
  advance();
}

void Activation::finish(Call& call) {
  ++services_.totals.calls[actor_.kind];
  Reply reply;
  if (!*call.result) {
    reply.error = Error(code::REMOTE_ERROR, Applied::NO,
                        fmt::format("{} raised in {}: {}", actor_label(actor_.name), call.request.method,
                                    call.result->error().message));
  } else if (const Result<> accepted = accept(call); accepted) {
    reply.data = std::move(**call.result);
  } else {
    reply.error = Error(accepted.error().code, Applied::NO,
                        fmt::format("{} is unchanged by {}: {}", actor_label(actor_.name),
                                    call.request.method, accepted.error().message));
    // The program passes any other state on to the calls that follow.
    spoiled_ = call.state.size() <= kActorStateBytesMax;
  }
  if (reply.error) {
    ++services_.totals.failures;
    for (ActorMessage& timer : row_.timers) {
      if (timer.target == call.timer) timer.problem = reply.error->message;
    }
    const bool given_up = !call.timer.empty() && row_.fire(call.timer, true, wall());
    services_.totals.dropped += given_up ? 1 : 0;
    if (!call.timer.empty() || call.request.is_output)
      log(LogLevel::warn, "{}{}", given_up ? "giving up a timer: " : "",
          printable_message(reply.error->message));
  }
  // Without a receipt, a delayed transmission could take effect after the caller has got this reply.
  call.writes = call.writes || !call.timer.empty() || call.request.repeated || call.request.record;
  if (call.writes && call.timer.empty() && !call.request.record) row_.remember(call.request, reply, wall());
  dirty_ = dirty_ || call.writes;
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

rt::Task<Result<>> Activation::commit(rt::Cx& cx) {
  // Loads share the window, so actors are not loaded faster than they are stored. A cancel shows below.
  Result<rt::Window::Permit> permit;
  if (const size_t bytes = row_.state ? row_.state->size() : 0; dirty_ && bytes > limits::kSmallMessageBytes)
    permit = co_await services_.rows.enter(cx, bytes);
  Calls calls = std::exchange(finished_, {});
  const bool writes = std::exchange(dirty_, false);
  const uint64_t last_output = row_.last_output;
  Result<std::optional<ActorRevision>> stored;
  if (writes) {
    ++services_.totals.writes;
    row_.trim(wall());
    row_.writer.reset();
    if (!row_.timers.empty() || !row_.outputs.empty())
      row_.writer = rights_of(services_.daemons.node.identity.membership);
    Bytes encoded = codec::encode(row_);
    row_bytes_ = encoded.size();
    kv::Transaction replies;
    for (const Call& call : calls) {
      if (!call.request.record) continue;
      const Reply& reply = std::get<Reply>(call.answer);
      add_reply(replies, actor_, *call.request.record, {reply.data, reply.error});
    }
    stored = co_await write_actor(cx, store(), actor_, stored_, std::move(encoded), row_.alarm(),
                                  std::move(replies));
  } else {
    stored = co_await verify_actor(cx, store(), actor_, stored_);
  }
  busy_ = false;
  if (stored && *stored) {
    stored_ = **stored;
    stored_output_ = last_output;
    for (Call& call : calls) {
      if (call.respond) call.respond(std::move(call.answer));
    }
    co_return Result<>();
  }
  discard_changes();
  // A record that is no longer open may be the cause, and only its caller reads it.
  calls.remove_if([&](Call& call) {
    if (call.request.record)
      call.respond(Retry{stored ? "another write came first" : stored.error().message, true});
    return call.request.record.has_value();
  });
  if (stored) {
    ++services_.totals.conflicts;
    requeue(std::move(calls));
    co_return Result<>();
  }
  woken_at_ = 0;
  const Error& error = stored.error();
  const bool in_doubt = writes && error.applied != Applied::NO;
  if (in_doubt || cx.cancelled() || (error.retryable() && !module::is_disk_full(error))) {
    answer_all(std::move(calls), Retry{error.message, in_doubt});
    co_return Result<>();
  }
  // A quota or a full disk does not keep the other calls from reading.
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
  co_return Result<>();
}

void Activation::discard_changes() {
  loaded_ = dirty_ = false;
  spoiled_ = true;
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

void Activation::answer_all(Calls calls, const Answer& answer) {
  for (Call& call : calls) {
    if (call.respond) call.respond(answer);
  }
}

}  // namespace aspen::daemon
