// A worker's part in the rights of a job (board/rights.h). Its handler enforces the paths and the secrets.
#include "core/base/mutant.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {
namespace {

constexpr DurationNs kSubmitterCheckPeriod = 100 * kMillisecond;

}  // namespace

Result<> Worker::check_rights(const board::Rights& stated) const {
  const std::string store = store_name(services_.context);
  ASPEN_TRY(const crypto::AllowList ceiling, module::allow_in_store(options_.allow, store));
  ASPEN_CHECK(module::require_within(ceiling, stated, store));
  return module::require_rights(services_.context.identity.membership, stated, store, "worker's");
}

bool Worker::admit(Attempt& attempt) {
  const uint64_t token = attempt.delivery.receipt.token;
  const std::optional<board::AttemptRights>& granted = attempt.delivery.rights;
  if (!granted && !options_.requires_rights) return true;
  if (granted && end_if_revoked(attempt)) return false;
  Result<> allowed = aspen::fail(
      Code::PERMISSION_DENIED, "its worker runs only jobs with rights; state `allow`, `secrets` or `paths`");
  if (granted) allowed = granted->inherited ? Result<>() : check_rights(granted->row.rights);
  if (!allowed) {
    finish(token, {.ending = board::Ending::rejection, .text = allowed.error().message});
    return false;
  }
  const board::Rights& rights = granted->row.rights;
  Request& request = *attempt.unannounced;
  request.confined = options_.confines;
  request.inherited = request.confined && granted->inherited;
  if (request.confined) request.paths = rights.paths;
  if (granted->inherited) {
    request.ceiling = rights;
  } else {
    request.allow = rights.allow;
    request.secrets = rights.secrets;
  }
  watch_submitter(token);
  return true;
}

void Worker::watch_submitter(uint64_t token) {
  services_.context.background.spawn("job submitter",
                                     [weak = weak_from_this(), token](rt::Cx& cx) -> rt::Task<Result<>> {
                                       for (;;) {
                                         ASPEN_CO_CHECK(co_await cx.sleep(kSubmitterCheckPeriod));
                                         const std::shared_ptr<Worker> self = weak.lock();
                                         Attempt* running = self != nullptr ? self->find(token) : nullptr;
                                         if (running == nullptr || running->revoked) co_return Result<>();
                                         self->end_if_revoked(*running);
                                       }
                                     });
}

// A job with inherited rights may be a workflow, so it is cancelled, and its compensations still run.
bool Worker::end_if_revoked(Attempt& attempt) {
  const board::AttemptRights& granted = *attempt.delivery.rights;
  const board::Receipt receipt = attempt.delivery.receipt;
  if (attempt.delivery.compensating || (granted.inherited && ASPEN_MUTANT("job-heir-outlives-revocation")) ||
      !(granted.revoked || services_.tickets()->is_revoked(granted.row.submitter)))
    return false;
  if (granted.inherited) {
    courier_->send(board::Stop{receipt.id, std::string(board::kRevokedCause)});
    if (attempt.unannounced) finish(receipt.token, {.ending = board::Ending::release});
    return true;
  }
  if (!attempt.unannounced) ask_to_stop(receipt.token);
  finish(receipt.token, {.ending = board::Ending::rejection, .text = std::string(board::kRevokedCause)});
  return true;
}

Result<std::shared_ptr<revocation::LeasedTicket>> Worker::ticket(uint64_t token) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->revoked) return aspen::fail(code::FENCED, "the attempt is over");
  if (attempt->ticket != nullptr) return attempt->ticket;
  const std::optional<board::AttemptRights>& granted = attempt->delivery.rights;
  if (!granted || granted->inherited || granted->row.rights.allow.empty())
    return aspen::fail(Code::INVALID_ARGUMENT, "the job was submitted without `allow`, so it gets no ticket");
  const auto& [rights, submitter] = granted->row;
  ASPEN_TRY(crypto::AllowList allow, module::allow_in_store(rights.allow, store_name(services_.context)));
  crypto::Heritage heritage{submitter.tickets, rights.paths};
  // The first ones are those of the original submitter, and the last ones of earlier attempts.
  heritage.submitter.resize(std::min(heritage.submitter.size(), crypto::Heritage::kTicketsMax));
  attempt->ticket = services_.tickets()->make_leased({std::move(allow), options_.lease, std::move(heritage)});
  return attempt->ticket;
}

void Worker::end_ticket(Attempt& attempt, std::move_only_function<void()> then) {
  services_.context.background.spawn("job ticket end",
                                     [ticket = std::exchange(attempt.ticket, nullptr),
                                      then = std::move(then)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
                                       std::ignore = co_await ticket->end(cx);  // otherwise its lease expires
                                       if (then && !cx.cancelled()) then();
                                       co_return Result<>();
                                     });
}

}  // namespace aspen::jobs
