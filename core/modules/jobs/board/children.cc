#include "core/modules/jobs/board/children.h"

#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kChildrenPerScan = 16;

Mail outcome_of(const std::string& id, const JobRow& child) {
  if (child.status == Status::succeeded) return {.value = child.result, .blob = child.blob};
  if (child.status == Status::failed) return {.error = fmt::format("job {} failed: {}", id, child.error)};
  return {.error = fmt::format("job {} was cancelled", id)};
}

}  // namespace

Result<Outcome> Children::run(const Spawn& spawn) {
  if (const Result<> valid = module::check_name("job kind", spawn.kind); !valid)
    return Outcome{valid.error()};
  ASPEN_TRY(std::optional<JobRow> job, board_.workers.find_running(spawn.receipt));
  if (!job) return attempt_is_over(tables_.name(spawn.receipt.id));
  if (!job->workflow) return Outcome{Error(Code::INVALID_ARGUMENT, "only a workflow has children")};
  ASPEN_TRY(auto known, tables_.read<StepRow>(tables_.key(Table::step, sortable(job->id) + spawn.key)));
  if (known && known->value.data.size() > kTextBytesMax)
    return Outcome{Error(Code::INVALID_ARGUMENT, "the step has not started a child")};
  if (known) return with_step(std::move(known->value));
  if (job->steps >= kStepsMax || job->extra_bytes > kJobBytesMax) return Outcome{too_many_steps()};

  ASPEN_TRY(Outcome added, add_child(*job, {spawn.kind, spawn.payload, spawn.policy}));
  if (added.refusal) return added;
  Value id{JobRef{spawn.kind, added.first_id}.to_string()};
  ASPEN_CHECK(board_.flows.store_step(*job, spawn.key, id));
  ASPEN_CHECK(tables_.store(*job));
  return with_step(std::move(id));
}

Result<Outcome> Children::add_child(JobRow& job, const StartChild& child) {
  ASPEN_TRY(InputRow input, board_.details.read_input(job));
  Submit submit{{child.payload.data}, child.payload.json, child.policy};
  if (!input.headers.empty()) submit.headers.emplace(std::move(input.headers));
  ASPEN_TRY(std::optional<Error> refusal, board_.rights.pass_rights(job, child, submit));
  if (refusal) return Outcome{std::move(refusal)};
  ASPEN_TRY(Board * board, board_.board_of(child.kind));
  ASPEN_TRY(Outcome added, board->submissions.add_jobs(submit, 0));
  if (added.refusal) return added;
  ASPEN_TRY(JobRow row, board->tables.require(added.first_id));
  ASPEN_CHECK(adopt_child(job, *board, std::move(row)));
  return added;
}

Result<> Children::adopt_child(JobRow& job, Board& board, JobRow child) {
  const Bytes dependent =
      board.tables.key(Table::dependent, sortable(child.id) + sortable(child.dependents++));
  ASPEN_CHECK(board.tables.object.put(dependent, codec::encode(JobRef{tables_.kind, job.id})));
  ASPEN_CHECK(board.tables.store(child));
  ASPEN_CHECK(board_.holds.hold_for_child(job, {board.tables.kind, child.id}));

  ASPEN_TRY(FlowRow flow, board_.flows.read_flow(job));
  ++flow.children;
  ASPEN_CHECK(board_.flows.store_flow(job, flow));
  return object_.put(tables_.key(Table::flow, child_prefix(job.id) + board.tables.name(child.id)), {});
}

Result<> Children::apply(JobRow& job, const RejoinChild& rejoin, Entry& entry) {
  const std::string id = rejoin.child.to_string();
  entry.value = {id};
  ASPEN_TRY(const auto unfinished, object_.get(tables_.key(Table::flow, child_prefix(job.id) + id)));
  if (unfinished || id == tables_.name(job.id)) return {};
  ASPEN_TRY(Board * board, board_.board_of(rejoin.child.kind));
  ASPEN_TRY(std::optional<JobRow> child, board->tables.find(rejoin.child.id));
  if (child && child->ended() && child->status != Status::succeeded) {
    ASPEN_CHECK(board->management.run(Retry{child->id}));
    ASPEN_TRY(child, board->tables.find(rejoin.child.id));
  }
  if (child && !child->ended()) return adopt_child(job, *board, *std::move(child));
  if (rejoin.instead && (!child || child->status != Status::succeeded)) {
    entry.value = {};
    StartChild again = *rejoin.instead;
    again.kind = rejoin.child.kind;
    return apply(job, again, entry);
  }
  if (child) return post_outcome(job, id, outcome_of(id, *child));
  entry.set_error(no_such_job(rejoin.child));
  return {};
}

Result<> Children::collect_child(JobRow& job, const std::string& child, Mail outcome) {
  ASPEN_TRY(FlowRow flow, board_.flows.read_flow(job));
  --flow.children;
  ASPEN_CHECK(board_.flows.store_flow(job, flow));
  ASPEN_CHECK(object_.erase(tables_.key(Table::flow, child_prefix(job.id) + child)));
  return post_outcome(job, child, std::move(outcome));
}

Result<> Children::post_outcome(JobRow& job, const std::string& child, Mail outcome) {
  const size_t size = outcome.value.data.size();
  if (size > kInlineResultBytesMax && job.extra_bytes + size > kJobBytesMax / 2) {
    outcome.value.data.clear();
    outcome.blob = kResultInRow;
  }
  tables_.bytes += size;
  return board_.workflows.post(job, child_mailbox(child), std::move(outcome));
}

Result<> Children::on_child_ended(uint64_t id, const std::string& child_id, const JobRow& child) {
  if (!tables_.keeps_details()) return {};
  ASPEN_TRY(const auto unfinished, object_.get(tables_.key(Table::flow, child_prefix(id) + child_id)));
  if (!unfinished) return {};
  ASPEN_TRY(JobRow job, tables_.require(id));
  // An ended job's size is fixed once its timer has fired.
  if (job.ended() && job.timer == 0) return {};
  ASPEN_CHECK(collect_child(job, child_id, outcome_of(child_id, child)));
  return tables_.store(job);
}

// Only a timer calls it, because a sibling never reaches back.
Result<bool> Children::cancel_children(JobRow& job) {
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(job));
  if (flow.children == 0 || ASPEN_MUTANT("workflow-leaves-children")) return true;
  const Bytes prefix = tables_.key(Table::flow, child_prefix(job.id));
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kChildrenPerScan));
  for (const kv::KeyRecord& row : rows) {
    const std::string id = row.key.substr(prefix.size());
    ASPEN_TRY(const JobRef reference, JobRef::parse(id));
    ASPEN_TRY(Board * board, board_.board_of(reference.kind));
    ASPEN_CHECK(board->lifecycle.run(Cancel{reference.id}));
    ASPEN_TRY(const std::optional<JobRow> child, board->tables.find(reference.id));
    ASPEN_CHECK(collect_child(job, id, outcome_of(id, child.value_or(JobRow()))));
  }
  return rows.empty();
}

Result<> Children::apply(JobRow& job, const StartChild& child, Entry& entry) {
  ASPEN_TRY(const Outcome added, add_child(job, child));
  if (added.refusal) {
    entry.set_error(*added.refusal);
  } else {
    entry.value = {JobRef{child.kind, added.first_id}.to_string()};
  }
  return {};
}

Result<> Children::apply(JobRow& job, const CancelChild& cancel, Entry& /*entry*/) {
  ASPEN_TRY(const auto unfinished,
            object_.get(tables_.key(Table::flow, child_prefix(job.id) + cancel.child.to_string())));
  if (!unfinished) return {};
  ASPEN_TRY(Board * board, board_.board_of(cancel.child.kind));
  ASPEN_CHECK(board->lifecycle.run(Cancel{cancel.child.id}));
  return {};
}

}  // namespace aspen::coord::board
