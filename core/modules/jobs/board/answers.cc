#include "core/modules/jobs/board/answers.h"

#include "core/base/mutant.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {

Result<Outcome> Answers::run(const Ask& ask) {
  ASPEN_TRY(Outcome sent, board_.workflows.run(ask.signal));
  if (sent.refusal) return sent;
  ASPEN_TRY(JobRow job, tables_.require(ask.signal.id));
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(job));
  job.extra_bytes += kExtraRowBytes;
  ASPEN_CHECK(object_.put(tables_.key(Table::flow, request_key(job.id, flow.last_mail)), {}));
  ASPEN_CHECK(tables_.store(job));
  return Outcome{.first_id = flow.last_mail};
}

Result<> Answers::apply(JobRow& job, const Answer& /*answer*/, Entry& entry) {
  const Bytes answer =
      codec::encode(Mail{.time = object_.now(),
                         .value = std::exchange(entry.value, {}),
                         .error = std::string(cut_text(std::exchange(entry.text, {}), kTextBytesMax))});
  // The entry has the low bits of the number, and fewer mails than those can count are ever pending.
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(job));
  const uint64_t number = flow.last_mail - static_cast<uint32_t>(flow.last_mail - entry.turn);
  const Bytes mark = tables_.key(Table::flow, request_key(job.id, number));
  ASPEN_TRY(const std::optional<Bytes> pending, object_.get(mark));
  if (!pending) return {};
  ASPEN_CHECK(erase_old_answers(job));
  ASPEN_CHECK(object_.erase(mark));
  const Bytes row = tables_.key(Table::flow, answer_prefix(job.id) + sortable(number));
  job.extra_bytes += answer.size();
  object_.signal(mark);
  return object_.put(row, answer);
}

// Two for each new one, so that they can become fewer.
Result<> Answers::erase_old_answers(JobRow& job) {
  const Bytes prefix = tables_.key(Table::flow, answer_prefix(job.id));
  ASPEN_TRY(const auto oldest, object_.scan(prefix, prefix_end(prefix), 2));
  for (const kv::KeyRecord& row : oldest) {
    ASPEN_TRY(const Mail answer, codec::decode<Mail>(row.record.value, "answer"));
    const bool is_needed = object_.now() - answer.time < kAnswerTime && job.extra_bytes < kJobBytesMax / 2;
    if (is_needed || answer.time == object_.now() || ASPEN_MUTANT("run-keeps-answers")) break;
    job.extra_bytes -= kExtraRowBytes + row.record.value.size();
    ASPEN_CHECK(object_.erase(row.key));
  }
  return {};
}

}  // namespace aspen::coord::board
