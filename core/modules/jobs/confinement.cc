// A worker's part in the rights of a job (board/rights.h). Its handler enforces the paths and the secrets.
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {
namespace {

constexpr DurationNs kSubmitterCheckPeriod = 100 * kMillisecond;

}  // namespace

std::string Worker::store_name() const {
  return services_.context.named != nullptr ? services_.context.named->name : "";
}

Result<> Worker::check_rights(const Attempt& attempt) const {
  const board::AttemptRights& granted = *attempt.delivery.rights;
  if (granted.revoked || services_.tickets()->is_revoked(granted.row.submitter))
    return aspen::fail(Code::PERMISSION_DENIED, "{}", board::kRevokedCause);
  ASPEN_TRY(const crypto::AllowList ceiling, board::allow_in_store(options_.allow, store_name()));
  ASPEN_CHECK(board::require_within(ceiling, granted.row.rights, store_name()));
  return board::require_rights(services_.context.identity.membership, granted.row.rights, store_name(),
                               "worker's");
}

void Worker::grant_rights(Attempt& attempt) {
  const board::RightsRow& row = attempt.delivery.rights->row;
  Request& request = *attempt.unannounced;
  request.confined = true;
  request.allow = row.rights.allow;
  request.secrets = row.rights.secrets;
  request.paths = row.rights.paths;
  services_.context.background.spawn(
      "job submitter",
      [weak = weak_from_this(), token = request.token,
       submitter = row.submitter](rt::Cx& cx) -> rt::Task<Result<>> {
        for (;;) {
          ASPEN_CO_CHECK(co_await cx.sleep(kSubmitterCheckPeriod));
          const std::shared_ptr<Worker> self = weak.lock();
          const Attempt* running = self != nullptr ? self->find(token) : nullptr;
          if (running == nullptr || running->revoked) co_return Result<>();
          if (!self->services_.tickets()->is_revoked(submitter)) continue;
          self->ask_to_stop(token);
          self->finish(token,
                       {.ending = board::Ending::rejection, .text = std::string(board::kRevokedCause)});
        }
      });
}

Result<std::shared_ptr<revocation::LeasedTicket>> Worker::ticket(uint64_t token) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->revoked) return aspen::fail(code::FENCED, "the attempt is over");
  if (attempt->ticket != nullptr) return attempt->ticket;
  const std::optional<board::AttemptRights>& granted = attempt->delivery.rights;
  if (!granted || granted->row.rights.allow.empty())
    return aspen::fail(Code::INVALID_ARGUMENT, "the job was submitted without `allow`, so it gets no ticket");
  ASPEN_TRY(crypto::AllowList allow, board::allow_in_store(granted->row.rights.allow, store_name()));
  attempt->ticket = services_.tickets()->make_leased(std::move(allow), options_.lease);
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
