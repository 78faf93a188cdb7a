#include "core/lab/workloads/cart_load.h"

#include <ranges>

#include "core/modules/jobs/engine_worker.h"
#include "core/modules/jobs/runs/run.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kCartQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kCartDrainTime = 240 * kSecond;

jobs::Jobs& carts_at(const Visit& at) {
  return at.engine->modules().get<jobs::Jobs>();
}

// One attempt. The functions fail with SHUTDOWN where the workflow has to stop.
class CartAttempt {
 public:
  CartAttempt(Visit at, jobs::Assignment job) : at_(at), job_(std::move(job)) {}

  rt::Task<Result<jobs::Value>> run(rt::Cx& cx, bool is_broken) {
    Result<jobs::Value> outcome = co_await collect(cx, is_broken);
    if (at_.dead() || (!outcome && outcome.error().code == Code::SHUTDOWN)) co_return outcome;
    job_.jobs.end(job_.worker, job_.request.token, !outcome, 0);
    std::ignore = co_await next_outcome(cx);
    co_return outcome;
  }

 private:
  rt::Task<Result<jobs::Value>> collect(rt::Cx& cx, bool is_broken) {
    jobs::Value items;
    for (bool closes = job_.request.payload == "closes";; closes = false) {
      for (;;) {
        ASPEN_CO_TRY(const jobs::Action item,
                     co_await perform(cx, {.kind = jobs::CommandKind::wait, .name = "add", .duration = 1}));
        if (item.kind != jobs::ActionKind::value) break;
        if (is_broken) co_return fail(Code::IO, "the release is broken");
        ASPEN_CO_CHECK(co_await perform(cx, {.name = "keep", .value = {item.data}}));
        items.data += item.data + ' ';
      }
      if (!closes) break;
      ASPEN_CO_CHECK(co_await perform(cx, {.kind = jobs::CommandKind::close_signals}));
    }
    // A run that has closed its signals may go on for long.
    if (job_.request.payload == "closes")
      ASPEN_CO_CHECK(co_await perform(cx, {.kind = jobs::CommandKind::sleep, .duration = 50 * kMillisecond}));
    co_return items;
  }

  rt::Task<Result<jobs::Action>> perform(rt::Cx& cx, jobs::Command command) {
    command.number = ++commands_;
    if (const auto run = at_.dead() ? nullptr : job_.jobs.find_run(job_.worker, job_.request.token))
      run->issue(std::move(command));
    co_return co_await next_outcome(cx);
  }

  rt::Task<Result<jobs::Action>> next_outcome(rt::Cx& cx) {
    for (bool stays = true; stays && !at_.dead();) {
      const auto actions = co_await job_.jobs.turn(job_.worker, job_.request.token)(cx);
      if (!actions || at_.dead()) break;
      for (const jobs::Action& action : *actions) {
        if (action.is_outcome()) co_return action;
        stays = action.kind != jobs::ActionKind::leave;
        if (action.kind != jobs::ActionKind::run) continue;
        const bool fails = action.attempt == 1 && at_.random.chance(0.05);
        job_.jobs.complete(job_.worker, job_.request.token, action.command, action.number,
                           fails ? jobs::TryEnd::failed : jobs::TryEnd::returned, "", false, "");
      }
    }
    co_return fail(Code::SHUTDOWN, "the workflow stops here");
  }

  Visit at_;
  jobs::Assignment job_;
  uint64_t commands_ = 0;
};

rt::Task<Result<jobs::Value>> run_cart(rt::Cx& cx, Visit at, jobs::Assignment job, bool is_broken) {
  CartAttempt attempt(at, std::move(job));
  co_return co_await attempt.run(cx, is_broken);
}

rt::Task<Result<>> serve_carts(rt::Cx& cx, Visit at, bool is_broken) {
  if (at.dead()) co_return Result<>();
  const jobs::WorkerOptions options{
      .concurrency = 3, .lease = kSecond, .workflow = true, .turns = true, .defaults = "0.4"};
  co_return co_await jobs::run_worker(cx, carts_at(at), "cart", options,
                                      [&](rt::Cx& task, jobs::Assignment job) {
                                        Visit own = at;
                                        own.random = Random(at.random.next());
                                        return run_cart(task, own, std::move(job), is_broken);
                                      });
}

}  // namespace

void CartLoad::visit(Random& random) {
  lab::visit(world_, cluster_, random, "cart user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    const bool adds = at.random.chance(0.7), is_broken = at.random.chance(0.1);
    auto work = adds ? add_items(cx, at) : serve_carts(cx, at, is_broken);
    const Result<> done = co_await std::move(work);
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    if (done.error().code != code::FENCED && done.error().code != Code::UNSUPPORTED)
      world_.violate("carts end", done.error().to_string());
    co_return done;
  });
}

rt::Task<Result<>> CartLoad::add_items(rt::Cx& cx, Visit at) {
  const std::string cart = at.random.chance(0.5) ? "closes" : "polls";
  for (int left = 4; left > 0 && !at.dead(); --left) {
    const std::string item = std::to_string(++last_item_);
    const jobs::SubmitOptions options{.attempts_max = UINT32_MAX,
                                      .backoff = 1,
                                      .retention = coord::board::kDurationMax,
                                      .active_id = cart,
                                      .signal_name = "add",
                                      .signal_value = item};
    ASPEN_CO_TRY(const auto jobs, co_await carts_at(at).submit("cart", {cart}, false, options)(cx));
    if (!at.dead()) acknowledged_[jobs.at(0).id].insert(item);
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  }
  co_return Result<>();
}

rt::Task<Result<>> CartLoad::check(rt::Cx& cx, Visit at) {
  std::set<std::string> seen;
  for (auto [id, missing] : acknowledged_) {
    if (!at.dead())
      std::ignore = co_await carts_at(at).retry(cx, id);  // it is refused unless the run is paused
    if (at.dead()) break;
    ASPEN_CO_TRY(const jobs::Value result, co_await carts_at(at).result(cx, id));
    for (const auto word : std::views::split(result.data, ' ')) {
      const std::string item(word.begin(), word.end());
      missing.erase(item);
      if (!item.empty() && !seen.insert(item).second)
        world_.violate("items are kept", fmt::format("{} has item {} again", id, item));
    }
    if (!missing.empty())
      world_.violate("items are kept", fmt::format("{} has lost item {}", id, *missing.begin()));
  }
  co_return Result<>();
}

rt::Task<Result<>> CartLoad::drain(rt::Cx& cx, Visit at) {
  rt::Region workers(cx);
  workers.spawn("cart worker", [at](rt::Cx& task) { return serve_carts(task, at, false); });
  const Result<> result = co_await check(cx, at);
  workers.cancel({rt::CancelKind::user, "all runs have ended"});
  co_await workers.close();
  co_return result;
}

void CartLoad::finish() {
  world_.run_for(kCartQuietTime);
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    Result<> outcome = co_await drain(cx, at);
    if (!at.dead()) drained_ = std::move(outcome);
    co_return Result<>();
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kCartDrainTime, "cart drain", body);
  for (DurationNs waited = 0; !drained_ && !world_.violation() && waited < 2 * kCartDrainTime;
       waited += kSecond)
    world_.run_for(kSecond);
  if (const Result<> outcome = drained_.value_or(fail(Code::INTERNAL, "the drain did not end")); !outcome)
    world_.violate("carts end", outcome.error().to_string());
}

}  // namespace aspen::lab
