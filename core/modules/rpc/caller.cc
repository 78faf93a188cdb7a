#include "core/modules/rpc/caller.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/net/connection.h"
#include "core/net/limits.h"

namespace aspen::rpc {
namespace {

Result<> receive_metadata(OutgoingCall& call, const frame::Metadata& frame) {
  if (!module::check_headers(frame.headers) || !module::check_headers(frame.trailers))
    return fail(Code::PROTOCOL, "the provider sent invalid metadata");
  ReplyMetadata& kept = metadata_of(call);
  if (!frame.headers.empty()) kept.headers = frame.headers;
  if (!frame.trailers.empty()) kept.trailers = frame.trailers;
  // The frame with trailers may come before Shed.
  if (frame.trailers.empty()) call.begun = true;
  return {};
}

Result<Body> may_have_run(Target target, const ProviderLink& link) {
  return fail(Code::CONNECTION_LOST, "the call to {}.{} may have run: {}", target.service, target.method,
              link.fault);
}

}  // namespace

Error interrupted(Target target, const Error& why, Applied applied, std::string_view detail) {
  const char* what = why.code == Code::DEADLINE_EXCEEDED ? "timed out"
                     : why.code == Code::SHUTDOWN        ? "ended because this node is closing"
                                                         : "was cancelled";
  return {why.code, applied,
          fmt::format("the call to {}.{} {}: {}", target.service, target.method, what, detail)};
}

Error no_provider(Target target, const Error& why) {
  return interrupted(
      target, why, Applied::NO,
      fmt::format("service {} has no provider; check the name or start one", shown(target.service)));
}

void Caller::start(OutgoingCall& call) {
  ++started_;
  call.late_at_ = rt::Triage::late_at(io_.now(), call.deadline);
  route(call);
}

void Caller::looked_up(OutgoingCall& call) {
  call.lookup = OutgoingCall::Lookup::done;
  if (!call.outcome && call.link_ == nullptr) route(call);
}

void Caller::route(OutgoingCall& call) {
  ASPEN_TEST_ASSERT(!call.outcome && !call.accepted);
  detach(call);
  Directory::Route* route = directory_.find(call.target);
  Link* link = route != nullptr ? choose(call, *route) : nullptr;
  if (link == nullptr) {
    if (std::optional<Error> refusal = refusal_of(call, route))
      return end(call, std::unexpected(*std::move(refusal)));
    parked_.push_back(call);
    if (!call.refused_by_.empty() && call.retry_at_ == kNever) {
      call.retry_at_ = next_multiple(io_.now() + call.backoff_.next(), kRetryDelayMin);
    }
    return io_.wake_at(call.retry_at_);
  }
  call.link_ = link;
  ++link->calls;
  choices_->outliers.chosen(link->node, call.target.service, io_.now());
  if (call.tried != nullptr) call.tried->insert(link->node);
  link->held.push_back(call);
  call.has_choice_ = route->providers.size() > 1;
  flush(*link);
}

void Caller::reroute(Calls& calls) {
  Calls moving;
  moving.append(calls);
  while (OutgoingCall* call = moving.pop_front()) route(*call);
}

void Caller::review_impatient() {
  Calls moving;
  for (OutgoingCall* next = parked_.front(); next != nullptr;) {
    OutgoingCall& call = *std::exchange(next, parked_.next(*next));
    if (!call.options->fail_fast) continue;
    call.unlink();
    moving.push_back(call);
  }
  reroute(moving);
}

Caller::Link& Caller::link_to(const NodeId& node) {
  const auto [entry, created] = links_.try_emplace(node);
  Link& link = entry->second;
  if (created) {
    link.node = node;
    const bool silent = io_.liveness(node) != net::Liveness::answering;
    const Result<> opened = io_.open(node);
    opened ? enter(link, Phase::opening, silent ? 0 : limits::kDialOverdueTime)
           : set_down(link, opened.error());
  }
  return link;
}

void Caller::enter(Link& link, Phase phase, DurationNs duration) {
  link.phase = phase;
  link.due = duration == kNever ? kNever : io_.now() + duration;
  io_.wake_at(link.due);
}

void Caller::set_down(Link& link, const Error& why) {
  link.fault = fmt::format("provider {} is unreachable ({})", link.node.short_string(), why.to_string());
  enter(link, Phase::down, ASPEN_MUTANT("rpc-never-redials") ? kNever : kRedialDelay);
}

void Caller::set_silent(Link& link, Phase phase, Calls& moving) {
  enter(link, phase, kNever);
  link.fault = fmt::format("provider {} does not respond", link.node.short_string());
  moving.append(link.held);
  moving.append(link.late);
}

void Caller::liveness_changed(const NodeId& node) {
  const auto found = links_.find(node);
  if (found == links_.end()) return;
  Link& link = found->second;
  if (link.phase != Phase::ready && link.phase != Phase::silent) return;
  const net::Liveness liveness = io_.liveness(node);
  // The timeouts meanwhile say nothing about its handlers.
  if (std::exchange(link.unreachable, liveness == net::Liveness::unreachable))
    choices_->outliers.forget(node);
  if (liveness == net::Liveness::answering) {
    const bool was_silent = std::exchange(link.phase, Phase::ready) == Phase::silent;
    flush(link);
    if (was_silent) retry_parked();
  } else if (!ASPEN_MUTANT("rpc-waits-for-silent-provider")) {
    Calls moving;
    set_silent(link, Phase::silent, moving);
    reroute(moving);
    release_repeatable(link);
    review_impatient();
  }
}

void Caller::retry_parked() {
  reroute(parked_);
  for (auto& [node, link] : links_) release_repeatable(link);
}

void Caller::release_repeatable(Link& link) {
  if (!link.unreachable || link.phase != Phase::silent || ASPEN_MUTANT("rpc-repeatable-call-stays")) return;
  for (auto next = link.sent.begin(); next != link.sent.end();) {
    OutgoingCall& call = *(next++)->second;
    if (!call.repeatable || call.accepted) continue;
    const auto is_other = [&](const NodeId& node) { return node != link.node; };
    if (std::ranges::none_of(directory_.matching(call.target, *call.options), is_other)) continue;
    io_.send(link.node, frame::Cancel{call.id_});
    end(call, may_have_run(call.target, link));
  }
}

OutgoingCall& Caller::next_held(Link& link) {
  while (!link.held.empty() && link.held.front()->late_at_ <= io_.now()) {
    link.late.push_front(*link.held.pop_front());
    link.triage.pass_over();
  }
  if (link.held.empty()) return *link.late.front();
  return *(link.triage.prefers_newest() ? link.held.back() : link.held.front());
}

Caller::Link::Throttle* Caller::throttle_for(Link& link, const OutgoingCall& call) {
  if (link.throttles.empty()) return nullptr;
  std::erase_if(link.throttles, [now = io_.now()](const auto& entry) { return entry.second.until <= now; });
  const auto found = link.throttles.find(call.target.service);
  return found != link.throttles.end() ? &found->second : nullptr;
}

void Caller::flush(Link& link) {
  while (link.phase == Phase::ready && !(link.held.empty() && link.late.empty())) {
    OutgoingCall& call = next_held(link);
    ASPEN_TEST_ASSERT(call.id_ == 0 && call.link_ == &link);
    const Result<> allowed =
        module::authorize(io_.membership(link.node), module::Action::serve, call.target.service);
    if (!allowed) {
      refused(call, allowed.error());
      continue;
    }
    if (call.deadline <= io_.now()) {
      abandon(call, Error(Code::DEADLINE_EXCEEDED, ""));
      continue;
    }
    Link::Throttle* throttle = throttle_for(link, call);
    if (throttle != nullptr && !throttle->budget.allows(io_.now())) {
      call.refused_by_.push_back(link.node);
      call.obstacle_ = throttle->refusal;
      call.backoff_ = rt::Backoff::eager(kRetryDelayMin, kRetryDelayMax);
      route(call);
      continue;
    }
    // The round trip after idling pays only if the call could go elsewhere.
    if (!io_.confirm(link.node, call.has_choice_)) return;
    const frame::Call frame{.id = last_id_ + 1,
                            .service = call.target.service,
                            .method = call.target.method,
                            .shape = call.shape,
                            .timeout = call.deadline == kNever ? 0 : call.deadline - io_.now(),
                            .body = call.request,
                            .headers = call.options->headers,
                            .idempotency_key = call.options->idempotency_key};
    if (!io_.try_send(link.node, frame)) return;
    link.triage.take_newest();
    if (throttle != nullptr) throttle->budget.spend(call.request.data.size());
    call.unlink();
    call.id_ = ++last_id_;
    call.sent_at_ = io_.now();
    link.sent.emplace_hint(link.sent.end(), call.id_, &call);
  }
}

void Caller::writable(const NodeId& node) {
  const auto link = links_.find(node);
  if (link == links_.end()) return;
  flush(link->second);
  while (OutgoingCall* call = link->second.blocked.pop_front()) {
    if (!flush_parts(*call)) break;
  }
}

Result<> Caller::receive(const NodeId& node, const Frame& frame) {
  Link& link = links_.at(node);
  if (std::holds_alternative<frame::Goodbye>(frame)) {
    const Error why(Code::SHUTDOWN, "the provider is closing");
    goodbye(link, why);
    return std::unexpected(why);
  }
  if (link.phase == Phase::opening || link.phase == Phase::overdue) {
    enter(link, link.phase == Phase::opening ? Phase::ready : Phase::silent, kNever);
    liveness_changed(node);
  }
  if (const auto call = link.sent.find(call_id(frame)); call != link.sent.end()) {
    ASPEN_CHECK(answer(*call->second, frame));
  }
  flush(link);
  return {};
}

Result<> Caller::answer(OutgoingCall& call, const Frame& frame) {
  if (const auto* reply = std::get_if<frame::Reply>(&frame); reply != nullptr && call.shape == Shape::unary) {
    end(call, reply->body.take());
  } else if (const auto* part = std::get_if<frame::Part>(&frame); part != nullptr && call.accepted) {
    ASPEN_CHECK(receive_part(call, part->body));
  } else if (const auto* metadata = std::get_if<frame::Metadata>(&frame)) {
    ASPEN_CHECK(receive_metadata(call, *metadata));
    io_.changed(call);
  } else if (const auto* credit = std::get_if<frame::Credit>(&frame);
             credit != nullptr && credit->bytes <= call.uncredited_) {
    call.uncredited_ -= credit->bytes;
    flush_parts(call);
  } else if (std::holds_alternative<frame::Accepted>(frame) && call.shape != Shape::unary) {
    call.accepted = true;
    call.queued_ = false;
    io_.changed(call);
  } else if (std::holds_alternative<frame::Finished>(frame) && call.accepted) {
    end(call, Body{});
  } else if (const auto* failed = std::get_if<frame::Failed>(&frame)) {
    end(call, std::unexpected(failure_of(call, *failed)));
  } else if (const auto* refusal = std::get_if<frame::Refused>(&frame);
             refusal != nullptr && !call.accepted) {
    refused(call, refusal->error);
  } else if (const auto* full = std::get_if<frame::Shed>(&frame); full != nullptr && call.may_move()) {
    shed(call, full->error);
  } else if (const auto* queued = std::get_if<frame::Queued>(&frame); queued != nullptr && !call.accepted) {
    call.queued_ = true;
    call.busy_ = static_cast<uint16_t>(queued->busy);
  } else if (std::holds_alternative<frame::Started>(frame) && call.queued_) {
    call.queued_ = false;
  } else {
    return fail(Code::PROTOCOL, "the provider sent a frame that does not fit call {}", call.id_);
  }
  return {};
}

void Caller::goodbye(Link& link, const Error& why) {
  set_down(link, why);
  link.due = kNever;  // lost() follows
  for (auto next = link.sent.begin(); next != link.sent.end();) {
    OutgoingCall& call = *(next++)->second;
    if (!call.accepted) refused(call, why);
  }
}

void Caller::shed(OutgoingCall& call, const Error& why) {
  call.shed_ = true;
  call.accepted = false;
  if (why.code == Code::UNAVAILABLE) {
    metadata_of(call).message = why.message;
    call.declined_ = std::move(call.metadata);
  }
  refused(call, why);
}

void Caller::refused(OutgoingCall& call, const Error& why) {
  ++refusals_;
  call.lookup = OutgoingCall::Lookup::none;
  call.withdrawn_ = why.code == Code::UNAVAILABLE || why.code == Code::SHUTDOWN;
  call.refused_by_.push_back(call.link_->node);
  call.obstacle_ =
      fmt::format("provider {} refused it ({})", call.link_->node.short_string(), why.to_string());
  if (why.code == Code::OVERLOADED && !call.shed_) {
    Link::Throttle& throttle = call.link_->throttles[std::string(call.target.service)];
    throttle.budget.note_refusal();
    throttle.until = io_.now() + kThrottleTime;
    throttle.refusal = call.obstacle_;
  }
  route(call);
}

void Caller::lost(const NodeId& node, const Error& why) {
  Link& link = links_.at(node);
  set_down(link, why);
  choices_->outliers.forget(node);
  while (!link.sent.empty()) {
    OutgoingCall& call = *link.sent.begin()->second;
    if ((why.code == net::kClosedUnused || ASPEN_MUTANT("rpc-repeats-lost-call")) && !call.accepted) {
      refused(call, why);
      continue;
    }
    end(call, may_have_run(call.target, link));
  }
  link.held.append(link.late);
  reroute(link.held);
  review_impatient();
}

void Caller::tick() {
  const TimeNs now = io_.now();
  Calls moving;
  const size_t forgotten = std::erase_if(links_, [now](const auto& entry) {
    return entry.second.phase == Phase::down && entry.second.due <= now;
  });
  for (auto& [node, link] : links_) {
    if (link.due > now) {
      io_.wake_at(link.due);
    } else {
      set_silent(link, Phase::overdue, moving);
    }
  }
  for (OutgoingCall* next = parked_.front(); next != nullptr;) {
    OutgoingCall& call = *std::exchange(next, parked_.next(*next));
    if (call.retry_at_ <= now) {
      call.retry_at_ = kNever;
      call.refused_by_.clear();
    } else if (forgotten == 0) {
      io_.wake_at(call.retry_at_);
      continue;
    }
    call.unlink();
    moving.push_back(call);
  }
  reroute(moving);
}

void Caller::abandon(OutgoingCall& call, const Error& why) {
  if (call.outcome) return;
  if (call.id_ != 0) {
    io_.send(call.link_->node, frame::Cancel{call.id_});
    end(call, std::unexpected(interrupted(call.target, why, Applied::MAYBE, awaited(call))));
  } else if (!directory_.has(call.target.service)) {
    end(call, std::unexpected(no_provider(call.target, why)));
  } else {
    if (call.link_ != nullptr && call.obstacle_.empty())
      call.obstacle_ = fmt::format("it was waiting to be sent to {}{}", provider_of(call),
                                   call.link_->sent.empty() ? "" : ", behind this node's other calls");
    const std::string detail =
        fmt::format("no provider of service {} took it{}{}", shown(call.target.service),
                    call.obstacle_.empty() ? "" : "; ", call.obstacle_);
    end(call, std::unexpected(interrupted(call.target, why, Applied::NO, detail)));
  }
}

void Caller::detach(OutgoingCall& call) {
  call.unlink();
  Link* link = std::exchange(call.link_, nullptr);
  if (link == nullptr) return;
  call.queued_ = false;
  --link->calls;
  if (call.id_ != 0) link->sent.erase(std::exchange(call.id_, 0));
}

void Caller::note_answer(OutgoingCall& call) {
  if (std::exchange(call.answered_, true)) return;
  choices_->outliers.answered(call.link_->node, call.target, io_.now() - call.sent_at_, io_.now());
}

void Caller::end(OutgoingCall& call, Result<Body> outcome) {
  ASPEN_ASSERT(!call.outcome);
  if (call.id_ != 0 && !call.answered_) {
    const Code result = outcome ? Code::OK : outcome.error().code;
    if (result == Code::OK || result == code::REMOTE_ERROR) {
      note_answer(call);
    } else if (result == Code::DEADLINE_EXCEEDED && !call.accepted) {
      choices_->outliers.timed_out(call.link_->node, call.target.service, io_.now());
    } else if ((result == Code::DEADLINE_EXCEEDED || result == Code::CANCELLED) && !call.pinned &&
               !ASPEN_MUTANT("rpc-only-timeouts-eject")) {
      choices_->outliers.abandoned(call.link_->node, call.target, io_.now() - call.sent_at_);
    }
  }
  detach(call);
  call.unsent_.clear();
  ++ended_;
  if (!outcome) {
    ++failed_;
    outcome.error().metadata = call.metadata;
  }
  call.outcome = std::move(outcome);
  io_.changed(call);
}

void Caller::report(module::Counters& counters) const {
  counters["calls_started"] += started_;
  counters["calls_pending"] += started_ - ended_;
  counters["calls_failed"] += failed_;
  counters["calls_retried"] += refusals_;
  counters["ejections_total"] = choices_->outliers.ejections();
}

}  // namespace aspen::rpc
