#include "core/kv_service/write_sessions.h"

#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/kv/limits.h"
#include "core/net/limits.h"

namespace aspen::node {
namespace {

constexpr rt::Window::Limits kWritesInFlight{.bytes = 16U << 20, .count = limits::kSessionResultsMax};
// A session can keep a full window of such replies.
constexpr size_t kSmallReplyBytes = limits::kSessionReplyBytesMax / limits::kSessionResultsMax;
constexpr DurationNs kWriteQueueTime = 200 * kMillisecond;

}  // namespace

WriteSessions::WriteSessions(rt::Executor& executor, Open open)
    : executor_(executor),
      open_(std::move(open)),
      small_{.window = {executor, "small writes", kWritesInFlight}, .depth_min = 64},
      large_{.window = {executor, "large writes", kWritesInFlight}, .depth_min = 3} {}

void WriteSessions::SizeClass::resize() {
  const size_t fitting = limits::kSessionReplyBytesMax / 2 / (reply_bytes + limits::kReplyOverheadBytes);
  window.set_count_max(std::clamp<size_t>(fitting, 1, depth));
}

void WriteSessions::Session::wake() {
  while (!waiting.empty() && (id == 0 || waiting.begin()->first <= oldest()))
    waiting.extract(waiting.begin()).mapped()->set(true);
}

void WriteSessions::Session::forget() {
  id = 0;
  next_sequence = 1;
  outstanding.clear();
  wake();
}

rt::Task<Result<>> WriteSessions::open(rt::Cx& cx, Session& session) {
  while (session.id == 0) {
    if (session.opening) {
      session.opened.reset();
      ASPEN_CO_CHECK(co_await session.opened.wait(cx));
      continue;
    }
    session.opening = true;
    const Result<kv::SessionId> id = co_await open_(cx);
    session.opening = false;
    session.opened.set();
    ASPEN_CO_CHECK(id);
    session.id = *id;
  }
  co_return Result<>();
}

WriteSessions::Write::Weight WriteSessions::Write::weigh(const kv::Transaction& transaction, Weight so_far) {
  for (const kv::Compare& compare : transaction.compares)
    so_far.bytes += compare.key.size() + compare.value.size();
  for (const auto* ops : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Op& op : *ops) {
      so_far.bytes += op.key.size() + op.value.size();
      so_far.returns_values |= op.previous || op.kind == kv::Op::Kind::get || op.kind == kv::Op::Kind::range;
      for (const kv::Transaction& nested : op.nested) so_far = weigh(nested, so_far);
    }
  }
  return so_far;
}

WriteSessions::Write::Write(WriteSessions& sessions, const kv::Command& command)
    : sessions_(sessions),
      weight_(weigh(command.transaction, {})),
      class_(weight_.bytes > limits::kSmallMessageBytes ||
                     (weight_.returns_values && sessions.large_.reply_bytes > kSmallReplyBytes)
                 ? sessions.large_
                 : sessions.small_) {
  if (class_.writes++ > 0) return;
  // A node that never has both classes in flight opens only one session.
  const SizeClass& other = is_large() ? sessions.small_ : sessions.large_;
  class_.session = &sessions.sessions_[other.session == sessions.sessions_.data() ? 1 : 0];
}

WriteSessions::Write::~Write() {
  if (depth_ > 0) --class_.in_flight;
  if (depth_ > 0 && permit_) note_latency();
  if (is_current()) {
    class_.session->outstanding.erase(sequence_);
    class_.session->wake();
  }
  if (--class_.writes == 0) class_.session = nullptr;
}

rt::Task<Result<>> WriteSessions::Write::begin(rt::Cx& cx) {
  permit_ = class_.window.try_enter(weight_.bytes);
  if (!permit_) {
    const TimeNs came = cx.now();
    ASPEN_CO_TRY(permit_, co_await class_.window.enter(cx, weight_.bytes));
    ASPEN_CO_CHECK(check_time_left(cx, cx.now() - came));
  }
  Session& session = *class_.session;
  if (session.id != 0 && ASPEN_BUGGIFY("node-session-forgotten")) session.forget();
  while (!is_current()) {
    if (session.id == 0) ASPEN_CO_CHECK(co_await sessions_.open(cx, session));
    id_ = session.id;
    sequence_ = session.next_sequence++;
    session.outstanding.insert(session.outstanding.end(), sequence_);
    const size_t span = ASPEN_BUGGIFY("node-session-window-one") ? 1 : limits::kSessionResultsMax;
    if (sequence_ - session.oldest() >= span) ASPEN_CO_CHECK(co_await await_earlier(cx, span - 1));
  }
  began_ = cx.now();
  depth_ = ++class_.in_flight;
  co_return Result<>();
}

// The latency is capped, because it is stale after writes have waited for an election.
Result<> WriteSessions::Write::check_time_left(const rt::Cx& cx, DurationNs waited) const {
  const DurationNs needed = std::min(2 * class_.latency, 3 * kWriteQueueTime);
  if (waited < kWriteQueueTime || cx.deadline() - cx.now() >= needed ||
      ASPEN_MUTANT("node-write-leaves-too-late"))
    return {};
  return fail(
      Code::OVERLOADED,
      "this node's window for writes was full, and the write would end after its deadline; write less at "
      "once, or allow more time");
}

void WriteSessions::Write::stamp(kv::Command& command) const {
  command.session = id_;
  command.sequence = sequence_;
  command.acknowledged_below = is_current() ? class_.session->oldest() : 0;
  if (ASPEN_MUTANT("node-acknowledges-all")) command.acknowledged_below = class_.session->next_sequence;
  if (ASPEN_MUTANT("node-retry-without-session")) command.session = command.sequence = 0;
}

void WriteSessions::Write::note_reply(size_t bytes) {
  SizeClass& measured = weight_.returns_values ? sessions_.large_ : class_;
  measured.reply_bytes = ((7 * measured.reply_bytes) + bytes) / 8;
  if (&measured != &class_) measured.resize();
  const DurationNs took = sessions_.executor_.now() - began_;
  class_.fastest = std::min(class_.fastest, took);
  class_.latency = ((7 * class_.latency) + took) / 8;
  class_.depth = std::min(class_.depth + 1, kWritesInFlight.count);
}

// By Little's law. A write that had few others ahead of it was slow for another reason.
void WriteSessions::Write::note_latency() {
  const DurationNs took = sessions_.executor_.now() - began_;
  const DurationNs target = kWriteQueueTime + (class_.fastest != kNever ? class_.fastest : 0);
  if (took > target && depth_ >= class_.depth_min)
    class_.depth =
        std::max(class_.depth_min, depth_ * static_cast<size_t>(target) / static_cast<size_t>(took));
  class_.resize();
}

rt::Task<Result<>> WriteSessions::Write::await_earlier(rt::Cx& cx, uint64_t but) {
  Session& session = *class_.session;
  if (!is_current() || session.oldest() + but >= sequence_) co_return cx.checkpoint();
  rt::Oneshot<bool> woken;
  const auto entry = session.waiting.emplace(sequence_ - but, &woken);
  std::ignore = co_await woken.recv(cx);
  if (!woken.has_value()) session.waiting.erase(entry);
  Result<> active = cx.checkpoint();
  if (!active) active.error().message += "; this node's session was full, behind an unfinished write";
  co_return active;
}

void WriteSessions::Write::expire() {
  if (is_current()) class_.session->forget();
}

}  // namespace aspen::node
