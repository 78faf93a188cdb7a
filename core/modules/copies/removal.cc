#include "core/modules/copies/removal.h"

#include <fmt/ranges.h>

#include "core/base/log.h"
#include "core/base/model_event.h"
#include "core/base/mutant.h"
#include "core/rt/timeout.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kRoundTime = 8 * kSecond;
constexpr DurationNs kRoundPause = 50 * kMillisecond;
// Far less than kLeavingTime, so that the member still holds nothing when its removal commits.
constexpr DurationNs kStoreAttemptTime = 4 * kSecond;
constexpr DurationNs kSilenceTime = 2 * kSecond;  // before data on a silent member is taken for lost
constexpr size_t kSentencesInError = 6;

std::vector<std::string> sentences(const Report& report,
                                   module::Shortfall::Objects module::Shortfall::* which, const char* rest) {
  std::vector<std::string> all;
  for (const module::Shortfall& one : report.shortfalls)
    std::ranges::move(module::describe(one.kind, one.*which, rest), std::back_inserter(all));
  return all;
}

// An error has room for a few objects of each kind.
std::string in_brief(Report report, module::Shortfall::Objects module::Shortfall::* which, const char* rest) {
  const auto kinds =
      std::ranges::count_if(report.shortfalls, [&](auto& one) { return (one.*which).count > 0; });
  for (module::Shortfall& one : report.shortfalls) {
    auto& named = (one.*which).named;
    named.resize(std::min(named.size(), kSentencesInError / std::max<size_t>(kinds, 1)));
  }
  return fmt::to_string(fmt::join(sentences(report, which, rest), "; "));
}

}  // namespace

rt::Task<Result<Removal>> MemberRemoval::run(rt::Cx& cx) {
  progressed_at_ = movable_at_ = cx.now();
  std::optional<Error> obstacle;
  for (TimeNs patient_until = cx.after(kRemovalPatience);;) {
    const Result<bool> removed = co_await round(cx);
    if (removed && *removed) co_return outcome_;
    if (removed) {
      patient_until = cx.after(kRemovalPatience);
      obstacle.reset();
    } else if (!cx.cancelled() || applied_ == Applied::MAYBE) {
      obstacle = removed.error();
    }
    if (!removed && !cx.cancelled() && (stalled_ || !is_transient(*obstacle) || cx.now() >= patient_until)) {
      if (phase_ == Phase::leave && applied_ == Applied::NO)
        (void)co_await asker_.ask_any(cx, Vacate{node_, Phase::stay}, kRoundTime);
      const Code code = stalled_ || !is_transient(*obstacle) ? obstacle->code : Code::DEADLINE_EXCEEDED;
      co_return std::unexpected(Error(code, applied_, obstacle->message));
    }
    const Result<> slept = co_await cx.sleep(removed && left_ == 0 ? kMillisecond : kRoundPause);
    if (slept) continue;
    std::string why = obstacle ? obstacle->message : slept.error().message;
    if (left_ > 0)
      why = fmt::format("{}; copies still to move: {} ({}); repeat the removal to resume",
                        slept.error().message, left_, lacking_);
    co_return std::unexpected(Error(slept.error().code, applied_, why));
  }
}

rt::Task<Result<bool>> MemberRemoval::round(rt::Cx& cx) {
  const int clean_rounds = std::exchange(clean_rounds_, 0);
  const Result<Report> report =
      expect<Report>(co_await asker_.ask_any(cx, Vacate{node_, phase_}, kRoundTime));
  if (!report && report.error().code == Code::UNSUPPORTED) {
    log(LogLevel::warn, "the members run an older release, so the copies on {} are not moved first",
        node_.short_string());
    co_return co_await remove(cx);
  }
  if (!report) co_return std::unexpected(report.error());
  if (ASPEN_BUGGIFY("copies-removal-reply-lost")) co_return fail(Code::CONNECTION_LOST, "the reply was lost");
  if (!report->member || ASPEN_MUTANT("copies-removal-moves-nothing")) co_return co_await remove(cx);
  outcome_.was_member = true;
  if (!report->no_quorum.empty()) co_return fail(Code::UNAVAILABLE, "{}", report->no_quorum);
  outcome_.losses = sentences(*report, &module::Shortfall::lost, "would be lost");
  if (report->immovable.empty()) movable_at_ = cx.now();
  if (!outcome_.losses.empty() && !report->immovable.empty() && cx.now() - movable_at_ < kSilenceTime)
    co_return fail(Code::UNAVAILABLE, "{}", refusal(*report).message);
  if (!outcome_.losses.empty() && !force_) co_return std::unexpected(refusal(*report));
  const bool unchecked = std::ranges::any_of(report->shortfalls, &module::Shortfall::unchecked);
  if (!unchecked) note_progress(*report, cx.now());
  if (std::exchange(phase_, Phase::leave) == Phase::look) co_return false;
  if (left_ > 0 || unchecked) {
    if (cx.now() - progressed_at_ < (left_ > 0 ? kStallTime : 4 * kStallTime)) co_return false;
    stalled_ = !force_;
    if (stalled_) {
      co_return fail(
          Code::UNAVAILABLE,
          "the copies on {} have stopped moving; see `aspen doctor`, or remove it with --force: {}",
          node_.short_string(), in_brief(*report, &module::Shortfall::lacking, "have to move"));
    }
    std::ranges::move(sentences(*report, &module::Shortfall::lacking, "were not moved"),
                      std::back_inserter(outcome_.losses));
  }
  clean_rounds_ = clean_rounds + 1;
  if (clean_rounds_ < 2) co_return false;
  ASPEN_ASSERT(force_ || (left_ == 0 && !unchecked && outcome_.losses.empty()));
  if (force_ && !audited_) {
    ASPEN_CO_CHECK(co_await asker_.ask_any(cx, Accept{node_, outcome_.losses}, kRoundTime));
    audited_ = true;
    co_return false;  // that may have taken long
  }
  co_return co_await remove(cx);
}

void MemberRemoval::note_progress(const Report& report, TimeNs now) {
  const uint64_t left_before = std::exchange(left_, 0);
  for (const module::Shortfall& one : report.shortfalls) left_ += one.lacking.count;
  lacking_ = in_brief(report, &module::Shortfall::lacking, "have to move");
  // The sum falls when a member restarts, or misses a round.
  const uint64_t before = received_bytes_.value_or(report.received_bytes);
  if (left_ < left_before || report.received_bytes > before) progressed_at_ = now;
  moved_bytes_ += report.received_bytes - std::min(before, report.received_bytes);
  received_bytes_ = report.received_bytes;
}

rt::Task<Result<bool>> MemberRemoval::remove(rt::Cx& cx) {
  ASPEN_MODEL_EVENT("replica * clear {}", node_.to_string());
  const Result<bool> was_member = co_await rt::timeout(cx, kStoreAttemptTime, [this](rt::Cx& task) {
    return hosting_.node.remove_from_group(task, node::kStoreGroup, node_);
  });
  if (!was_member) {
    applied_ = std::max(applied_, was_member.error().applied);
    co_return was_member;
  }
  outcome_.was_member |= *was_member;
  co_return true;
}

Error MemberRemoval::refusal(const Report& report) const {
  const std::string remedy = report.immovable.empty()
                                 ? "make another copy"
                                 : fmt::format("copies cannot be moved while {}; fix that", report.immovable);
  return {
      Code::INVALID_ARGUMENT, Applied::NO,
      fmt::format("removing {} would lose data ({}, or accept the loss with --force): {}",
                  node_.short_string(), remedy, in_brief(report, &module::Shortfall::lost, "would be lost"))};
}

}  // namespace aspen::copies
