// Names an Instance's callbacks in the store before they run; see blame.h.
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/trouble.h"

namespace aspen::daemon {

rt::Task<Result<>> Instance::probe(rt::Cx& cx, Callback callback, uint64_t position, module::Ordered<> body) {
  const Suspect suspect = next_attempt(from_.record, callback, position);
  const bool decisive = suspect.attempts >= deaths_max(settings());
  if (decisive) shared_turn_.reset();
  ProbeGate::Turn turn = shared_turn_;
  if (!turn) {
    ASPEN_CO_TRY(turn, co_await services_.probe_gate.take(cx, decisive));
  }
  ASPEN_CO_CHECK(cx.checkpoint());
  if (!decisive) shared_turn_ = turn;
  ASPEN_CO_CHECK(co_await name_suspect(cx, callback, suspect));
  const auto give_way = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await services_.probe_gate.wait_until_wanted(task));
    ASPEN_CO_CHECK(co_await name_suspect(task, callback, {position, suspect.attempts - 1, false}));
    turn.reset();
    co_return co_await until(task, [] { return false; });
  };
  auto running = decisive ? first_of(cx, std::move(body), give_way) : body(cx);
  const Result<> outcome = co_await std::move(running);
  // The next input's name replaces this one's.
  if (decisive || callback != Callback::process) ASPEN_CO_CHECK(co_await name_suspect(cx, callback, {}));
  co_return outcome;
}

// A copy writes as long as its daemon has the same owner.
rt::Task<Result<>> Instance::name_suspect(rt::Cx& cx, Callback callback, Suspect suspect) {
  const Owner owner = callback == Callback::copy ? from_.owner.value_or(Owner{}) : owner_;
  ASPEN_CO_CHECK(co_await storage_.update(cx, owner, [&](Record& record) {
    suspect_of(record, callback) = suspect;
    if (callback == Callback::process) record.recoveries = 1;
  }));
  suspect_of(from_.record, callback) = suspect;
  co_return Result<>();
}

rt::Task<Result<>> Instance::load_copy(rt::Cx& cx) {
  ASPEN_CO_CHECK(cx.checkpoint());
  if (notes().copy.running && notes().copy.attempts >= deaths_max(settings()))
    co_return fail(code::REMOTE_ERROR, "{}", why_uncopyable(name_, notes()));
  const Result<> loaded = co_await probe(cx, Callback::copy, 0, [this](rt::Cx& task) { return load(task); });
  shared_turn_.reset();
  // The instance has ended, but its host lives.
  if (cx.cancelled()) {
    services_.tasks.spawn("daemon probe", [self = shared_from_this()](rt::Cx& task) -> rt::Task<Result<>> {
      std::ignore = co_await self->name_suspect(task, Callback::copy, {});
      co_return Result<>();
    });
  }
  co_return loaded;
}

rt::Task<Result<>> Instance::investigate(rt::Cx& cx) {
  uint64_t survived = 0;
  uint64_t last = processed();
  for (uint64_t before = UINT64_MAX; std::exchange(before, last) != last;) {
    ASPEN_CO_TRY(const std::vector<Batch> batches, co_await storage_.read_log(cx, last + 1));
    for (const Batch& batch : batches) {
      if (batch.first != last + 1) break;
      last += batch.inputs.size();
      survived = batch.processed;
    }
  }
  survived = std::max(probe_after(from_.record, survived), processed());
  if (survived >= last) co_return Result<>();
  core_.set_gate(survived);
  launch("daemon probe", [=, this](rt::Cx& task) { return probe_inputs(task, last); });
  co_return Result<>();
}

rt::Task<Result<>> Instance::probe_inputs(rt::Cx& cx, uint64_t last) {
  const auto caught_up = [this](rt::Cx& task) {
    return until(task, [this] { return processed() >= core_.gate(); });
  };
  const Suspect earlier = from_.record.suspect;
  ASPEN_CO_CHECK(co_await caught_up(cx));
  for (uint64_t position = core_.gate() + 1; position <= last; ++position) {
    if (position == earlier.position) from_.record.suspect = earlier;
    ASPEN_CO_CHECK(co_await probe(cx, Callback::process, position, [&](rt::Cx& task) {
      core_.set_gate(position);
      advance();
      return caught_up(task);
    }));
  }
  ASPEN_CO_CHECK(co_await name_suspect(cx, Callback::process, {}));
  core_.set_gate(Processor::kOpen);
  advance();
  co_return Result<>();
}

}  // namespace aspen::daemon
