// The part of Turns that answers requests, and judges how a signal's handler has ended.
//
// An answer follows from stored events, so a replay comes to the same one. It is stored like a new command:
// after its turn has been checked, and after the events that led to it.
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/runs/turns.h"

namespace aspen::jobs {

void Turns::reply(Completion completion, uint64_t cause) {
  Issued* one = open_commands_.find(completion.command);
  if (ended_ || options_.reviews || one == nullptr || !one->command.is_handled) return;
  const std::string& name = one->command.name;
  const Issued* failed = open_commands_.find(cause);
  const bool is_recorded = failed != nullptr && failed->record != nullptr && failed->record->last_event &&
                           scope_.events[*failed->record->last_event].entry.kind == EntryKind::outcome &&
                           !has_value(*failed);
  if (completion.end == TryEnd::failed && !(is_recorded && one->request != 0))
    return pause_for_error(fmt::format("the handler of the signal {} has failed: {}", name, completion.text));
  if (completion.end != TryEnd::returned) {
    if (one->request == 0 && turn_ > stored_events_)
      warnings_.push_back(fmt::format("the handler of the signal {} refuses it: {}", name, completion.text));
    return answer(*one, {}, completion.text.empty() ? "its handler refuses it" : std::move(completion.text));
  }
  const size_t bytes = completion.value.data.size();
  if (bytes <= board::kInlineResultBytesMax) return answer(*one, std::move(completion.value), "");
  answer(*one, {},
         fmt::format(
             "its handler has run, but the result is {} bytes; at most {}; return a blob's digest instead",
             bytes, board::kInlineResultBytesMax));
}

void Turns::answer(Issued& one, Value value, std::string refusal) {
  const uint32_t request = std::exchange(one.request, 0);
  if (request == 0 || options_.reviews || log_.has_answered(request)) return;
  answers_.push_back({.kind = EntryKind::note,
                      .key = std::string(board::kAnswerKey),
                      .turn = request,
                      .value = std::move(value),
                      .text = std::string(board::cut_text(refusal, board::kTextBytesMax))});
}

void Turns::store_answers() {
  for (Entry& entry : std::exchange(answers_, {}))
    log_.require(log_.append({std::move(entry), board::Answer()}));
}

void Turns::pause_for_error(std::string_view error) {
  diverge(fmt::format("{}{}; deploy other code, or cancel the job to compensate its steps",
                      board::kRaisedMark, board::cut_text(error, kPauseErrorBytesMax)));
}

}  // namespace aspen::jobs
