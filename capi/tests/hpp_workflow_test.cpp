// Workflows of aspen.hpp on an embedded node. Each test also runs with a replay after every outcome.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <aspen.hpp>
#include <filesystem>
#include <future>
#include <latch>
#include <set>

namespace {

using aspen::Body;
using aspen::Code;
using aspen::Workflow;
using namespace std::chrono_literals;

class Flow : public testing::TestWithParam<bool> {
 protected:
  static void SetUpTestSuite() {
    dir = testing::TempDir() + "aspen-workflow-XXXXXX";
    ASSERT_NE(mkdtemp(dir.data()), nullptr);
    shared = aspen::open(dir + "/data").get();
  }
  static void TearDownTestSuite() {
    shared.reset();
    std::filesystem::remove_all(dir);
  }
  void TearDown() override { worker.reset(); }

  // Starts a worker and one job.
  void start(const std::function<Body(Workflow&)>& handler, bool strict = true) {
    worker = node.workflow(kind, handler, {.concurrency = 4, .strict = strict, .replay_always = GetParam()});
    id =
        node.jobs_submit(kind, {""}, false, {.attempts_max = 2, .backoff = 1ms, .dedup_id = "d"}).get()[0].id;
  }
  // The job's result, or its state and error.
  std::string outcome() const {
    const auto result = node.jobs_result(id, {.timeout = 60s}).result();
    const aspen::JobsInfo info = node.jobs_get(id).get();
    return result ? result->data : info.state + ": " + info.error;
  }
  std::string run(const std::function<Body(Workflow&)>& handler, bool strict = true) {
    start(handler, strict);
    return outcome();
  }
  void signal(const std::string& name, const std::string& value) const {
    node.jobs_signal(id, name, value).get();
  }
  void await_wait(const std::string& name) const {
    const auto is_it = [&](const aspen::JobsWait& wait) { return wait.name == name; };
    while (!std::ranges::any_of(node.jobs_waits(id).get(), is_it)) std::this_thread::sleep_for(1ms);
  }

  // A step or a compensation that adds `text` to the effects, and returns it.
  auto effect(const std::string& text) {
    return [this, text](const auto&... value) {
      const std::lock_guard lock(mutex);
      effects += (text + ... + value.data) + ' ';
      return text;
    };
  }

  static inline std::string dir;
  static inline std::optional<aspen::Node> shared;
  static inline int kinds = 0;
  const aspen::Node node = shared.value();
  const std::string kind = "flow" + std::to_string(++kinds);
  std::string id;
  std::mutex mutex;
  std::string effects;
  std::optional<aspen::Server> worker;
};

INSTANTIATE_TEST_SUITE_P(ReplayAlways, Flow, testing::Bool());

std::string code_of(const std::function<void()>& function) {
  try {
    function();
  } catch (const aspen::Error& error) {
    return error.name();
  }
  return "OK";
}

TEST_P(Flow, TheClockARandomNumberAndAUuidAreRecorded) {
  std::set<std::tuple<std::chrono::system_clock::time_point, double, std::string>> seen;
  EXPECT_EQ(run([&](Workflow& flow) {
              const auto time = flow.now();
              const double fraction = flow.random();
              seen.emplace(time, fraction, flow.uuid());
              flow.close_signals();
              flow.sleep(20ms);
              return std::to_string(seen.size());
            }),
            "1");
  const auto& [time, fraction, uuid] = *seen.begin();
  EXPECT_LT(std::chrono::abs(std::chrono::system_clock::now() - time), 1h);
  EXPECT_TRUE(fraction > 0 && fraction < 1 && uuid.size() == 36 && uuid[14] == '4') << fraction << uuid;
}

TEST_P(Flow, BranchesThatShareAStepNameGetTheirOwnValues) {
  const auto pay = [this](Workflow& flow) {
    std::vector<Workflow::Handle> branches;
    for (const std::string who : {"a", "b", "c"}) {
      branches.push_back(flow.spawn([this, who](Workflow& branch) {
        const std::string signal = branch.wait(who).data;
        return signal + branch.step("pay", effect(who)).data;
      }));
    }
    std::string all;
    for (const Workflow::Handle& branch : branches) all += branch.result().data;
    return all;
  };
  start(pay);
  for (const std::string who : {"c", "a", "b"}) {
    await_wait(who);
    signal(who, "+");
  }
  EXPECT_EQ(outcome(), "+a+b+c");
  std::ranges::sort(effects);
  EXPECT_EQ(effects, "   abc");
}

TEST_P(Flow, StepsOfBranchesAndOfParallelRunTogether) {
  std::latch together(4);
  const auto meet = [&] { return together.arrive_and_wait(), "x"; };
  const auto handler = [&](Workflow& flow) {
    const auto branch = flow.spawn([&](Workflow& inner) { return inner.step("a", meet); });
    const auto step = flow.step_of("b", meet);
    auto values = flow.parallel({{"c", {meet}}, {"d", {meet}}});
    return values["c"].data + values["d"].data + step.result().data + branch.result().data;
  };
  EXPECT_EQ(run(handler), "xxxx");
}

TEST_P(Flow, ALoneStepRunsOnItsCallersThreadAndNeedNotBeCopyable) {
  const auto handler = [](Workflow& flow) {
    auto where = [caller = std::make_unique<std::thread::id>(std::this_thread::get_id())] {
      return *caller == std::this_thread::get_id() ? "same" : "other";
    };
    flow.step("nothing", [] {}, {});
    return flow.step("where", std::move(where));
  };
  EXPECT_EQ(run(handler), "same");
  EXPECT_EQ(code_of([] { aspen::current_step(); }), "INVALID_ARGUMENT");
}

TEST_P(Flow, ALoserOfASelectTakesNoSignalAndCanBeResumed) {
  start([](Workflow& flow) {
    const auto loser = flow.signal_of("go");
    std::string trace = flow.select({{"go", loser}, {"soon", flow.timer(-1s)}}).name;
    trace += flow.wait("mark").data;
    trace += flow.wait("go").data;
    EXPECT_FALSE(loser.done());
    return trace + loser.result().data;
  });
  await_wait("mark");
  signal("go", "1");
  signal("go", "2");
  signal("mark", "!");
  EXPECT_EQ(outcome(), "soon!12");
}

TEST_P(Flow, SelectTakesTheEarliestOfThoseThatAreDone) {
  const auto handler = [](Workflow& flow) {
    const auto late = flow.signal_of("late");
    const auto early = flow.timer(0s);
    early.result();
    flow.signal(flow.id, "late");
    late.result();
    return flow.select({{"late", late}, {"early", early}}).name + code_of([&] { flow.select({}); });
  };
  EXPECT_EQ(run(handler), "earlyINVALID_ARGUMENT");
}

TEST_P(Flow, ARefusedSignalLeavesTheWaitOpen) {
  start([](Workflow& flow) {
    const std::string due = code_of([&] { flow.wait("never", -1s); });
    return due + flow.wait("number", {}, [](const Body& value) { std::stoi(value.data); }).data;
  });
  signal("number", "seven");
  signal("number", "7");
  EXPECT_EQ(outcome(), "DEADLINE_EXCEEDED7");
}

TEST_P(Flow, APolicyRetriesUnderOneKeyAndRecordsTheLastFailure) {
  aspen::Strings keys;
  const auto handler = [&](Workflow& flow) -> Body {
    try {
      return flow.step("charge", {.attempts_max = 3, .backoff = 1ms}, [&] {
        keys.push_back(aspen::current_step().key);
        throw std::runtime_error("try " + std::to_string(aspen::current_step().attempt));
      });
    } catch (const aspen::StepError& error) {
      flow.sleep(1ms);
      return error.step + ", " + error.what();
    }
  };
  EXPECT_EQ(run(handler), R"(charge, step "charge" failed after 3 tries: try 3)");
  EXPECT_EQ(keys, aspen::Strings(3, keys.at(0)));
}

TEST_P(Flow, AStepErrorFailsTheJobForGoodAlsoIfItIsWrapped) {
  const auto handler = [this](Workflow& flow) -> Body {
    try {
      return flow.step("charge", {.attempts_max = 3},
                       [this] { throw aspen::PermanentError(effect("no")()); });
    } catch (const aspen::StepError&) {
      std::throw_with_nested(std::runtime_error("wrapped"));
    }
  };
  EXPECT_EQ(run(handler), "failed: wrapped");
  EXPECT_EQ(effects, "no ");
  EXPECT_EQ(std::ranges::count(node.jobs_history(id).get(), "failure", &aspen::JobsEvent::kind), 1);
}

TEST_P(Flow, AStepOrABranchWithoutAPolicyThrowsItsOwnException) {
  const auto handler = [](Workflow& flow) -> Body {
    try {
      return flow.spawn([](Workflow& branch) { branch.step("odd", [] { throw 7; }); }).result();
    } catch (int number) {
      return std::to_string(number);
    }
  };
  EXPECT_EQ(run(handler), "7");
}

TEST_P(Flow, ATimeoutCancelsATryAndTheJobDoesNotWaitForIt) {
  std::latch cancelled(1);
  std::latch released(1);
  start([&](Workflow& flow) -> Body {
    try {
      return flow.step("hang", {.attempts_max = 1, .timeout = 20ms}, [&] {
        aspen::current_step().wait_cancelled();
        cancelled.count_down();
        released.wait();
      });
    } catch (const aspen::StepError&) {
      return "timed out";
    }
  });
  EXPECT_EQ(outcome(), "timed out");
  cancelled.wait();
  released.count_down();
  worker.reset();
}

TEST_P(Flow, CancellingABranchCancelsWhatItWaitsFor) {
  const auto handler = [this](Workflow& flow) {
    const auto branch = flow.spawn([this](Workflow& inner) {
      const std::string code = code_of([&] { inner.wait("never"); });
      return code + inner.step("tidy", effect(" tidy")).data;
    });
    flow.sleep(1ms);
    branch.cancel();
    return branch.result();
  };
  EXPECT_EQ(run(handler), "CANCELLED tidy");
}

TEST_P(Flow, ABranchEndsWithItsHandleUnlessItIsDetached) {
  const auto handler = [](Workflow& flow) {
    std::string trace;
    {
      const auto scoped = flow.spawn([&](Workflow& inner) { trace += code_of([&] { inner.sleep(1h); }); });
      flow.sleep(1ms);
    }
    flow.spawn([](Workflow& inner) {
          inner.sleep(1ms);
          inner.signal(inner.id, "alive", " alive");
          inner.wait("never");
        })
        .detach();
    return trace + flow.wait("alive").data;
  };
  EXPECT_EQ(run(handler), "CANCELLED alive");
}

TEST_P(Flow, ABranchUnwindsBeforeItsParent) {
  const auto handler = [this](Workflow& flow) {
    const auto on_exit = [this](const char* who) {
      return std::shared_ptr<void>(nullptr, [this, who](void*) { effect(who)(); });
    };
    std::optional<Workflow::Handle> branch;
    const auto parent = on_exit("parent");
    branch = flow.spawn([&](Workflow& inner) {
      const auto child = on_exit("child");
      inner.wait("end");
    });
    return branch->result();
  };
  start(handler);
  await_wait("end");
  worker.reset();
  EXPECT_TRUE(effects.starts_with("child parent ")) << effects;
}

TEST_P(Flow, ACancelledStepKeepsItsCallersStackUntilItReturns) {
  std::latch running(1);
  const auto handler = [&](Workflow& flow) {
    const auto branch = flow.spawn([&](Workflow& inner) {
      std::string local(100, 'x');
      inner.step("slow", [&] {
        running.count_down();
        aspen::current_step().wait_cancelled();
        std::this_thread::sleep_for(20ms);
        throw std::runtime_error(effect(local.substr(99))());
      });
    });
    return flow.wait("stop");
  };
  start(handler);
  running.wait();
  signal("stop", "stopped");
  EXPECT_EQ(outcome(), "stopped");
  EXPECT_TRUE(effects.starts_with("x ")) << effects;
}

TEST_P(Flow, BranchesAreLimited) {
  const auto handler = [](Workflow& flow) {
    std::vector<Workflow::Handle> branches;
    const std::string code = code_of([&] {
      for (;;) branches.push_back(flow.spawn([](Workflow&) {}));
    });
    return code + std::to_string(branches.size());
  };
  EXPECT_EQ(run(handler), "LIMIT_EXCEEDED1000");
}

TEST_P(Flow, CompensationsRunInReverseAndMayUseTheFlow) {
  const aspen::Server echo = node.work(kind + "-echo", [](aspen::Job& job) { return job.payload; });
  start([this](Workflow& flow) {
    flow.defer("first", [this, &flow] {
      EXPECT_FALSE(aspen::current_step().key.empty());
      flow.step("refund", effect(flow.child(kind + "-echo", "deferred").data));
    });
    flow.child(kind + "-echo", "child", {}, effect("undo-"));
    const auto branch = flow.spawn([this](Workflow& inner) {
      inner.step("book", effect("book"), effect("undo-"));
      inner.wait("never");
    });
    return branch.result();
  });
  await_wait("never");
  node.jobs_cancel(id).get();
  EXPECT_TRUE(outcome().starts_with("cancelled"));
  EXPECT_EQ(effects, "book undo-book undo-child deferred ");
}

TEST_P(Flow, ActorCallsCountOnceAndValuesArePublished) {
  struct Tape : aspen::Actor {
    std::string call(const aspen::ActorCall& call) override { return tape += call.method + call.params; }
    std::string snapshot() override { return tape; }
    void restore(const std::string& state, uint32_t) override { tape = state; }
    std::string tape;
  };
  const aspen::Server host = node.host_actors<Tape>(kind);
  start([this](Workflow& flow) {
    flow.set("status", flow.actor_call(kind, "t", "a", "[1]"));
    flow.wait("go");
    return flow.actor_call(kind, "t", "b");
  });
  await_wait("go");
  EXPECT_EQ(node.jobs_values(id, "status").get().at(0).data, "a[1]");
  EXPECT_EQ(node.jobs_lookup(kind, "d").get().at(0).id, id);
  signal("go", "");
  EXPECT_EQ(outcome(), "a[1]b[]");
}

TEST_P(Flow, StepsAndOtherThreadsMayUseTheFlow) {
  const auto handler = [](Workflow& flow) {
    const auto elsewhere = [&](const char* name) {
      return std::async(std::launch::async,
                        [&flow, name] { return flow.step(name, [name] { return name; }); });
    };
    auto first = elsewhere("a");
    auto second = elsewhere("b");
    const std::string both = first.get().data + second.get().data;
    return both + flow.step("outer", [&] { return flow.step("inner", [] { return "c"; }); }).data;
  };
  EXPECT_EQ(run(handler, !GetParam()), "abc");  // a strict replay would miss the inner step
}

TEST_P(Flow, OverlappingCallsOfOneNamePauseAStrictRunAndNameTheLine) {
  start([](Workflow& flow) { return flow.step("same", [&] { return flow.step("same", [] {}); }); });
  while (node.jobs_get(id).get().error.empty()) std::this_thread::sleep_for(1ms);
  EXPECT_NE(node.jobs_get(id).get().error.find("hpp_workflow_test.cpp:"), std::string::npos);
}

// Collects items until one is "!". Its payload is the items of the run before.
Body cart(Workflow& flow) {
  std::string items = flow.payload;
  const auto adding = flow.on("add", [&](const Body& item) {
    if (item.data == "junk") throw aspen::PermanentError("no junk");
    if (item.data == "bug") throw std::out_of_range("no region");
    const Body checked = flow.step("check", {.attempts_max = 1}, [&] {
      if (item.data == "sold out") throw std::runtime_error("none is left");
      return item;
    });
    return std::to_string((items += checked.data).size());
  });
  const auto renewing = flow.on("again", [&](const Body&) { flow.continue_as_new([&] { return items; }); });
  flow.condition([&] { return items.find('!') != std::string::npos; });
  flow.close_signals();
  return items;
}

std::string pause_of(const aspen::Node& node, const std::string& id) {
  while (!node.jobs_get(id).get().error.starts_with("paused")) std::this_thread::sleep_for(1ms);
  return node.jobs_get(id).get().error;
}

TEST_P(Flow, ARequestGetsItsHandlersResultOrRefusal) {
  start(cart);
  const auto request = [&](const std::string& item) {
    const auto answer = node.jobs_send_request(id, "add", item, false, {.timeout = 60s}).result();
    return answer ? answer->data : std::string(answer.error().what());
  };
  EXPECT_EQ(request("a"), "1");
  EXPECT_NE(request("junk").find("no junk"), std::string::npos);
  EXPECT_NE(request("sold out").find("none is left"), std::string::npos);
  EXPECT_EQ(request("b"), "2");
  signal("add", "bug");
  EXPECT_NE(pause_of(node, id).find("the signal add has failed: no region"), std::string::npos);
}

TEST_P(Flow, NoSignalIsLostAtTheEndOrAtANewRun) {
  id = node.jobs_submit(kind, {""}, false).get()[0].id;
  for (const std::string item : {"a", "b", "!", "c", "d"}) {
    signal("add", item);
    if (item == "a") signal("again", "");
  }
  worker = node.workflow(kind, cart, {.strict = true, .replay_always = GetParam()});
  EXPECT_EQ(outcome(), "ab!cd");
}

TEST_P(Flow, AHandlerGetsTheSignalsThatAreLeftBeforeItsVariablesEnd) {
  id = node.jobs_submit(kind, {""}, false).get()[0].id;
  for (const std::string item : {"a", "b"}) signal("add", item);
  const auto handler = [this](Workflow& flow) {
    const std::string prefix(32, '+');
    const auto add = [&](const Body& item) { flow.step("add", effect(prefix.substr(31) + item.data)); };
    const auto adding = flow.on("add", add);
    return code_of([&] { flow.on("add", add).detach(); });
  };
  worker = node.workflow(kind, handler, {.strict = true, .replay_always = GetParam()});
  EXPECT_EQ(outcome(), "INVALID_ARGUMENT");
  EXPECT_EQ(effects, "+a +b ");
}

TEST_P(Flow, AnExceptionCancelsAHandlerThatWaits) {
  start([this](Workflow& flow) -> Body {
    bool began = false;
    flow.defer("undo", effect("undone"));
    const auto slow = flow.on("go", [&](const Body&) { began = true, flow.sleep(1h); });
    if (!flow.condition([] { return false; }, 1ms)) flow.condition([&] { return began; });
    throw aspen::PermanentError("no stock");
  });
  signal("go", "");
  EXPECT_EQ(outcome(), "failed: no stock");
  EXPECT_EQ(effects, "undone ");
}

TEST_P(Flow, ABranchThatFailsUnnoticedPausesTheRun) {
  const auto handler = [](Workflow& flow) {
    const auto failed = flow.spawn([](Workflow&) { throw aspen::Error(Code::kNotFound, "no region"); });
    const auto cancelled = flow.spawn([](Workflow& branch) { branch.sleep(1h); });
    flow.sleep(1ms);
    return flow.payload == "awaits" ? code_of([&] { failed.result(); }) : "forgotten";
  };
  worker = node.workflow(kind, handler, {.replay_always = GetParam(), .defaults = "0.5"});
  const auto jobs = node.jobs_submit(kind, {"awaits", "forgets"}, false).get();
  id = jobs[0].id;
  EXPECT_EQ(outcome(), "NOT_FOUND");
  EXPECT_NE(pause_of(node, jobs[1].id).find("a branch has failed"), std::string::npos);
}

}  // namespace
