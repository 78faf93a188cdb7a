#include "core/modules/jobs/board/rules.h"

#include "core/base/mutant.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

Result<Reply> run_batch(Object& object, Board& board, const Batch& batch) {
  Reply reply;
  Weight weight;
  if (batch.author) board.authors.set(*batch.author);
  for (const Operation& operation : batch.operations) {
    if (!weight.add(operation)) return fail(Code::LIMIT_EXCEEDED, "the batch of job operations is too large");
    ASPEN_TRY(Outcome outcome, board.run(operation));
    if (batch.atomic && outcome.refusal) return std::unexpected(*outcome.refusal);
    reply.details.detach(outcome.deliveries);
    reply.outcomes.push_back(std::move(outcome));
  }
  ASPEN_CHECK(board.maintain());
  for (size_t i = 0; i < reply.outcomes.size(); ++i) {
    if (reply.outcomes[i].position == 0) continue;
    // If this very entry has served it, the client must not wait for a later change.
    const Take& take = std::get<Take>(batch.operations[i]);
    ASPEN_TRY(const auto claim, object.find({take.worker.lease, take.waiter}));
    if (claim && !claim->waiting) --reply.outcomes[i].position;
  }
  return reply;
}

Result<Bytes> apply_request(Object& object, const Step& step) {
  ASPEN_TRY(const Request request, codec::decode<Request>(step.body, "job step"));
  Board board(object);
  ASPEN_CHECK(board.load());
  Reply reply;
  if (const auto* batch = std::get_if<Batch>(&request)) {
    ASPEN_TRY(reply, run_batch(object, board, *batch));
  } else if (const auto* until = std::get_if<OwnUntil>(&request)) {
    ASPEN_TRY(reply.outcomes.emplace_back(), board.owners.own(step.claim, *until));
  } else if (!std::holds_alternative<Open>(request)) {
    ASPEN_TRY(reply.outcomes.emplace_back(), board.owners.own(step.claim, std::get_if<OwnInScope>(&request)));
    return codec::encode(reply);
  } else {
    ASPEN_CHECK(board.workers.open(step.claim, std::get<Open>(request)));
  }
  ASPEN_CHECK(board.save());
  return codec::encode(reply);
}

Result<> on_abandoned(Object& object, const Claim& claim) {
  Board board(object);
  ASPEN_CHECK(board.load());
  ASPEN_TRY(const bool owned, board.owners.disown(claim));
  if (!owned) ASPEN_CHECK(board.workers.abandon(claim));
  ASPEN_CHECK(board.maintain());
  return board.save();
}

Result<> on_due(Object& object) {
  Board board(object);
  ASPEN_CHECK(board.load());
  ASPEN_CHECK(board.maintain());
  return board.save();
}

bool adds_work(const Step& step) {
  const Result<Batch> batch = codec::decode<Batch>(step.body, "job step");
  return batch && std::ranges::any_of(batch->operations, is_producer);
}

bool only_removes(const Step& step) {
  const Result<Batch> batch = codec::decode<Batch>(step.body, "job step");
  return batch && std::ranges::all_of(batch->operations, [](const Operation& one) {
           return std::holds_alternative<Cancel>(one) || std::holds_alternative<RemoveSchedule>(one) ||
                  std::holds_alternative<Purge>(one) || std::holds_alternative<Terminate>(one);
         });
}

Result<> authorize_effects(const crypto::Membership& who, const Advance& advance) {
  for (const Change& change : advance.changes) {
    if (!change.effect) continue;
    if (const std::string* kind = kind_named(*change.effect))
      ASPEN_CHECK(who.require(crypto::Permission::job, *kind));
    if (const auto* call = std::get_if<OpenCall>(&*change.effect))
      ASPEN_CHECK(who.require(crypto::Permission::daemon, call->actor));
    if (const Rights* rights = change.child_rights()) ASPEN_CHECK(module::authorize_work(who, *rights));
  }
  return {};
}

// With these, it could give another's job a child or a new payload, which would have that job's rights.
bool acts_as_workflow(const Operation& operation) {
  const auto* finish = std::get_if<Finish>(&operation);
  return std::holds_alternative<Spawn>(operation) || std::holds_alternative<Advance>(operation) ||
         (finish != nullptr && finish->ending == Ending::sleep);
}

std::unexpected<Error> runs_no_workflows() {
  return fail(Code::PERMISSION_DENIED,
              "the ticket of a job with rights runs no workflows; submit them to a worker outside the job");
}

Result<> authorize_operation(const crypto::Membership& who, const Operation& operation) {
  if (who.heritage && acts_as_workflow(operation) && !ASPEN_MUTANT("job-ticket-runs-workflows"))
    return runs_no_workflows();
  if (const auto* spawn = std::get_if<Spawn>(&operation))
    return who.require(crypto::Permission::job, spawn->kind);
  if (const auto* advance = std::get_if<Advance>(&operation)) return authorize_effects(who, *advance);
  if (const auto* confined = std::get_if<SetScheduleWithRights>(&operation))
    return module::authorize_work(who, confined->rights);
  if (schedule_in(operation) != nullptr) return module::authorize_work(who, std::nullopt);
  const auto* submit = std::get_if<Submit>(&operation);
  if (submit == nullptr) return {};
  if (submit->submitter) return fail(Code::PERMISSION_DENIED, "only a member submits a job for another");
  if (!ASPEN_MUTANT("job-rights-unchecked")) ASPEN_CHECK(module::authorize_work(who, submit->rights));
  for (const JobRef& dependency : submit->after)
    ASPEN_CHECK(who.require(crypto::Permission::job, dependency.kind));
  return {};
}

bool is_empty_kind(BytesView bytes) {
  const Result<State> state = State::decode(bytes);
  return state && state->schedules + state->expiries.size == 0 && !state->paused() &&
         std::ranges::max(state->counts) == 0;
}

std::optional<Bytes> shrink_kind(BytesView bytes, const Object::Space& space) {
  const Result<State> state = State::decode(bytes);
  if (!state || !keeps_too_much(*state, space)) return std::nullopt;
  return codec::encode(Batch{});
}

Result<bool> erase_kind(Object& object) {
  Board board(object);
  ASPEN_CHECK(board.load());
  return board.erase();
}

}  // namespace
}  // namespace aspen::coord::board

namespace aspen::coord {

const Rules kJobBoardRules{board::apply_request, board::on_abandoned, board::on_due,
                           board::adds_work,     board::only_removes, board::erase_kind,
                           board::is_empty_kind, board::shrink_kind,  &board::kMending};

Result<> authorize_dependencies(const crypto::Membership& who, const Step& step) {
  const auto request = codec::decode<board::Request>(step.body, "job step").value_or(board::Batch{});
  if (const auto* offer = std::get_if<board::Open>(&request);
      offer != nullptr && offer->workflow && who.heritage)
    return board::runs_no_workflows();
  if (const auto* batch = std::get_if<board::Batch>(&request)) {
    for (const board::Operation& one : batch->operations) ASPEN_CHECK(board::authorize_operation(who, one));
  }
  return {};
}

std::optional<Bytes> job_step_with_author(const Step& step, const std::function<module::Author()>& author) {
  Result<board::Batch> batch = codec::decode<board::Batch>(step.body, "job step");
  if (!batch || std::ranges::none_of(batch->operations, board::needs_author)) return std::nullopt;
  batch->author.emplace(author());
  return codec::encode(*batch);
}

bool is_idle_worker_step(const Step& step, const Header& header) {
  const auto routine = [](const board::Operation& operation) {
    const auto* finish = std::get_if<board::Finish>(&operation);
    return finish != nullptr ? finish->ending == board::Ending::success
                             : std::holds_alternative<board::Take>(operation);
  };
  const Result<board::Batch> batch = codec::decode<board::Batch>(step.body, "job step");
  if (!batch || !std::ranges::all_of(batch->operations, routine)) return false;
  const Result<board::State> state = board::State::decode(header.state);
  return state && state->count(board::Status::ready) == 0 && state->count(board::Status::blocked) == 0;
}

}  // namespace aspen::coord
