#include "core/kv_service/step_service.h"

#include "core/kv/extension.h"
#include "core/module/object_name.h"
#include "core/module/system_store.h"

namespace aspen::node {
namespace {

bool is_job_row(BytesView key) {
  return key.starts_with(module::system_key(module::Area::job, {}));
}

// An idle job worker's step may linger too, but not while a client waits for some job: it may be the result.
bool may_be_awaited(const kv::Op& step, const auto& waits) {
  if (!step.key.starts_with(module::kJobKindMark)) return false;
  const auto first = waits.lower_bound(module::system_key(module::Area::job, {}));
  return first != waits.end() && is_job_row(first->first);
}

}  // namespace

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
    if (is_job_row(request.key)) {
      ASPEN_CHECK(
          authorize_read(replica_.schema(), caller, request.key, request.key + '\0', kv::Keyspace::system));
    } else {
      ASPEN_TRY(const BytesView name, replica_.machine().extension()->awaited_name(request.key));
      ASPEN_CHECK(module::ObjectName(name).authorize(*caller.ticket));
    }
    ASPEN_TRY(const kv::GetReply now, read(request.key));
    if (now.revision < request.revision) {
      return fail(Code::UNAVAILABLE, "this member has not applied revision {} yet", request.revision);
    }
    if (const auto grant = unconfirmed_.find(request.key); grant != unconfirmed_.end()) {
      if (grant->second.until == kNever) return fail(Code::OVERLOADED, "the grant is being recalled");
      unconfirmed_.erase(grant);
    }
    if (now.record && now.record->mod_revision <= request.revision) {
      if (is_job_row(request.key)) propose_lingering();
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

std::optional<kv::Op> StepService::recall_step(const Bytes& key) const {
  const Result<kv::GetReply> now = read(key);
  if (!now || !now->record) return std::nullopt;
  return replica_.machine().extension()->recall(key, now->record->value);
}

// Runs before the core counts the entries as applied, so leads() implies that they are of this term.
void StepService::on_signal(const Bytes& key) {
  if (key.empty()) {
    if (leads()) due_.arm(executor_.now());
    return;
  }
  if (recall_step(key))
    unconfirmed_.try_emplace(key, replica_.driver().core().term(), executor_.now() + kConfirmTime);
  answer(key);
}

void StepService::recall_unconfirmed() {
  std::vector<Bytes> late;
  for (const auto& [key, grant] : unconfirmed_) {
    if (grant.until <= executor_.now()) late.push_back(key);
  }
  for (const Bytes& key : late) {
    Unconfirmed& grant = unconfirmed_.at(key);
    std::optional<kv::Op> step = recall_step(key);
    if (step && grant.term == replica_.driver().core().term()) {
      grant.until = kNever;
      propose_own(*std::move(step), [this, key](bool /*applied*/) { unconfirmed_.erase(key); });
    } else {
      unconfirmed_.erase(key);
    }
  }
}

void StepService::propose(const kv::Transaction& transaction, Bytes command, Answer answer,
                          raft::Driver::Adds adds) {
  const std::vector<kv::Op>& ops = transaction.then;
  if (alive_ && adds == raft::Driver::Adds::nothing && ops.size() == 1 && ops[0].kind == kv::Op::Kind::step &&
      leads() && !may_be_awaited(ops[0], waits_) &&
      replica_.machine().extension()->can_linger(replica_.machine(), ops[0])) {
    if (lingering_.empty()) linger_.arm(executor_.now() + kLingerTime);
    lingering_.emplace_back(std::move(command), std::move(answer));
    return;
  }
  if (!lingering_.empty()) propose_lingering();
  replica_.driver().propose(std::move(command), std::move(answer), adds);
}

void StepService::propose_lingering() {
  linger_.disarm();
  for (auto& [command, answer] : std::exchange(lingering_, {}))
    replica_.driver().propose(std::move(command), std::move(answer), raft::Driver::Adds::nothing);
}

void StepService::propose_own(kv::Op step, std::move_only_function<void(bool)> done) {
  kv::Command command{.transaction = {.then = {std::move(step)}}, .keyspace = kv::Keyspace::system};
  if (replica_.machine().cluster_version() >= kv::kClusterVersionAgeing)
    command.objects_bytes_max = replica_.objects_bytes_max(command).value_or(0);
  auto on_reply = [alive = std::weak_ptr(alive_),
                   done = std::move(done)](const Result<Bytes>& reply) mutable {
    if (!alive.expired()) done(reply && kv::decode_write_reply(*reply));
  };
  replica_.driver().propose(kv::encode(command), std::move(on_reply), raft::Driver::Adds::nothing);
}

void StepService::tick_when_due() {
  due_.disarm();
  const kv::StateMachine& machine = replica_.machine();
  if (ticking_ || !leads() || machine.cluster_version() < kv::kClusterVersionSteps) return;
  const Result<WallNs> due = machine.next_due();
  if (!due) return replica_.driver().read_failed(due.error());
  if (const WallNs now = replica_.driver().stamp(); *due > now) {
    // run() looks again for what is due later, and so follows a wall clock that jumps.
    if (*due - now < kSecond) due_.arm(executor_.now() + std::max(*due - now, kMillisecond));
    return;
  }
  ticking_ = true;
  propose_own(machine.extension()->tick(), [this](bool applied) {
    ticking_ = false;
    if (applied) due_.arm(executor_.now());
  });
}

void StepService::delete_empty_objects() {
  constexpr DurationNs kPeriod = 250 * kMillisecond;
  if (executor_.now() < next_look_ || !leads() ||
      replica_.machine().cluster_version() < kv::kClusterVersionAgeing)
    return;
  next_look_ = executor_.now() + kPeriod;
  const Result<std::vector<kv::Op>> deletions = empty_objects_.next();
  if (!deletions || deletions->empty()) return;
  next_look_ = kNever;
  propose_own({.kind = kv::Op::Kind::transaction, .nested = {{.then = *deletions}}},
              [this](bool /*applied*/) { next_look_ = 0; });
}

rt::Task<Result<>> StepService::run(rt::Cx& cx) {
  replica_.driver().use_log_clock();
  replica_.machine().on_signals([this](const std::vector<Bytes>& keys) {
    for (const Bytes& key : keys) on_signal(key);
  });
  while (co_await cx.sleep_until(next_multiple(cx.now(), LeaseKeeper::kTickPeriod))) {
    std::vector<Bytes> over;
    const TimeNs until = leads() ? cx.now() : kNever;
    for (const auto& [key, wait] : waits_) {
      if (wait.until <= until) over.push_back(key);
    }
    for (const Bytes& key : over) answer(key);
    recall_unconfirmed();
    tick_when_due();
    delete_empty_objects();
  }
  replica_.machine().on_signals(nullptr);
  alive_.reset();
  propose_lingering();
  due_.disarm();
  co_return cx.checkpoint();
}

}  // namespace aspen::node
