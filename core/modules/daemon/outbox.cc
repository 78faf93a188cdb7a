#include "core/modules/daemon/outbox.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"

namespace aspen::daemon {

Result<uint64_t> Outbox::add(Bytes data, bool wants_reply, Done done, Envelope envelope) {
  Pending event{std::move(data), wants_reply, std::move(done), std::move(envelope)};
  if (bytes_ + event.size() > kOutboxBytesMax) {
    return fail(Code::OVERLOADED, "{} bytes of events are waiting for {}; at most {}", bytes_, label_,
                kOutboxBytesMax);
  }
  bytes_ += event.size();
  events_.emplace(++last_added_, std::move(event));
  if (!wants_reply) last_without_reply_ = last_added_;
  return last_added_;
}

std::vector<uint64_t> Outbox::needing_headers() const {
  std::vector<uint64_t> sequences;
  for (const auto& [sequence, event] : events_) {
    if (event.envelope.needs_headers) sequences.push_back(sequence);
  }
  return sequences;
}

std::vector<uint64_t> Outbox::not_for(uint64_t life, uint64_t last) const {
  std::vector<uint64_t> sequences;
  for (const auto& [sequence, event] : events_) {
    if (sequence <= last && event.envelope.life != 0 && event.envelope.life != life)
      sequences.push_back(sequence);
  }
  return sequences;
}

void Outbox::reject(uint64_t first, uint64_t last, const Error& why) {
  for (auto it = events_.lower_bound(first); it != events_.end() && it->first <= last;) {
    land(it->second, true);
    const Applied applied = it->second.maybe_applied ? Applied::MAYBE : Applied::NO;
    complete(it++, std::unexpected(Error(why.code, applied, why.message)));
  }
}

void Outbox::set_deadline(uint64_t sequence, TimeNs deadline) {
  if (const auto it = events_.find(sequence); it != events_.end()) it->second.deadline = deadline;
}

void Outbox::shed(TimeNs now, DurationNs latency) {
  if (!has_unsent()) return;
  const TimeNs time = now + std::min(2 * latency, (events_.rbegin()->second.deadline - now) / 4 * 3);
  for (auto it = events_.upper_bound(last_sent_); it != events_.end() && it->second.deadline < time &&
                                                  it->second.wants_reply && !it->second.maybe_applied;) {
    complete(it++, fail(Code::OVERLOADED,
                        "{} cannot answer before the deadline: {} events of this node wait for it", label_,
                        events_.size()));
  }
}

std::optional<Event> Outbox::next(bool hold_calls) {
  const auto it = events_.upper_bound(last_sent_);
  const size_t window = lab_limit("daemon-window", kWindowEvents, 2);
  if (stalled_ || it == events_.end() || flying_ >= window || flying_bytes_ >= window_bytes_) return {};
  if (hold_calls && it->first > last_without_reply_) return {};
  ASPEN_ASSERT(!it->second.flying);
  last_sent_ = it->first;
  it->second.flying = true;
  if (!it->second.maybe_applied) it->second.sent_after = position_;
  ++flying_;
  flying_bytes_ += it->second.size();
  const Envelope& envelope = it->second.envelope;
  Event event{.life = life_,
              .epoch = epoch_,
              .session = session_,
              .since = since_,
              .sequence = it->first,
              .previous = it == events_.begin() ? 0 : std::prev(it)->first,
              .floor = events_.begin()->first,
              .wants_reply = it->second.wants_reply,
              .data = it->second.data,
              .source = envelope.source};
  if (!envelope.headers.empty()) event.headers.emplace(envelope.headers);
  return event;
}

void Outbox::answered(uint64_t sequence, Answer answer) {
  const auto it = events_.find(sequence);
  if (it == events_.end()) return;
  const auto* retry = std::get_if<Retry>(&answer);
  land(it->second, retry != nullptr && retry->maybe_applied);
  if (auto* reply = std::get_if<Reply>(&answer)) {
    window_bytes_ = std::min(window_bytes_ + it->second.size(), kWindowBytes);
    if (!reply->error) return complete(it, std::move(reply->data));
    if (it->second.maybe_applied) reply->error->applied = Applied::MAYBE;
    return complete(it, std::unexpected(*reply->error));
  }
  if (const auto* expired = std::get_if<Expired>(&answer)) expired_ = *expired;
  window_bytes_ = kRetryWindowBytes;
  stalled_ = true;
}

void Outbox::stall() {
  stalled_ = true;
  for (auto& [sequence, event] : events_) land(event, true);
}

void Outbox::resume(uint64_t life, uint64_t epoch, uint64_t position) {
  ASPEN_ASSERT(flying_ == 0);
  if (life != life_) {
    begin_session(0, {Code::NOT_FOUND, Applied::MAYBE, label_ + " was stopped before it answered"});
  } else if (expired_) {
    // The daemon would still know a session with an input that recent.
    for (auto& [sequence, event] : events_) {
      if (expired_->forgotten && *expired_->forgotten <= event.sent_after) event.maybe_applied = false;
    }
    begin_session(expired_->position,
                  {Code::SESSION_EXPIRED, Applied::MAYBE,
                   fmt::format("{} cannot tell whether it applied the event; it remembers {} senders", label_,
                               kSendersMax)});
  }
  life_ = life;
  epoch_ = epoch;
  position_ = position;
  last_sent_ = 0;
  stalled_ = false;
}

void Outbox::begin_session(uint64_t since, const Error& why) {
  ++session_;
  since_ = since;
  expired_.reset();
  for (auto it = events_.begin(); it != events_.end();) {
    const auto event = it++;
    if (event->second.maybe_applied) complete(event, std::unexpected(why));
  }
}

void Outbox::land(Pending& event, bool maybe_applied) {
  if (!std::exchange(event.flying, false)) return;
  event.maybe_applied = event.maybe_applied || maybe_applied;
  --flying_;
  flying_bytes_ -= event.size();
}

void Outbox::complete(Events::iterator event, Result<Bytes> result) {
  ASPEN_ASSERT(!event->second.flying);  // its place in the window would be lost
  bytes_ -= event->second.size();
  events_.extract(event).mapped().done(std::move(result));
}

}  // namespace aspen::daemon
