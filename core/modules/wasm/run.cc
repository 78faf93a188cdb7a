#include "core/modules/wasm/run.h"

#include "core/base/codes.h"
#include "core/base/log.h"
#include "core/base/printable.h"
#include "core/modules/wasm/process.h"

namespace aspen::wasm {
namespace {

rt::Task<Result<Output>> run_family(rt::Cx& cx, Run& run, Grant grant, RunRequest request,
                                    Surroundings around) {
  ASPEN_CO_TRY(Sandbox::Guest guest, run.facilities.sandbox.admit(run.code, grant.memory_bytes, false));
  guest->wasi().surround(std::move(around));
  const DurationNs time_limit = grant.time_limit;
  Process first(run, std::move(grant), {});
  std::optional<Result<Output>> outcome;
  rt::Region region(cx);
  actor::System system(region);
  const Result<actor::ActorId> id = system.spawn(
      "guest",
      [&](actor::Self& self) -> rt::Task<Result<>> {
        outcome = co_await first.execute(self, std::move(guest), std::move(request.entry),
                                         std::move(request.input));
        co_return *outcome ? Result<>() : std::unexpected(outcome->error());
      },
      Process::spawn_options());
  bool overdue = false;
  rt::Timer timer(cx.executor(), [&] {
    overdue = true;
    region.cancel({rt::CancelKind::timeout, "the guest reached its time limit"});
  });
  timer.arm(cx.after(time_limit));
  Result<actor::ExitReason> reason = id ? Result<actor::ExitReason>() : std::unexpected(id.error());
  if (id) reason = co_await system.wait(cx, *id);
  timer.disarm();
  if (system.size() > 0) region.cancel({rt::CancelKind::shutdown, "the run has ended"});
  co_await system.close();
  co_await region.close();

  if (outcome && *outcome) co_return *std::move(outcome);
  ASPEN_CO_CHECK(cx.checkpoint());
  if (overdue) {
    co_return fail(Code::LIMIT_EXCEEDED, "the guest ran for its time limit of {} ms; raise `time_limit`",
                   time_limit / kMillisecond);
  }
  ASPEN_CO_CHECK(reason);
  if (outcome && outcome->error().message == reason->text) co_return *std::move(outcome);
  co_return fail(code::REMOTE_ERROR, "an instance that the guest is linked to ended: {}",
                 reason->text.empty() ? reason->to_string() : reason->text);
}

}  // namespace

void GuestLog::add(BytesView line) {
  if (++lines_ > kLogLinesMax) return;
  const std::string text = printable_message(line.substr(0, kTextBytesMax));
  sink_ ? sink_(text) : log(LogLevel::info, "guest {}: {}", name_, text);
}

rt::Task<Result<Output>> run_guest(rt::Cx& cx, Facilities& facilities, std::string_view name,
                                   RunRequest request, GuestLog log, uint64_t& fuel,
                                   std::optional<std::vector<std::string>> secrets) {
  ASPEN_CO_TRY(Grant grant, parse_grant(request.terms));
  ASPEN_CO_TRY(grant, narrow(std::move(grant), facilities.ceiling, "the host"));
  ASPEN_CO_CHECK(module::check_name("the guest's function", request.entry));
  ASPEN_CO_TRY(Surroundings around,
               surround(name, request.launch.value_or(Launch{}), facilities.directories));
  ASPEN_CO_TRY(auto code, co_await facilities.sandbox.compile(cx, request.digest));
  request.entry = code->outline.entry_for(request.entry);
  Run run{facilities,       std::move(log), std::move(code), {grant.fuel}, {around.args, around.env},
          grant.time_limit, grant.children};
  run.confined = secrets.has_value();
  if (secrets) around.env.insert(around.env.end(), secrets->begin(), secrets->end());
  Result<Output> output =
      co_await run_family(cx, run, std::move(grant), std::move(request), std::move(around));
  fuel = run.tank.used;
  facilities.sandbox.count(name, fuel, output.has_value());
  co_return output;
}

}  // namespace aspen::wasm
