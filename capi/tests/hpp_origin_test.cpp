// The handlers and tasks that aspen.hpp tells the inspector, and inherited lifetimes.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <aspen.hpp>
#include <filesystem>

namespace {

using aspen::Code;
using namespace std::chrono_literals;

class HppOrigin : public testing::Test {
 protected:
  ~HppOrigin() override {
    node.close().get();
    std::filesystem::remove_all(dir);
  }

  // Waits for a row. Returns it with the name of its parent.
  std::pair<aspen::Activity, std::string> listed(const std::string& name, const std::string& object) const {
    for (int i = 0; i < 6000; ++i, std::this_thread::sleep_for(10ms)) {
      const std::vector<aspen::Activity> rows = node.inspect().get();
      for (const aspen::Activity& row : rows) {
        if (row.name == name && row.object == object)
          return {row, row.parent != 0 ? rows[row.parent - 1].name : ""};
      }
    }
    throw std::runtime_error(name + " " + object + " is not listed");
  }

  std::string dir = testing::TempDir() + "aspen-origin-XXXXXX";
  aspen::Node node = aspen::open(mkdtemp(dir.data())).get();
};

struct Locker : aspen::Actor, aspen::Daemon {
  explicit Locker(aspen::Node of) : node(std::move(of)) {}
  std::string lock(const std::string& name) const { return node.lock_acquire({name}).get(), "0"; }
  std::string call(const aspen::ActorCall&) override { return lock("actor"); }
  std::string process(const aspen::Event&) override { return lock("daemon"); }
  std::string snapshot() override { return "0"; }
  void restore(const std::string&, uint32_t) override {}
  aspen::Node node;
};

TEST_F(HppOrigin, EveryHandlerIsTheParentOfItsOperations) {
  const Locker locker(node);
  const auto create = [&] { return std::make_unique<Locker>(node); };
  const auto service = node.serve("s", {{"lock", [&](const std::string&) { return locker.lock("call"); }}});
  const auto worker = node.work("job", [&](aspen::Job&) { return locker.lock("job"); });
  const auto flows = node.workflow("flow", [&](aspen::Workflow& flow) {
    return flow.step_of("step", [&] { return locker.lock("step"); }).result();
  });
  const auto consumer = node.consume("items", [&](const aspen::QueueItem&) { locker.lock("item"); });
  const auto actors = node.host_actors("actors", create), daemons = node.host("daemons", create);
  const aspen::Strings names{"call", "job", "step", "item", "actor", "daemon"};
  const aspen::Held held = node.lock_acquire(names).get();
  node.daemon_spawn("daemons", "d").get();
  node.queue_put("items", {""}).get();
  for (const char* kind : {"job", "flow"}) node.jobs_submit(kind, {""}).get();
  const std::tuple calls{node.rpc_call("s.lock", ""), node.actor_call("actors", "1", "lock", "[]"),
                         node.daemon_call("d", "")};
  for (const std::string& name : names)
    EXPECT_EQ(listed("lock_acquire", name).second, name == "step" ? "job" : name);
}

aspen::Task<aspen::Held> acquire(aspen::Node node, aspen::Strings names) {
  const auto op = node.lock_acquire(names);
  co_return co_await op;
}

aspen::Task<std::vector<aspen::Held>> acquire_around_a_child(aspen::Node node, aspen::Strings names) {
  std::vector<aspen::Held> held;
  held.push_back(node.lock_acquire({names[0]}).get());
  auto child = acquire(node, {names[1]});
  held.push_back(co_await child);
  const auto op = node.lock_acquire({names[2]});
  held.push_back(co_await op);
  held.push_back(node.lock_acquire({names[3]}).get());
  co_return held;
}

TEST_F(HppOrigin, CoroutinesOfOneThreadAreDifferentTasks) {
  auto a = acquire_around_a_child(node, {"a1", "a-child", "a2", "a3"});
  auto b = acquire_around_a_child(node, {"b1", "b-child", "b2", "b3"});
  const std::tuple held{node.lock_acquire({"before"}).get(), a.get(), b.get(),
                        node.lock_acquire({"after"}).get()};
  std::map<uint64_t, std::string> tasks;
  for (const aspen::Activity& row : node.inspect().get()) tasks[row.task] += row.object + ' ';
  std::string all;
  for (const auto& [task, locks] : tasks) all += locks + '|';
  EXPECT_EQ(all, "before after |a1 a2 a3 |a-child |b1 b2 b3 |b-child |");
}

TEST_F(HppOrigin, OperationsEndWithTheCallUnlessDetached) {
  const std::map<std::string, std::function<Code()>> waits{
      {"lock_acquire", [&] { return node.lock_acquire({"lock_acquire"}).result().error().code; }},
      {"queue_take", [&] { return node.queue_take("queue_take").result().error().code; }},
      {"subscription_next",
       [&] { return node.channel_subscribe("subscription_next").get().next().result().error().code; }}};
  std::map<std::string, std::promise<void>> ended;
  for (const auto& wait : waits) ended[wait.first];
  const auto method = [&](const std::string& name) {
    const aspen::Held own = node.lock_acquire({"own"}).get();
    EXPECT_EQ(waits.at(name)(), Code::kCancelled);
    EXPECT_TRUE(aspen::detached([&] { return node.kv_put("key", ""); }).result());
    EXPECT_FALSE(node.kv_put("key", "").result());
    EXPECT_TRUE(own.release().result());
    ended.at(name).set_value();
  };
  const auto service = node.serve("s", {{"wait", method}}, {}, {.inherit_lifetime = true});
  const aspen::Held taken = node.lock_acquire({"lock_acquire"}).get();
  for (auto& [name, end] : ended) {
    const auto call = node.rpc_call("s.wait", name, aspen::Encoding::kRaw, {.timeout = 600s});
    EXPECT_GT(listed(name, name).first.time_left, 0s);
    call.cancel();
    EXPECT_EQ(end.get_future().wait_for(60s), std::future_status::ready);
  }
}

}  // namespace
