// The part of Jobs that the workers of workflows call, if they take turns.
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/runs/run.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {

std::shared_ptr<Run> Jobs::find_run(uint64_t worker, uint64_t token) const {
  Worker* found = find_worker(worker);
  return found != nullptr ? found->find_run(token) : nullptr;
}

void Jobs::issue(uint64_t worker, uint64_t token, uint64_t command, CommandKind kind, std::string name,
                 std::string target, std::string id, Bytes data, bool json, DurationNs duration,
                 bool compensable, bool concurrent, Timing timing, uint32_t branch, std::string place) {
  if (const std::shared_ptr<Run> run = find_run(worker, token)) {
    return run->issue({command,
                       kind,
                       std::move(name),
                       std::move(target),
                       std::move(id),
                       {std::move(data), json},
                       duration,
                       compensable,
                       concurrent,
                       timing,
                       branch,
                       std::move(place)});
  }
  if (Worker* found = find_worker(worker); found != nullptr && timing == Timing::race)
    found->accuse(token, place);
}

void Jobs::configure(uint64_t worker, uint64_t token, uint64_t command, int64_t priority,
                     std::vector<std::string> tags, uint32_t attempts_max, DurationNs backoff,
                     DurationNs attempt_timeout, DurationNs retention) {
  if (const std::shared_ptr<Run> run = find_run(worker, token))
    run->configure(command, {priority, std::move(tags), attempts_max, backoff, attempt_timeout, retention});
}

void Jobs::confine(uint64_t worker, uint64_t token, uint64_t command, std::vector<std::string> allow,
                   std::vector<std::string> secrets, std::vector<std::string> paths) {
  if (const std::shared_ptr<Run> run = find_run(worker, token))
    run->confine(command, {std::move(allow), std::move(secrets), std::move(paths)});
}

void Jobs::set_cancel_grace(uint64_t worker, uint64_t token, uint64_t command, DurationNs grace) {
  if (const std::shared_ptr<Run> run = find_run(worker, token)) run->set_cancel_grace(command, grace);
}

void Jobs::change(uint64_t worker, uint64_t token, uint64_t command, Change change, std::string reason) {
  if (const std::shared_ptr<Run> run = find_run(worker, token))
    run->change(command, change, std::move(reason));
}

void Jobs::complete(uint64_t worker, uint64_t token, uint64_t command, uint32_t number, TryEnd end,
                    Bytes data, bool json, std::string text) {
  if (const std::shared_ptr<Run> run = find_run(worker, token))
    run->complete({command, number, end, {std::move(data), json}, std::move(text)});
}

void Jobs::reply(uint64_t worker, uint64_t token, uint64_t command, TryEnd end, uint64_t cause, Bytes data,
                 bool json, std::string text) {
  if (const std::shared_ptr<Run> run = find_run(worker, token))
    run->reply({command, 0, end, {std::move(data), json}, std::move(text)}, cause);
}

void Jobs::end(uint64_t worker, uint64_t token, bool failed, uint64_t cause) {
  if (const std::shared_ptr<Run> run = find_run(worker, token)) run->end(failed, cause);
}

module::Ordered<std::vector<Action>> Jobs::turn(uint64_t worker, uint64_t token) {
  if (const std::shared_ptr<Run> run = find_run(worker, token)) return run->turn();
  const Worker* found = find_worker(worker);
  if (found == nullptr || found->options().turns)
    return module::ready<std::vector<Action>>(std::vector<Action>(1));
  return module::ready<std::vector<Action>>(
      aspen::fail(Code::INVALID_ARGUMENT, "start the worker with the options workflow and turns"));
}

}  // namespace aspen::jobs
