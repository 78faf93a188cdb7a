#include "core/modules/daemon/sender.h"

#include "core/base/buggify.h"
#include "core/base/codes.h"
#include "core/base/utf8.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/daemon/trouble.h"
#include "core/rt/oneshot.h"

namespace aspen::daemon {
namespace {

constexpr const char* kAwaitingStore = "the store has not answered";

}  // namespace

std::string exit_text(const Exit& exit) {
  return to_string(exit.kind) + (exit.message.empty() ? "" : ": " + exit.message);
}

Result<> check_not_exited(const std::string& name, const Record& record) {
  if (record.policy.is_job())
    return std::unexpected(
        Error(code::WRONG_KIND, Applied::NO, fmt::format("{:?} is a job, so it takes no events", name)));
  if (!has_ended(record)) return {};
  const std::string& group = record.policy.group;
  const std::string hint =
      group.empty() ? ""
                    : fmt::format(". If its supervisor {:?} has given up, `aspen doctor` says why", group);
  return std::unexpected(Error(
      code::REMOTE_ERROR, Applied::NO,
      fmt::format("{} has exited ({}); resume or stop it{}", label(name), exit_text(record.exit), hint)));
}

std::string why_unhosted(const Stored& stored) {
  if (stored.record.phase == Phase::exited)
    return fmt::format("it has exited ({})", exit_text(stored.record.exit));
  if (const std::optional<Error> failure = failure_of(stored.record)) return failure->message;
  return fmt::format("it has no host; a node has to register the kind {}{}",
                     aspen::quoted(stored.record.kind, module::kNameBytesMax),
                     stored.record.policy.is_signed() ? " as `signed`" : "");
}

// A caller's place in the outbox.
struct Sender::Submission {
  explicit Submission(std::shared_ptr<Sender> owner) : sender(std::move(owner)) {}
  Submission(const Submission&) = delete;
  Submission& operator=(const Submission&) = delete;
  ~Submission() {
    if (!outcome.has_value()) sender->abandon(sequence, {Code::CANCELLED, "the event was withdrawn"});
  }

  rt::Task<Result<Bytes>> wait(rt::Cx& cx) {
    sender->outbox_.set_deadline(sequence, cx.deadline());
    sender->transmit();
    auto result = co_await outcome.recv(cx);
    if (!result) {
      sender->abandon(sequence, result.error());  // sets the outcome
      result = co_await outcome.recv(cx);
    }
    co_return std::move(*result);
  }

  std::shared_ptr<Sender> sender;
  uint64_t sequence = 0;
  rt::Oneshot<Result<Bytes>> outcome;
};

Sender::Sender(Services& services, const std::string& name)
    : services_(services),
      name_(name),
      storage_(services.storage(name)),
      outbox_(label(name), services.node.executor.env().random_u64()) {}

module::Ordered<Bytes> Sender::submit(Bytes data, bool wants_reply, Envelope envelope) {
  if (outbox_.empty()) {
    // An event sent to a dead host is in doubt, and would fail if the name has been spawned again since.
    if (services_.node.executor.now() - active_at_ > kRecheckPeriod) stall();
    active_at_ = services_.node.executor.now();
    failure_revision_ = 0;
    backoff_.reset();
    changed_.notify_all();
  }
  auto submission = std::make_unique<Submission>(shared_from_this());
  auto added = outbox_.add(
      std::move(data), wants_reply,
      [&outcome = submission->outcome](Result<Bytes> result) { outcome.set(std::move(result)); },
      std::move(envelope));
  if (!added) return module::ready<Bytes>(forward_error(std::move(added)));
  submission->sequence = *added;
  if (!wants_reply) transmit();  // a call leaves once its deadline is known
  return [submission = std::move(submission)](rt::Cx& cx) { return submission->wait(cx); };
}

rt::Task<void> Sender::run(rt::Cx& cx) {
  while (!cx.cancelled()) {
    const TimeNs due = active_at_ + (outbox_.empty() ? kSenderIdleTime : kRecheckPeriod);
    if (outbox_.empty() && (cx.now() >= due || host_.epoch == 0)) break;
    if (!outbox_.empty() && outbox_.stalled() && outbox_.in_flight() == 0) {
      if (auto located = co_await locate(cx); !located) obstacle_ = located.error().message;
    } else if (cx.now() >= due) {
      co_await recheck(cx);
    } else {
      std::ignore = co_await wait_until(cx, changed_, due);
    }
  }
  stall();
  outbox_.reject(0, UINT64_MAX, {Code::SHUTDOWN, "the node is closing"});
}

rt::Task<Result<>> Sender::locate(rt::Cx& cx) {
  if (const DurationNs delay = backoff_.next(); delay > 0) ASPEN_CO_CHECK(co_await cx.sleep(delay));
  // What the lookup finds may be out of date for events that are added meanwhile.
  const uint64_t last = outbox_.last_added();
  if (obstacle_.empty()) obstacle_ = kAwaitingStore;
  auto stored = co_await storage_.find(cx);
  if (!stored && !stored.error().retryable()) outbox_.reject(0, last, stored.error());
  ASPEN_CO_CHECK(stored);
  for (const uint64_t sequence : outbox_.not_for(stored->life, last))
    outbox_.reject(sequence, sequence, made_again(label(name_)));
  if (!stored->hosted()) {
    if (const Result<> alive = check_not_exited(name_, stored->record); !alive)
      outbox_.reject(0, last, alive.error());
    if (std::exchange(failure_revision_, stored->revision) != stored->revision) failure_seen_at_ = cx.now();
    // Any host that has not failed would have claimed the daemon by now.
    const std::optional<Error> failure = stored->record.failure ? failure_of(stored->record) : std::nullopt;
    if (failure && cx.now() - failure_seen_at_ >= kRestartDelayMin / 2) outbox_.reject(0, last, *failure);
    if (!failure && is_alive(*stored))
      ASPEN_CO_CHECK(co_await services_.placer->explain(cx, name_, stored->record));
    co_return fail(Code::UNAVAILABLE, "{}", why_unhosted(*stored));
  }
  ASPEN_CO_CHECK(co_await check_cluster_version(cx));
  if (stored->owner != host_) {
    stall();
    calls_.forget_path();
  }
  host_ = stored->owner.value_or(Owner{});
  obstacle_ = fmt::format("its host {} is unreachable", host_.host.short_string());
  ASPEN_CO_CHECK(co_await services_.links.connect(cx, host_.host));
  obstacle_.clear();
  stuck_ = phase_of(*stored) == "stuck" ? stored->record.notes.problem : "";
  active_at_ = cx.now();
  outbox_.resume(stored->life, host_.epoch, stored->record.checkpoint.position);
  transmit();
  co_return Result<>();
}

// A dead host says nothing, and its connection outlasts its lease.
rt::Task<void> Sender::recheck(rt::Cx& cx) {
  obstacle_ = kAwaitingStore;
  const auto stored = co_await storage_.read(cx);
  obstacle_.clear();
  if (stored) stuck_ = phase_of(*stored) == "stuck" ? stored->record.notes.problem : "";
  if (stored && stored->owner != host_) stall();
  active_at_ = cx.now();
  if (!outbox_.stalled()) outbox_.open_window();
  transmit();
}

// Fails the events that need their headers, if the store would refuse those.
rt::Task<Result<>> Sender::check_cluster_version(rt::Cx& cx) {
  if (services_.stores_headers) co_return Result<>();
  const std::vector<uint64_t> waiting = outbox_.needing_headers();
  if (waiting.empty()) co_return Result<>();
  const Result<> stores = co_await storage_.check_stores_headers(cx);
  if (stores) {
    services_.stores_headers = true;
    co_return stores;
  }
  if (stores.error().retryable() || cx.cancelled()) co_return stores;
  const Error why(stores.error().code,
                  fmt::format("cannot send headers to {}: {}", label(name_), stores.error().message));
  for (const uint64_t sequence : waiting) outbox_.reject(sequence, sequence, why);
  co_return Result<>();
}

std::optional<Answer> Sender::check_life(const Event& event) const {
  const uint64_t wanted = outbox_.life_wanted(event.sequence);
  if (wanted == 0 || wanted == event.life || ASPEN_MUTANT("daemon-event-hits-successor")) return {};
  if (wanted > event.life) return Retry{"it has been spawned again"};
  return Reply{.error = made_again(label(name_))};
}

std::optional<Answer> Sender::fit_headers(Event& event) {
  if (!event.headers) return {};
  const bool needed = outbox_.needs_headers(event.sequence);
  if (needed && !services_.stores_headers) return Retry{"the cluster version has to be checked"};
  if (services_.links.takes(host_.host, kHeadersVersion)) return {};
  event.headers.reset();
  if (!needed) return {};
  return Reply{
      .error = Error(Code::UNSUPPORTED, Applied::NO,
                     fmt::format("cannot send headers to {}: its host {} runs an older release; upgrade it",
                                 label(name_), host_.host.short_string()))};
}

void Sender::add_timeout(Event& call) const {
  const TimeNs now = services_.node.executor.now();
  const TimeNs deadline = outbox_.deadline(call.sequence);
  if (deadline <= now || deadline - now > kControlTimeMax || !services_.links.takes_timeouts(host_.host))
    return;
  if (!call.headers) call.headers.emplace();
  call.timeout = deadline - now;
}

void Sender::transmit() {
  while (std::optional<Event> event = outbox_.next(!calls_.has_space() || pause_.armed())) {
    const bool is_call = event->wants_reply;
    const uint64_t sequence = event->sequence;
    std::optional<Answer> refusal = check_life(*event);
    if (!refusal) refusal = fit_headers(*event);
    if (refusal) {
      answered(sequence, std::move(*refusal));
      continue;
    }
    if (is_call) add_timeout(*event);
    const auto request =
        services_.links.send(host_.host, name_, std::move(*event), [this, sequence](Answer answer) {
          if (ASPEN_BUGGIFY("daemon-answer-lost")) answer = Retry{"the answer was lost", true};
          answered(sequence, std::move(answer));
          transmit();
        });
    if (request) {
      requests_[sequence] = {*request, is_call ? std::optional(services_.node.executor.now()) : std::nullopt};
      if (is_call) calls_.sent();
    } else {
      answered(sequence, Retry{request.error().message});
    }
  }
}

void Sender::resume_calls() {
  outbox_.shed(services_.node.executor.now(), calls_.latency());
  transmit();
}

void Sender::answered(uint64_t sequence, Answer answer) {
  active_at_ = services_.node.executor.now();
  if (const auto flight = requests_.extract(sequence); flight && flight.mapped().called_at) {
    const auto* reply = std::get_if<Reply>(&answer);
    if (reply != nullptr && reply->error && reply->error->code == Code::OVERLOADED) {
      calls_.refused();
    } else if (reply != nullptr) {
      calls_.answered(active_at_ - *flight.mapped().called_at, flight.mapped().abandoned);
      if (calls_.pause() > 0 && outbox_.has_unsent()) {
        pause_.arm(active_at_ + calls_.pause());
      } else {
        outbox_.shed(active_at_, calls_.latency());
      }
    }
    calls_.ended(flight.mapped().abandoned);
  }
  if (std::holds_alternative<Reply>(answer)) {
    replied_at_ = active_at_;
    backoff_.reset();
    last_retry_.clear();
  }
  if (const auto* retry = std::get_if<Retry>(&answer); retry != nullptr && !outbox_.stalled())
    last_retry_ = obstacle_ = retry->reason;
  outbox_.answered(sequence, std::move(answer));
  if (outbox_.stalled()) changed_.notify_all();
}

std::string Sender::why_unanswered() const {
  const TimeNs now = services_.node.executor.now();
  std::string cause = obstacle_ == kAwaitingStore ? services_.node.store->why_silent() : obstacle_;
  if (obstacle_.empty()) {
    if (outbox_.has_unsent() && now - replied_at_ < kLeaseTtl) {
      cause = "it is busy with its backlog of events";
    } else if (services_.links.has_answered(host_.host, now - kCallQueueTime)) {
      cause = fmt::format("it is busy, or waits for other daemons on its host {}", host_.host.short_string());
    } else {
      cause = fmt::format("it is busy, or its host {} is silent", host_.host.short_string());
    }
  }
  if (!stuck_.empty()) cause = obstacle_.empty() ? stuck_ : cause + "; " + stuck_;
  if (!last_retry_.empty() && last_retry_ != cause) cause += "; before: " + last_retry_;
  return cause;
}

void Sender::abandon(uint64_t sequence, const Error& why) {
  // The later events name this one, so they are taken back with it and sent anew.
  if (requests_.contains(sequence) && services_.links.withdraw(requests_.at(sequence).request)) {
    const Retry unsent{fmt::format("the stream to its host {} is full", host_.host.short_string())};
    while (requests_.rbegin()->first > sequence &&
           services_.links.withdraw(requests_.rbegin()->second.request))
      answered(requests_.rbegin()->first, unsent);
    answered(sequence, unsent);
  }
  if (const auto flight = requests_.find(sequence);
      flight != requests_.end() && flight->second.called_at && !std::exchange(flight->second.abandoned, true))
    calls_.abandon();
  outbox_.reject(
      sequence, sequence,
      {why.code, fmt::format("{}, waiting for {}: {}", why.message, label(name_), why_unanswered())});
  transmit();
  changed_.notify_all();
}

void Sender::stall() {
  pause_.disarm();
  for (const auto& [sequence, flight] : std::exchange(requests_, {})) {
    services_.links.forget(flight.request);
    if (flight.called_at) calls_.ended(flight.abandoned);
  }
  outbox_.stall();
  changed_.notify_all();
}

module::Ordered<Bytes> Senders::submit(const std::string& name, Bytes data, bool wants_reply,
                                       Envelope envelope) {
  Result<> valid = check_daemon(services_.node.identity.membership, name);
  if (valid) valid = module::check_headers(envelope.headers);
  if (valid && data.size() > kEventBytesMax) {
    valid = fail(Code::LIMIT_EXCEEDED, "the event for {} is {} bytes; at most {}", label(name), data.size(),
                 kEventBytesMax);
  }
  if (!valid) return module::ready<Bytes>(forward_error(std::move(valid)));
  std::shared_ptr<Sender>& sender = senders_[name];
  if (!sender) {
    sender = std::make_shared<Sender>(services_, name);
    services_.tasks.spawn("daemon sender", [this, name, sender](rt::Cx& cx) -> rt::Task<Result<>> {
      co_await sender->run(cx);
      senders_.erase(name);
      co_return Result<>();
    });
  }
  return sender->submit(std::move(data), wants_reply, std::move(envelope));
}

void Senders::stall(const std::string& name) {
  if (senders_.contains(name)) senders_.at(name)->stall();
}

}  // namespace aspen::daemon
