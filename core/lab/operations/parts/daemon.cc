// An item is an event of a durable daemon, whose state is the list of its events. Every node is a host.
#include "core/lab/operations/part.h"
#include "core/modules/daemon/daemons.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kDaemon = "tally";  // and its kind

rt::Task<Result<>> spawn_daemon(rt::Cx& cx, Visit at) {
  // Random crashes must not be blamed on an event.
  const daemon::SpawnOptions options{.settings = {.attempts_max = daemon::kAttemptsMax}};
  const auto spawned = co_await module_at<daemon::Daemons>(at).spawn_with(cx, kDaemon, kDaemon, options);
  if (!spawned && spawned.error().code != Code::ALREADY_EXISTS) co_return std::unexpected(spawned.error());
  co_return Result<>();
}

rt::Task<Result<>> host_daemons(rt::Cx& cx, Visit at) {
  auto& daemons = module_at<daemon::Daemons>(at);
  ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_kind(cx, kDaemon));
  for (std::map<uint64_t, Bytes> states;;) {
    ASPEN_CO_TRY(const std::vector<daemon::Work> batch, co_await daemons.next_work(cx, registration));
    if (batch.empty()) co_return Result<>();
    for (const daemon::Work& work : batch) {
      const Bytes& state = states[work.instance] += work.data;
      if (work.kind != daemon::WorkKind::destroy)
        daemons.answer(registration, work.id, work.data.empty() ? state : "");
    }
  }
}

rt::Task<Result<>> send_event(rt::Cx& cx, Visit at, Item item) {
  co_return co_await module_at<daemon::Daemons>(at).send(kDaemon, item_text(item))(cx);
}

rt::Task<Result<Items>> audit_daemon(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const Bytes state, co_await module_at<daemon::Daemons>(at).call(kDaemon, "")(cx));
  co_return parse_items(state);
}

}  // namespace

const Part kDaemonPart{.name = "daemon",
                       .set_up = spawn_daemon,
                       .serve = host_daemons,
                       .add = send_event,
                       .audit = audit_daemon};

}  // namespace aspen::lab::operations
