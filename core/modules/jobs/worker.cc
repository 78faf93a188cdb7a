#include "core/modules/jobs/worker.h"

#include "core/base/log.h"
#include "core/base/utf8.h"
#include "core/module/process.h"
#include "core/module/tasks.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/runs/run.h"
#include "core/rt/backoff.h"
#include "core/rt/idle_time.h"
#include "core/rt/race.h"

namespace aspen::jobs {
namespace {

constexpr uint32_t kUploadAttempts = 25;
constexpr DurationNs kPinTime = 30 * kSecond;
constexpr DurationNs kQuotaWarningPeriod = 60 * kSecond;
constexpr DurationNs kTakeDelay = 2 * kMillisecond;

template <typename T>
bool is_over_quota(const Result<T>& result) {
  return !result && result.error().code == Code::QUOTA_EXCEEDED;
}

bool is_curable(const Error& error) {
  return is_transient(error, Repeat::record) || error.code == code::FENCED ||
         error.code == Code::LIMIT_EXCEEDED;
}

// The size of the first line, or of as many of its characters as fit in a log line.
size_t first_line_size(std::string_view text) {
  size_t size = 0;
  while (size < text.size() && text[size] != '\n') {
    const size_t character = std::max<size_t>(utf8_character_size(text, size), 1);
    if (size + character > board::kTextBytesMax) break;
    size += character;
  }
  return size;
}

// Languages differ in the end at which they put the cause, so both are kept.
std::string bounded_trace(std::string_view trace) {
  constexpr size_t kEndBytes = (board::kTraceBytesMax / 2) - 32;
  while (trace.ends_with('\n')) trace.remove_suffix(1);
  if (trace.size() <= board::kTraceBytesMax) return std::string(trace);
  const auto continues = [trace](size_t at) { return (static_cast<uint8_t>(trace[at]) & 0xc0U) == 0x80; };
  size_t head = kEndBytes, tail = trace.size() - kEndBytes;
  while (head > 0 && continues(head)) --head;
  while (tail < trace.size() && continues(tail)) ++tail;
  return fmt::format("{}\n[{} bytes omitted]\n{}", trace.substr(0, head), tail - head, trace.substr(tail));
}

}  // namespace

Worker::~Worker() {
  for (const auto& [token, attempt] : attempts_) {
    if (attempt.run != nullptr) attempt.run->fence();
  }
}

rt::Task<Result<>> Worker::open(rt::Cx& cx) {
  // A cluster of one member raises its version only when a step needs that. An older cluster refuses this
  // one.
  if (options_.turns && taken_ == 0)
    std::ignore = co_await services_.client.run(cx, board::make_step(kind_, board::Batch{{board::Accuse()}}));
  ASPEN_CO_TRY(std::unique_ptr<coord::Hold> hold, co_await services_.client.hold(cx, options_.lease));
  const module::Identity& self = services_.context.identity;
  board::Open offer{self.id(), {options_.tags.begin(), options_.tags.end()}, options_.workflow};
  if (options_.confines && offer.tags.size() + 1 < board::kWorkerTagsMax)
    offer.tags.emplace(board::kRightsTag);
  if (offer.tags.size() < board::kWorkerTagsMax)
    offer.tags.insert(' ' + module::describe(self.id(), self.process));  // Open::label
  if (offer.tags.size() + 1 < board::kWorkerTagsMax) {
    offer.tags.emplace(board::kTermsTag);
    if (options_.turns) offer.tags.emplace(board::kTurnsTag);
  }
  if (offer.tags.size() < board::kWorkerTagsMax) offer.tags.emplace(board::kHeirsTag);
  ASPEN_CO_CHECK(co_await hold->acquire(cx, {board::make_step(kind_, offer)}));
  hold_ = std::move(hold);
  co_return Result<>();
}

rt::Task<Result<>> Worker::run(rt::Cx& cx) {
  Result<> result;
  while (!drained()) {
    if (hold_ != nullptr) {
      result = co_await run_session(cx);
      if (result) break;
      aspen::log(cx.cancelled() ? LogLevel::debug : LogLevel::warn, "a worker of job kind {} restarts: {}",
                 kind_, result.error().message);
      ++services_.counters.restarts;
    } else if (closed_) {
      result = co_await changed_.wait(cx);
    } else {
      result = co_await cx.sleep(kRetryPause);
      if (result) result = co_await open(cx);
      if (is_over_quota(result)) result = co_await pause_for_quota(cx, result.error(), kQuotaPauseMax);
    }
    if (cx.cancelled() || (!result && !is_curable(result.error()))) break;
    result = {};
  }
  if (result && hold_ != nullptr) std::ignore = co_await hold_->release(cx);
  hold_.reset();
  closed_ = true;
  ended_ = result;
  changed_.notify_all();
  requested_.notify_all();
  co_return result;
}

rt::Task<Result<>> Worker::run_session(rt::Cx& cx) {
  const auto keep_lease = [this](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await hold_->wait_lost(task));
    co_return aspen::fail(code::FENCED, "its lease could not be renewed in time");
  };
  const Result<> ended = co_await rt::race(
      cx, rt::attempts([this](rt::Cx& task) { return take_jobs(task); },
                       [this](rt::Cx& task) { return follow_revocations(task); }, keep_lease));
  if (ended) co_return ended;

  hold_.reset();
  take_ = nullptr;
  doubt_.reset();
  revoked_.clear();
  std::vector<uint64_t> tokens;
  for (const auto& [token, attempt] : attempts_) tokens.push_back(token);
  for (const uint64_t token : tokens) revoke(token);
  co_return ended;
}

// Called as soon as a slot is free, so that the Take shares a step with the Finish.
void Worker::refill() {
  changed_.notify_all();
  if (closed_ || hold_ == nullptr || running() + refused_ >= options_.concurrency) return;
  const auto free = static_cast<uint32_t>(options_.concurrency - running() - refused_);
  if (take_ == nullptr) {
    take_ = courier_->send(board::Take{hold_->id(), free, services_.client.new_claim_number()});
  } else if (auto* take = std::get_if<board::Take>(&take_->operation); take != nullptr && !take_->sent) {
    take->count = free;
  }
}

void Worker::withdraw() {
  const auto* take = take_ != nullptr ? std::get_if<board::Take>(&take_->operation) : nullptr;
  if (take != nullptr) courier_->send(board::Withdraw{take->worker, take->waiter});
}

rt::Task<Result<>> Worker::pause_for_quota(rt::Cx& cx, Error refusal, DurationNs pause) {
  if (cx.now() >= warn_at_) {
    warn_at_ = cx.after(kQuotaWarningPeriod);
    aspen::log(LogLevel::warn, "a worker of job kind {} waits: {}", kind_, refusal.message);
  }
  co_return co_await cx.sleep(pause);
}

// It ends with FENCED once the attempt is over, because a refused operation adds nothing.
rt::Task<Result<>> Worker::await_recorded(rt::Cx& cx, CallPtr call) {
  for (rt::Backoff backoff(kRetryPause, kQuotaPauseMax);;) {
    const Result<board::Outcome> outcome = co_await call->wait(cx);
    if (outcome) co_return Result<>();
    if (!is_over_quota(outcome)) co_return std::unexpected(outcome.error());
    ASPEN_CO_CHECK(co_await pause_for_quota(cx, outcome.error(), backoff.next()));
    // Otherwise the end of its claim would count as a failed attempt.
    if (auto* refused = std::get_if<board::Finish>(&call->operation); refused != nullptr && handing_back_)
      *refused = {refused->worker, refused->receipt, board::Ending::release};
    call = courier_->send(std::move(call->operation));
  }
}

// Empty if it has to take again.
rt::Task<Result<std::vector<board::Delivery>>> Worker::await_take(rt::Cx& cx) {
  const CallPtr call = take_;
  const uint64_t waiter = std::get<board::Take>(call->operation).waiter;
  Result<board::Outcome> taken = co_await call->wait(cx);
  if (is_over_quota(taken)) {
    ASPEN_CO_CHECK(co_await pause_for_quota(cx, taken.error(), kQuotaPauseMax));
    co_return std::vector<board::Delivery>();
  }
  ASPEN_CO_TRY(board::Outcome outcome, std::move(taken));
  if (outcome.position == 0) co_return std::move(outcome.deliveries);
  const auto grant = co_await services_.client.outcome(cx, board::object_name(kind_),
                                                       {hold_->id().lease, waiter}, outcome.position);
  if (!grant) {
    withdraw();
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
  }
  if (!grant || !*grant) co_return std::vector<board::Delivery>();
  ASPEN_CO_TRY(board::Grant handed, codec::decode<board::Grant>(**grant, "job grant"));
  handed.details.attach(handed.deliveries);
  co_return std::move(handed.deliveries);
}

rt::Task<Result<>> Worker::take_jobs(rt::Cx& cx) {
  while (!drained()) {
    if (doubt_) co_return std::unexpected(*doubt_);
    refill();
    if (take_ == nullptr) {
      ASPEN_CO_CHECK(co_await changed_.wait(cx));
      continue;
    }
    ASPEN_CO_TRY(std::vector<board::Delivery> deliveries, co_await await_take(cx));
    for (board::Delivery& delivery : deliveries) accept(std::move(delivery));
    take_ = nullptr;
    // A Take of its own would cost a commit, and the first write of a quick handler would wait behind it.
    const TimeNs until = cx.after(kTakeDelay);
    while (quick_ && take_ == nullptr && !attempts_.empty() && cx.now() < until)
      ASPEN_CO_CHECK(co_await module::wait_until(cx, changed_, until));
  }
  co_return Result<>();
}

void Worker::accept(board::Delivery delivery) {
  const uint64_t token = delivery.receipt.token;
  Request request{token,
                  false,
                  board::JobRef{kind_, delivery.receipt.id}.to_string(),
                  std::exchange(delivery.payload.data, {}),
                  delivery.payload.json,
                  delivery.attempt,
                  delivery.compensating,
                  delivery.tick / kMillisecond,
                  std::exchange(delivery.headers, {}),
                  delivery.terms && delivery.terms->ordered,
                  numbers_.of(token)};
  Attempt& attempt =
      attempts_
          .try_emplace(token, Attempt{hold_->id(), std::move(delivery), services_.context.executor.now()})
          .first->second;
  attempt.unannounced = std::move(request);
  if (!admit(attempt)) return;
  if (options_.turns) {
    attempt.run = Run::make(*this, attempt.delivery);
  } else {
    announce(token, defaults_);
  }
  ++services_.counters.attempts;
  ++taken_;
  if (closed_ || revoked_.contains(token) || hold_->lost()) revoke(token);
}

RunRules Worker::announce(uint64_t token, Defaults release) {
  Attempt& attempt = attempts_.at(token);
  Request& request = requests_.emplace_back(*std::exchange(attempt.unannounced, {}));
  if (options_.workflow) {
    attempt.rules = RunRules::of(options_, release);
    request.defaults = release.release();
    request.names_release = release != Defaults();
    request.strict = attempt.rules.strict;
  }
  requested_.notify_all();
  return attempt.rules;
}

void Worker::list_handlers(module::Activities& into) const {
  for (const auto& [token, attempt] : attempts_) {
    const rt::Origin origin{numbers_.of(token)};
    into.push_back({.name = "job",
                    .object = board::JobRef{kind_, attempt.delivery.receipt.id}.to_string(),
                    .since = attempt.began,
                    .origin = origin,
                    .capacity = options_.concurrency,
                    .abandoned = attempt.revoked});
    if (attempt.run == nullptr) continue;
    const size_t first = into.size();
    attempt.run->list_activities(into);
    for (size_t i = first; i < into.size(); ++i) into[i].origin = origin;
  }
}

rt::Task<Result<>> Worker::follow_revocations(rt::Cx& cx) {
  const Bytes key = coord::claim_key(hold_->id(), board::object_name(kind_));
  for (uint64_t revision = 0;;) {
    const Result<kv::GetReply> got = co_await services_.context.store->wait(cx, key, revision);
    if (!got) {
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
      continue;
    }
    if (!got->record) co_return aspen::fail(code::FENCED, "its lease has ended");
    revision = got->revision;
    ASPEN_CO_TRY(const coord::Claim claim, codec::decode<coord::Claim>(got->record->value, "claim"));
    ASPEN_CO_TRY(board::WorkerRow row, codec::decode<board::WorkerRow>(claim.data, "worker"));
    revoked_ = std::move(row.revoked);
    for (const uint64_t token : revoked_) revoke(token);
  }
}

void Worker::revoke(uint64_t token) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || std::exchange(attempt->revoked, true)) return;
  if (attempt->ticket != nullptr) end_ticket(*attempt, nullptr);
  if (attempt->unannounced ||
      std::erase_if(requests_, [token](const Request& unseen) { return unseen.token == token; }) > 0)
    return finish(token, {.ending = board::Ending::release});
  ask_to_stop(token);
  if (attempt->run != nullptr) attempt->run->revoke();
}

void Worker::ask_to_stop(uint64_t token) {
  requests_.push_back({.token = token, .cancel = true});
  requested_.notify_all();
}

void Worker::check_lease(uint64_t token) {
  if (hold_ != nullptr && hold_->lost()) revoke(token);
}

std::shared_ptr<Run> Worker::find_run(uint64_t token) {
  const Attempt* attempt = find(token);
  return attempt != nullptr && !attempt->unannounced ? attempt->run : nullptr;
}

rt::Task<Result<std::vector<Request>>> Worker::next(rt::Cx& cx) {
  while (requests_.empty() && !ended_) ASPEN_CO_CHECK(co_await requested_.wait(cx));
  if (requests_.empty() && !*ended_) co_return std::unexpected(ended_->error());
  co_return std::exchange(requests_, {});
}

void Worker::close() {
  if (std::exchange(closed_, true)) return;
  withdraw();
  std::vector<uint64_t> unseen;
  for (const Request& request : requests_) {
    if (!request.cancel) unseen.push_back(request.token);
  }
  for (const auto& [token, attempt] : attempts_) {
    if (attempt.unannounced) unseen.push_back(token);
    if (attempt.run != nullptr) attempt.run->hurry();
  }
  for (const uint64_t token : unseen) revoke(token);
  changed_.notify_all();
}

void Worker::hand_back() {
  handing_back_ = true;
  while (!attempts_.empty()) {
    const uint64_t token = attempts_.begin()->first;
    revoke(token);
    finish(token, {.ending = board::Ending::release});
    ++handed_back_;
    ++services_.counters.handed_back;
  }
}

rt::Task<Result<>> Worker::wait_drained(rt::Cx& cx) {
  while (!ended_ && !drained()) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  co_return Result<>();
}

rt::Task<Result<uint64_t>> Worker::drain(rt::Cx& cx, DurationNs grace) {
  draining_ = true;
  const rt::IdleWait timed = rt::stay_busy(cx.executor(), grace);
  for (const TimeNs until = cx.after(grace);
       !ended_ && !handing_back_ && running() + refused_ > 0 && cx.now() < until;)
    ASPEN_CO_CHECK(co_await module::wait_until(cx, changed_, until));
  hand_back();
  for (const TimeNs until = cx.after(kHandBackTime); !ended_ && cx.now() < until;)
    ASPEN_CO_CHECK(co_await module::wait_until(cx, changed_, until));
  if (ended_ || unrecorded_ == 0) co_return handed_back_;
  co_return aspen::fail(
      Code::UNAVAILABLE,
      "the cluster has not yet recorded the end of {} attempts of job kind {}; if this node closes "
      "first, they count as failed when the worker's lease ends",
      unrecorded_, kind_);
}

Worker::Attempt* Worker::find(uint64_t token) {
  const auto found = attempts_.find(token);
  return found != attempts_.end() && !found->second.uploading ? &found->second : nullptr;
}

void Worker::on_write(uint64_t token) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || std::exchange(attempt->has_written, true)) return;
  quick_ = services_.context.executor.now() - attempt->began < kTakeDelay;
  refill();
}

void Worker::finish(uint64_t token, board::Finish how) {
  auto attempt = attempts_.extract(token);
  if (!attempt) return;
  if (attempt.mapped().run != nullptr) attempt.mapped().run->fence();
  if (!attempt.mapped().has_written)
    quick_ = services_.context.executor.now() - attempt.mapped().began < kTakeDelay;
  if (attempt.mapped().run != nullptr && how.ending == board::Ending::success)
    how.delay = static_cast<DurationNs>(attempt.mapped().run->first_unseen_mail());
  how.worker = attempt.mapped().worker;
  how.receipt = attempt.mapped().delivery.receipt;
  ++unrecorded_;
  const DurationNs retention = attempt.mapped().delivery.retention;
  if (attempt.mapped().ticket == nullptr) return send_finish(std::move(how), retention);
  // The ticket ends first, so it no longer works for whoever sees the attempt's outcome.
  end_ticket(attempt.mapped(), [self = shared_from_this(), how = std::move(how), retention]() mutable {
    self->send_finish(std::move(how), retention);
  });
}

void Worker::send_finish(board::Finish how, DurationNs retention) {
  const CallPtr call = courier_->send(std::move(how));
  call->then = [weak = weak_from_this(), sent = std::weak_ptr(call),
                retention](const board::Outcome& outcome) {
    const std::shared_ptr<Worker> self = weak.lock();
    if (self == nullptr) return;
    if (const auto& done = std::get<board::Finish>(sent.lock()->operation);
        !outcome.refusal && done.ending == board::Ending::success && !done.text.empty())
      self->pin_again(done.text, retention);
    if (!outcome.refusal) return self->on_finished({});
    if (outcome.refusal->code != Code::QUOTA_EXCEEDED)
      return self->on_finished(std::unexpected(*outcome.refusal));
    ++self->refused_;
    self->services_.context.background.spawn(
        "job result", [self, refused = sent.lock()](rt::Cx& cx) -> rt::Task<Result<>> {
          const Result<> recorded = co_await self->await_recorded(cx, refused);
          ASPEN_CO_CHECK(cx.checkpoint());
          --self->refused_;
          self->on_finished(recorded);
          co_return Result<>();
        });
  };
  refill();
}

// Equal results share a pin, which a purge may have removed between the upload and the Finish
// (management.cc).
void Worker::pin_again(std::string digest, DurationNs retention) const {
  services_.context.background.spawn(
      "job result pin",
      [&blobs = services_.blobs, digest = std::move(digest), pin = result_pin(services_.context, kind_),
       retention](rt::Cx& cx) { return blobs.pin(cx, digest, pin, retention + kBlobMargin); },
      services_.context.executor.now() + kPinTime);
}

void Worker::on_finished(const Result<>& recorded) {
  --unrecorded_;
  changed_.notify_all();
  if (recorded || recorded.error().code == code::FENCED || hold_ == nullptr) return;
  doubt_ = recorded.error();
  withdraw();
}

void Worker::fail(uint64_t token, std::string error, bool permanent, std::string_view trace, bool logged) {
  const Attempt* attempt = find(token);
  if (attempt == nullptr || part(token)) return;
  ++services_.counters.failures;
  // The cluster may not know yet that the lease is lost, and must not record what an interrupted handler
  // says.
  if (attempt->revoked)
    return finish(token, {.ending = board::Ending::failure, .text = "its worker lost its lease"});
  const FailureAction failure_action =
      attempt->run != nullptr ? attempt->run->failure_action(permanent) : FailureAction::retry;
  permanent = attempt->run != nullptr ? failure_action == FailureAction::give_up : permanent;
  std::string kept = bounded_trace(trace);
  if (!logged && !kept.empty()) log(token, kept);
  // The stop may be the cause: it withdraws the program's services, and its signal reaches child processes.
  if (draining_ && !permanent) return release(token);
  board::Finish failure{.ending = permanent ? board::Ending::rejection : board::Ending::failure,
                        .result = {std::move(kept)},
                        .text = std::move(error)};
  if (failure_action >= FailureAction::pause_at_last)
    return fail_or_pause(token, std::move(failure), failure_action);
  finish(token, std::move(failure));
}

void Worker::release(uint64_t token) {
  const Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->revoked) return fail(token, {}, false);
  ++handed_back_;
  ++services_.counters.handed_back;
  finish(token, {.ending = board::Ending::release});
}

void Worker::succeed(uint64_t token, Value result) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->revoked) return fail(token, {}, false);
  if (parts_instead_of_success(token)) return;
  const std::optional<board::Terms>& terms = attempt->delivery.terms;
  if (result.data.size() <=
      (terms && terms->inline_result ? board::kPayloadBytesMax : board::kInlineResultBytesMax))
    return finish(token, {.result = std::move(result)});
  attempt->uploading = true;
  services_.context.background.spawn(
      "job result",
      [self = shared_from_this(), token, result = std::move(result),
       retention = attempt->delivery.retention](rt::Cx& cx) mutable -> rt::Task<Result<>> {
        const Result<std::string> digest =
            co_await self->upload(cx, token, std::move(result.data), retention);
        ASPEN_CO_CHECK(cx.checkpoint());
        if (digest) {
          self->finish(token, {.result = {.json = result.json}, .text = *digest});
        } else {
          self->finish(
              token,
              {.ending = digest.error().retryable() || is_over_quota(digest) ? board::Ending::failure
                                                                             : board::Ending::rejection,
               .text = "its result could not be stored as a blob: " + digest.error().message});
        }
        co_return Result<>();
      });
}

rt::Task<Result<std::string>> Worker::upload(rt::Cx& cx, uint64_t token, Bytes data, DurationNs retention) {
  const auto report = [this, token](const std::string& note) {
    if (!attempts_.contains(token)) return;
    board::Report said{attempts_.at(token).delivery.receipt, board::Progress{100, note}};
    if (!note.empty()) said.lines.push_back(note);
    courier_->send(std::move(said));
  };
  bool reported = false;
  for (uint32_t left = kUploadAttempts;;) {
    Result<blob::Info> stored = co_await services_.blobs.put(
        cx, data, {.pin = result_pin(services_.context, kind_), .ttl = retention + kBlobMargin});
    if (stored && reported) report({});
    if (stored) co_return std::move(stored->digest);
    const bool held = hold_ != nullptr && attempts_.contains(token) &&
                      attempts_.at(token).worker == hold_->id() && !revoked_.contains(token);
    if (held && is_over_quota(stored)) {
      if (!std::exchange(reported, true)) report(std::string(kResultWaitsMark) + stored.error().message);
      ASPEN_CO_CHECK(co_await pause_for_quota(cx, stored.error(), kQuotaPauseMax));
      continue;
    }
    if (--left == 0 || !stored.error().retryable()) co_return forward_error(std::move(stored));
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
  }
}

board::Report* Worker::pending_report(uint64_t token) {
  Attempt* attempt = find(token);
  if (attempt == nullptr) return nullptr;
  if (attempt->report == nullptr || attempt->report->sent)
    attempt->report = courier_->send(board::Report{attempt->delivery.receipt});
  return &std::get<board::Report>(attempt->report->operation);
}

void Worker::progress(uint64_t token, uint32_t percent, std::string note) {
  if (board::Report* report = pending_report(token))
    report->progress = {std::min(percent, 100U), std::move(note)};
}

void Worker::log(uint64_t token, std::string_view text) {
  board::Report* report = pending_report(token);
  if (report == nullptr) return;
  do {
    const size_t size = first_line_size(text);
    report->lines.emplace_back(text.substr(0, size));
    text.remove_prefix(size + (text.substr(size).starts_with('\n') ? 1 : 0));
  } while (!text.empty());
  const size_t excess = report->lines.size() - std::min(report->lines.size(), board::kLogLinesMax);
  report->lines.erase(report->lines.begin(), report->lines.begin() + static_cast<ptrdiff_t>(excess));
  report->dropped += static_cast<uint32_t>(excess);
}

}  // namespace aspen::jobs
