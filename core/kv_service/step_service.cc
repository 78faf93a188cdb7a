#include "core/kv_service/step_service.h"

#include "core/kv/extension.h"

namespace aspen::node {

StepService::StepService(rt::Executor& executor, Replica& replica) : executor_(executor), replica_(replica) {}

StepService::~StepService() {
  for (auto& [key, wait] : std::exchange(waits_, {}))
    wait.answer(fail(Code::SHUTDOWN, "the node is closing"));
}

Result<> StepService::check(const kv::Transaction& transaction) const {
  for (const kv::Op* step : kv::steps_of(transaction))
    ASPEN_CHECK(replica_.machine().extension()->check(*step));
  return {};
}

bool StepService::adds_data(const kv::Transaction& transaction) const {
  return std::ranges::any_of(kv::steps_of(transaction), [this](const kv::Op* step) {
    return replica_.machine().extension()->adds_data(*step);
  });
}

bool StepService::leads() const {
  const raft::Driver& driver = replica_.driver();
  return !driver.failure() && !driver.replacing() && driver.core().reigns();
}

Result<kv::GetReply> StepService::read(const Bytes& key) const {
  if (!leads()) return fail(Code::NOT_LEADER, "this member is not the leader");
  return replica_.machine().get({.key = key}, kv::Keyspace::system);
}

void StepService::wait(const Caller& caller, BytesView body, Answer answer) {
  const auto begin = [&]() -> Result<> {
    ASPEN_TRY(kv::GetRequest request, kv::decode_get_request(body));
    ASPEN_TRY(const BytesView name, replica_.machine().extension()->awaited_name(request.key));
    ASPEN_CHECK(caller.ticket->require(crypto::Permission::coordinate, name));
    ASPEN_TRY(const kv::GetReply now, read(request.key));
    if (now.revision < request.revision) {
      return fail(Code::UNAVAILABLE, "this member has not applied revision {} yet", request.revision);
    }
    if (now.record && now.record->mod_revision <= request.revision) {
      waits_.emplace(std::move(request.key), Wait{executor_.now() + kWaitTimeMax, std::move(answer)});
    } else {
      answer(kv::encode(now));
    }
    return {};
  };
  if (Result<> begun = begin(); !begun) answer(std::unexpected(std::move(begun).error()));
}

void StepService::answer(const Bytes& key) {
  while (auto wait = waits_.extract(key)) {
    const Result<kv::GetReply> now = read(key);
    wait.mapped().answer(now ? Result<Bytes>(kv::encode(*now)) : std::unexpected(now.error()));
  }
}

void StepService::tick_when_due() {
  due_.disarm();
  const kv::StateMachine& machine = replica_.machine();
  if (ticking_ || !leads() || machine.cluster_version() < kv::kClusterVersionSteps) return;
  const Result<WallNs> due = machine.next_due();
  if (!due) return replica_.driver().storage_failed(due.error());
  if (const WallNs now = replica_.driver().stamp(); *due > now) {
    // run() looks again for what is due later, and so follows a wall clock that jumps.
    if (*due - now < kSecond) due_.arm(executor_.now() + std::max(*due - now, kMillisecond));
    return;
  }
  ticking_ = true;
  const kv::Command tick{.transaction = {.then = {machine.extension()->tick()}},
                         .keyspace = kv::Keyspace::system};
  auto done = [this, alive = std::weak_ptr(alive_)](const Result<Bytes>& reply) {
    if (alive.expired()) return;
    ticking_ = false;
    if (reply && kv::decode_write_reply(*reply)) due_.arm(executor_.now());
  };
  replica_.driver().propose(kv::encode(tick), std::move(done), raft::Driver::Adds::nothing);
}

rt::Task<Result<>> StepService::run(rt::Cx& cx) {
  replica_.driver().use_log_clock();
  replica_.machine().on_signals([this](const std::vector<Bytes>& keys) {
    for (const Bytes& key : keys) answer(key);
    if (leads() && std::ranges::any_of(keys, &Bytes::empty)) due_.arm(executor_.now());
  });
  while (co_await cx.sleep_until(next_multiple(cx.now(), LeaseKeeper::kTickPeriod))) {
    std::vector<Bytes> over;
    const TimeNs until = leads() ? cx.now() : kNever;
    for (const auto& [key, wait] : waits_) {
      if (wait.until <= until) over.push_back(key);
    }
    for (const Bytes& key : over) answer(key);
    tick_when_due();
  }
  replica_.machine().on_signals(nullptr);
  alive_.reset();
  due_.disarm();
  co_return cx.checkpoint();
}

}  // namespace aspen::node
