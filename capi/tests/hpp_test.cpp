// aspen.hpp on an embedded node. The interop matrix covers its RPC shapes and errors between processes.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <aspen.hpp>
#include <filesystem>
#include <latch>
#include <ranges>

namespace {

using aspen::Code;
using namespace std::chrono_literals;
using namespace std::string_literals;

// The tests share one node, and use different names.
class Hpp : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    dir = testing::TempDir() + "aspen-hpp-XXXXXX";
    ASSERT_NE(mkdtemp(dir.data()), nullptr);
    shared = aspen::open(dir + "/data").get();
  }
  static void TearDownTestSuite() {
    shared.reset();
    std::filesystem::remove_all(dir);
  }

  static inline std::string dir;
  static inline std::optional<aspen::Node> shared;
  const aspen::Node node = shared.value();
};

aspen::Error thrown(const std::function<void()>& function) {
  try {
    function();
  } catch (const aspen::Error& error) {
    return error;
  }
  throw std::logic_error("nothing was thrown");
}

TEST_F(Hpp, AnInnerScopeEndsItsSupervisedAndLinkedJobs) {
  const aspen::Scope outer = node.scope_open().get();
  const aspen::Scope inner = outer.open_inner({.name = "inner", .deadline = 1h}).get();
  std::latch started(1);
  const aspen::Server worker = node.work("stage", [&](aspen::Job& job) {
    EXPECT_EQ(job.payload, "7");
    started.count_down();
    job.wait_cancelled();
  });
  inner.supervise("line", {"a"}, {"stage"}, {.settings = {"job=json"}, .payloads = {"7"}}).get();
  const std::string owned = inner.submit("unserved", "").get().id;
  const std::string linked = node.jobs_submit("unserved", {""}).get().at(0).id;
  node.daemon_link(linked + ".job", owned + ".job").get();
  started.wait();
  outer.finish().get();
  EXPECT_EQ(node.jobs_get(owned).get().error, R"(it was cancelled, because the scope "inner" has ended)");
  for (const std::string& id : {linked, "stage/1"s})
    EXPECT_EQ(node.jobs_result(id).result().error().code, Code::kCancelled);
}

TEST_F(Hpp, FailuresAreExceptionsOrResults) {
  const aspen::Result<aspen::DaemonInfo> missing = node.daemon_get("nobody").result();
  ASSERT_FALSE(missing);
  EXPECT_STREQ(missing.error().name(), "NOT_FOUND");
  EXPECT_EQ(thrown([&] { missing.value(); }).code, Code::kNotFound);
  EXPECT_EQ(thrown([&] { node.kv_put("", "v").get(); }).code, Code::kInvalidArgument);
  EXPECT_EQ(node.counter_add("a\0b"s, 1).result().error().code, Code::kInvalidArgument);
  EXPECT_EQ(node.counter_add("a", 2).result()->value, 2);
  EXPECT_EQ(aspen::connect("nonsense").result().error().code, Code::kTicketInvalid);

  aspen::Subscription first = node.channel_subscribe("moved").get();
  const aspen::Subscription second = std::move(first);
  EXPECT_EQ(first.next().result().error().code, Code::kInvalidArgument);  // NOLINT(bugprone-use-after-move)
  const auto waiting = second.next();
  EXPECT_FALSE(waiting.wait_for(1ms));
  waiting.cancel();
  EXPECT_EQ(waiting.result().error().code, Code::kCancelled);
}

TEST_F(Hpp, FailuresHaveReasons) {
  node.quota_set("small/", 1, 0).get();
  EXPECT_EQ(node.kv_put("small/key", "value").result().error().reason(), "quota");
  EXPECT_EQ(node.kv_put("", "value").result().error().reason(), "");
  EXPECT_STREQ(aspen_error_reason(ASPEN_OVERLOADED, nullptr), "");
  EXPECT_STREQ(aspen_op_reason(nullptr), "");
}

TEST_F(Hpp, KeysAndBatches) {
  EXPECT_FALSE(node.kv_get("k").get());
  EXPECT_FALSE(node.kv_put("k", "a\0b"s).get().existed);
  EXPECT_EQ(node.kv_put("k", {}, {.previous = true}).get().entries.at(0).value, "a\0b"s);
  EXPECT_FALSE(node.kv_cas("k", aspen::If::absent(), "x").get().succeeded);
  EXPECT_TRUE(node.kv_cas("k", aspen::If::value(""), "x").get().succeeded);
  const aspen::Outcome outcome =
      node.kv_apply(aspen::Batch().check("k", aspen::If::value("y")).erase("k").otherwise().get("k")).get();
  EXPECT_EQ(outcome.failed_condition, 0);
  EXPECT_EQ(outcome.results.back().entries.at(0).value, "x");
  aspen::Batch batch;
  batch.compare({.key = "k", .target = aspen::Comparison::Target::kVersion, .number = 3}).put("k2", "");
  EXPECT_TRUE(node.kv_apply(batch).get().succeeded);
  EXPECT_EQ(node.kv_delete_range("k", "k3").get().deleted, 2U);
}

TEST_F(Hpp, AScanReadsAllPagesAtOneRevision) {
  for (const char* key : {"s/1", "s/2", "s/3"}) node.kv_put(key, "").get();
  std::string keys;
  for (const aspen::Entry& entry : node.kv_scan({.prefix = "s/", .limit = 1})) {
    keys += entry.key;
    node.kv_delete("s/3").get();
  }
  EXPECT_EQ(keys, "s/1s/2s/3");
}

TEST_F(Hpp, APrefixIsReadAndThenFollowedUntilAStop) {
  const uint64_t revision = node.kv_put("followed/a", "1").get().revision;
  std::stop_source stop;
  auto [entries, changes] = node.kv_follow("followed/", stop.get_token());
  node.kv_put("followed/b", "2").get();
  EXPECT_GE(changes.opened_at(), revision);
  EXPECT_EQ(entries.read().value().key, "followed/a");
  EXPECT_FALSE(entries.read());
  EXPECT_EQ(changes.read().value().entry.key, "followed/b");
  stop.request_stop();
  EXPECT_EQ(thrown([&, &watch = changes] { watch.next().get(stop.get_token()); }).code,
            aspen::Code::kCancelled);
}

TEST_F(Hpp, AListingGoesOnAfterTheLastName) {
  const auto page = [](const std::string& after) {
    return after.size() < 3 ? std::vector{aspen::Entry{.key = after + "a"}} : std::vector<aspen::Entry>();
  };
  std::string all;
  for (const aspen::Entry& entry : aspen::Listing<aspen::Entry>(&aspen::Entry::key, page))
    all += entry.key + " ";
  EXPECT_EQ(all, "a aa aaa ");
}

TEST_F(Hpp, TransactionsRetryAndBranchesNameConflicts) {
  node.kv_put("t", "a").get();
  int runs = 0;
  const int last = node.transact([&](aspen::Transaction& txn) {
    txn.put("t", txn.get("t").get()->value + "!");
    if (++runs == 1) node.kv_put("t", "b").get();
    return runs;
  });
  EXPECT_EQ(last, 2);
  EXPECT_EQ(node.kv_get("t").get()->value, "b!");

  aspen::Transaction branch = node.txn_branch("t").get();
  branch.put("t", "c");
  node.transact([](aspen::Transaction& txn) { txn.erase("t"); });
  const aspen::WatchEvent change = branch.diff().get().events.at(0);
  EXPECT_EQ(change.previous.value_or(aspen::Entry()).value + change.entry.value, "b!c");
  EXPECT_EQ(branch.commit().get().conflicts.at(0).first, "t");
}

TEST_F(Hpp, LeasesAndWatches) {
  aspen::Watch watch = node.watch_open({.prefix = "w/", .previous = true}).get();
  const uint64_t lease = node.lease_grant(60s).get().id;
  node.kv_put("w/1", "v", {.lease = lease}).get();
  EXPECT_EQ(node.lease_info(lease).get().attached.entries.at(0).key, "w/1");
  EXPECT_EQ(node.lease_revoke(lease).get().keys, 1U);
  EXPECT_EQ(watch.read()->entry.lease, lease);
  const aspen::WatchEvent deletion = watch.read().value();
  EXPECT_TRUE(deletion.deleted);
  EXPECT_EQ(deletion.previous->value, "v");
  EXPECT_EQ(thrown([&] { watch.read(1ms); }).code, Code::kDeadlineExceeded);
  const std::jthread closer([&] { watch.close(); });
  EXPECT_FALSE(watch.read());
}

TEST_F(Hpp, TuplesIndexesDirectoriesQuotasAndBackups) {
  const aspen::Tuple tuple = {"a",  -1,      UINT64_MAX,         1.5F,           2.5,
                              true, nullptr, aspen::Binary{"b"}, aspen::Uuid{7}, aspen::Tuple{1, 2},
                              3};
  EXPECT_TRUE(aspen::unpack(aspen::pack(tuple, "p"), "p") == tuple);
  EXPECT_LT(aspen::tuple_range({"u"}).first, aspen::pack({"u", 9}));
  EXPECT_EQ(thrown([] { aspen::unpack("\x02open"); }).code, Code::kInvalidArgument);

  node.index_create("by-n", "i/", "json:/n").get();
  for (const char* key : {"i/1", "i/2"}) node.kv_put(key, R"({"n": 5})").get();
  aspen::Scan found = node.index_scan("by-n", {.value = aspen::pack({5}), .limit = 1});
  EXPECT_EQ(found.read()->index_value, aspen::pack({5}));
  EXPECT_EQ(found.read()->key, "i/2");
  EXPECT_FALSE(found.read());

  const aspen::Directory users = node.directory_open(aspen::pack({"app", "users"})).get();
  EXPECT_EQ(node.directory_list(aspen::pack({"app"})).get().entries.at(0).value, users.prefix);
  EXPECT_TRUE(node.directory_remove(aspen::pack({"app"})).get());
  node.quota_set("i/", 0, 2).get();
  EXPECT_EQ(node.quota_list().get().at(0).keys_max, 2U);
  node.backup(dir + "/backup").get();
  EXPECT_NE(aspen::verify(dir + "/backup").get().find("backup"), std::string::npos);
}

TEST_F(Hpp, ARangeThatIsLeftEarlyLosesNothing) {
  static_assert(std::ranges::input_range<aspen::Subscription>);
  aspen::Subscription lines = node.channel_subscribe("lines").get();
  node.channel_publish_many("lines", {"a", "b", "c"}).get();
  EXPECT_EQ(lines.begin()->data, "a");
  std::string rest;
  for (const aspen::ChannelMessage& message : lines | std::views::take(2)) rest += message.data;
  EXPECT_EQ(rest, "bc");
  lines.close();
  EXPECT_TRUE(lines.begin() == lines.end());
}

aspen::Task<std::string> call(aspen::Node node, std::string target) {
  auto reply = node.rpc_call(target, "x");
  co_return (co_await reply).data;
}

aspen::Task<std::string> call_twice(aspen::Node node) {
  aspen::Task<std::string> first = call(node, "pair.meet");
  aspen::Task<std::string> second = call(node, "pair.meet");
  std::string both = co_await first;
  both += co_await second;
  auto missing = node.daemon_get("nobody");
  co_await missing.completion();
#ifdef __clang__
  co_await node.kv_put("awaited", "", {.timeout = 60s});
#endif
  co_return both + missing.result().error().name();
}

TEST_F(Hpp, TasksAndMethodsRunConcurrently) {
  std::latch both(2);
  const auto meet = [&](const std::string& text) { return both.arrive_and_wait(), text; };
  const auto fail = [](aspen::Call&) { throw aspen::StatusError(404, "gone"); };
  const aspen::Server pair = node.serve("pair", {{"meet", meet}, {"fail", fail}});
  EXPECT_EQ(call_twice(node).get(), "xxNOT_FOUND");
  EXPECT_EQ(thrown([&] { call(node, "pair.fail").get(); }).status, 404U);
}

TEST_F(Hpp, ErasureCodesReachTheEngine) {
  const std::string digest = node.blob_put("pack").get().digest;
  const auto refused = [](auto op) { return thrown([&] { op.get(); }).code; };
  EXPECT_EQ(refused(node.blob_put("pack", {.code = "2+1"})), aspen::Code::kInvalidArgument);
  EXPECT_EQ(refused(node.blob_convert(digest, {.code = "2+1"})), aspen::Code::kInvalidArgument);
  EXPECT_EQ(refused(node.backup("/nonexistent/backup", {.code = "2"})), aspen::Code::kInvalidArgument);
  EXPECT_EQ(node.blob_convert(digest, {.replicas = 1}).get().replicas, 1U);
}

TEST_F(Hpp, PinsPermissionsAndSignatures) {
  const std::string digest = node.blob_put("pack").get().digest;
  node.kv_apply(aspen::Batch().pin(digest, "a", 1min).unpin(digest)).get();
  node.transact([&](aspen::Transaction& txn) { txn.pin(digest, "b"), txn.unpin(digest, "a"); });
  EXPECT_EQ(node.blob_stat(digest).get().pins, aspen::Strings{"b"});
  const auto sign = [&](aspen::Call& asked) {
    return asked.allows("admin", "") ? node.sign("app/1", "data").get() : "";
  };
  const aspen::Server notary = node.serve("notary", {{"sign", sign}});
  const std::string signature = call(node, "notary.sign").get();
  EXPECT_TRUE(aspen::verify_signature(node.id(), "app/1", "data", signature));
  EXPECT_FALSE(aspen::verify_signature(node.id(), "app/2", "data", signature));
}

TEST_F(Hpp, DestroyingATaskCancelsItsCall) {
  std::latch started(1), cancelled(1);
  const auto hang = [&](aspen::Call& running) {
    started.count_down();
    if (running.wait_cancelled()) cancelled.count_down();
  };
  const aspen::Server slow = node.serve("slow", {{"hang", hang}});
  {
    const aspen::Task<std::string> task = call(node, "slow.hang");
    started.wait();
  }
  cancelled.wait();
  aspen::Loop::current().poll();
  EXPECT_TRUE(aspen::Loop::current().idle());
}

TEST_F(Hpp, ClosingTheNodeEndsItsServers) {
  const aspen::Node own = aspen::open(dir + "/own").get();
  std::latch started(1);
  const auto hang = [&](aspen::Call& running) { started.count_down(), running.wait_cancelled(); };
  aspen::Server slow = own.serve("slow", {{"hang", hang}});
  const auto pending = own.rpc_call("slow.hang", "");
  started.wait();
  own.close().get();
  slow.wait();
  EXPECT_FALSE(pending.result());
  EXPECT_EQ(own.kv_get("k").result().error().code, Code::kShutdown);
}

struct Tape : aspen::Daemon {
  std::string process(const aspen::Event& event) override {
    if (event.data == "throw") throw std::runtime_error("torn");
    if (event.data == "grow") text.resize(3'000'000, '.');
    event.publish("tape", event.data);
    text += event.data;
    return std::to_string(text.size()) + " from " + std::to_string(restored_version);
  }
  std::string snapshot() override { return text; }
  void restore(const std::string& state, uint32_t version) override {
    text = state, restored_version = version;
  }

  std::string text;
  uint32_t restored_version = 0;
};

TEST_F(Hpp, ADaemonKeepsItsStateAcrossVersions) {
  aspen::Subscription outputs = node.channel_subscribe("tape").get();
  {
    const aspen::Server old = node.host<Tape>("tape", {.version = 1});
    node.daemon_spawn("tape", "t").get();
    EXPECT_EQ(node.daemon_call("t", "grow").get(), "3000004 from 0");
    EXPECT_EQ(outputs.read()->data, "grow");
    EXPECT_NE(std::string(node.daemon_call("t", "throw").result().error().what()).find("torn"),
              std::string::npos);
  }
  const aspen::Server host = node.host("tape", [] { return std::make_unique<Tape>(); }, {.version = 2});
  EXPECT_EQ(node.daemon_call("t", "x", {.timeout = 60s}).get(), "3000005 from 1");
}

TEST_F(Hpp, ATimerWhoseTimeHasPassedFiresAtOnce) {
  struct Late : Tape {
    std::string process(const aspen::Event& event) override {
      if (event.event == aspen::DaemonEvent::kTimer) event.publish("late", event.data);
      if (event.event == aspen::DaemonEvent::kMessage) event.set_timer("t", aspen::Duration::min(), "due");
      return {};
    }
  };
  aspen::Subscription outputs = node.channel_subscribe("late").get();
  const aspen::Server host = node.host<Late>("late", {.version = 2, .compatible = {1, 3}});
  node.daemon_spawn("late", "late").get();
  node.daemon_call("late", "").get();
  EXPECT_EQ(outputs.read()->data, "due");
}

struct Tally : aspen::Actor {
  std::string call(const aspen::ActorCall&) override { return std::to_string(++total); }
  std::string snapshot() override { return std::to_string(total); }
  void restore(const std::string& state, uint32_t) override { total = std::stoi(state); }

  int total = 0;
};

TEST_F(Hpp, ANamedStoreHasItsOwnKeysJobsAndDaemons) {
  node.store_create("orders").get();
  const aspen::Node orders = node.store("orders");
  const aspen::Held lock = orders.lock_acquire({"l"}).get();
  const aspen::KvOptions fence{.fence_name = "l", .fence_token = lock.info().get().token};
  orders.kv_put("in orders", "v", fence).get();
  EXPECT_FALSE(node.kv_get("in orders").get());
  EXPECT_EQ(node.kv_put("in orders", "v", fence).result().error().code, Code::kInvalidArgument);

  const aspen::Server worker = orders.work("echo", [](aspen::Job& job) { return job.payload; });
  EXPECT_EQ(orders.jobs_result(orders.jobs_submit("echo", {"x"}, false).get().at(0).id).get().data, "x");
  const aspen::Server host = orders.host<Tape>("reel");
  orders.daemon_spawn("reel", "r").get();
  EXPECT_EQ(orders.daemon_call("r", "ab").get(), "2 from 0");
  EXPECT_EQ(node.daemon_get("r").result().error().code, Code::kNotFound);
}

// Such batches are applied on several threads.
TEST_F(Hpp, BusyStoresApplyEachCommandOnceAndReportIt) {
  constexpr int kRounds = 10;
  constexpr int kBatch = 40;
  std::vector<std::pair<aspen::Node, aspen::Watch>> stores;
  for (const char* name : {"busy-a", "busy-b", "busy-c"}) {
    node.store_create(name).get();
    stores.emplace_back(node.store(name), node.store(name).watch_open({.prefix = "k"}).get());
  }
  for (int round = 0; round < kRounds; ++round) {
    std::vector<decltype(node.kv_put("", ""))> puts;
    std::vector<aspen::Op<aspen::Number>> additions;
    for (int i = 0; i < kBatch; ++i) {
      for (const auto& [store, watch] : stores) {
        puts.push_back(store.kv_put("k" + std::to_string(i), store.store_name() + std::to_string(round)));
        additions.push_back(store.counter_add("n", 1));
      }
    }
    for (auto& put : puts) std::move(put).get();
    for (auto& addition : additions) std::move(addition).get();
    for (auto& [store, watch] : stores) {
      for (int i = 0; i < kBatch; ++i)
        ASSERT_EQ(watch.read(60s)->entry.value, store.store_name() + std::to_string(round));
    }
  }
  for (const auto& [store, watch] : stores)
    EXPECT_EQ(store.counter_add("n", 0).get().value, kRounds * kBatch);
}

TEST_F(Hpp, ALifeRefusesALaterDaemonOfItsName) {
  const aspen::Server host = node.host<Tape>("again", {.event_timeout = 60s});
  const uint64_t life = node.daemon_spawn("again", "a").get().life;
  const aspen::Options plain{.timeout = 60s};
  node.daemon_stop("a", plain).get();
  const uint64_t later = node.daemon_spawn("again", "a").get().life;
  EXPECT_EQ(node.daemon_call("a", "x", {.life = life}).result().error().code, Code::kNotFound);
  EXPECT_EQ(node.daemon_kill("a", "", {.life = life}).result().error().code, Code::kNotFound);
  EXPECT_EQ(node.daemon_stop("a", {.life = life}).result().error().code, Code::kNotFound);
  node.daemon_stop("a", {.life = later}).get();
}

TEST_F(Hpp, JobsRefuseJsonThatIsTooDeepForItsReaders) {
  const std::string deepest = std::string(256, '[') + std::string(256, ']'), too_deep = '[' + deepest + ']';
  EXPECT_EQ(node.jobs_submit("deep", {too_deep}, true).result().error().code, Code::kLimitExceeded);
  node.jobs_submit("deep", {too_deep}, false).get();
  const std::string id = node.jobs_submit("deep", {deepest}, true).get().at(0).id;
  EXPECT_EQ(node.jobs_signal(id, "s", too_deep, true).result().error().code, Code::kLimitExceeded);
  EXPECT_EQ(node.jobs_schedule_set("deep", "s", too_deep, true, {.every = 60s}).result().error().code,
            Code::kLimitExceeded);
}

TEST_F(Hpp, PartitionsSpreadKeysAQueueAndActors) {
  EXPECT_EQ(aspen::partition_of("order/7", 12), 10U);
  const aspen::Partitions parts(node, "p", 3, {.create = true});
  EXPECT_EQ(thrown([&] { aspen::Partitions(node, "p", 2); }).code, Code::kInvalidArgument);
  const std::string keys = "abcdefghijkl";
  for (const char key : keys) {
    parts.of({&key, 1}).kv_put({&key, 1}, "").get();
    parts.queue_put("q", {""}, {.key = {key}}).get();
  }
  const auto scan = [&](const aspen::RangeOptions& options) {
    std::string found;
    for (const aspen::Entry& entry : parts.kv_scan(options)) found += entry.key;
    return found;
  };
  EXPECT_EQ(scan({.limit = 2}), keys);
  EXPECT_EQ(scan({.start = "j", .reverse = true}), "lkj");
  {
    std::latch taken(std::ssize(keys));
    const auto workers = parts.consume("q", [&](const aspen::QueueItem&) { taken.count_down(); });
    taken.wait();
    const auto hosts = parts.host_actors<Tally>("tally");
    EXPECT_EQ(parts.of("a").actor_call("tally", "a", "add", "[]").get(), "1");
  }
  node.store_delete("p-1").get();
  EXPECT_EQ(thrown([&] { scan({}); }).code, Code::kNotFound);
}

TEST_F(Hpp, JobsAreRetriedUnlessTheErrorIsPermanent) {
  const aspen::Server worker = node.work("double", [](aspen::Job& job) {
    if (job.payload.empty()) throw aspen::PermanentError("empty");
    if (job.attempt == 1) throw 7;
    return aspen::json(job.payload + job.payload);
  });
  const auto jobs = node.jobs_submit("double", {"4", ""}, false, {.backoff = 1ms}).get();
  const aspen::JobsValue value = node.jobs_result(jobs[0].id).get();
  EXPECT_EQ(value.data, "44");
  EXPECT_TRUE(value.json);
  EXPECT_EQ(node.jobs_result(jobs[1].id).result().error().code, Code::kRemoteError);
  EXPECT_EQ(node.jobs_get(jobs[1].id).get().attempt, 1U);
}

TEST_F(Hpp, AWorkflowRunsStepsOnceAndCompensatesThem) {
  std::string trace;
  {
    const aspen::Server worker = node.workflow("trip", [&](aspen::Workflow& flow) {
      const auto undo = [&trace](const aspen::Body& value) { trace += " undo " + value.data; };
      flow.step("a", [&] { return trace += "a", "1"; }, undo).data = "changed";
      flow.sleep(1ms);
      flow.step("b", [&] { return trace += "b", "2"; }, undo);
      throw aspen::PermanentError("full");
    });
    EXPECT_FALSE(node.jobs_result(node.jobs_submit("trip", {""}).get()[0].id).result());
  }
  EXPECT_EQ(trace, "ab undo 2 undo 1");
}

TEST_F(Hpp, AWorkflowHasParallelStepsAChildAndASignal) {
  const auto greet = [](aspen::Workflow& flow) -> aspen::Body {
    if (flow.payload == "child") return flow.version("new") ? "c" : "old";
    if (flow.payload.empty()) flow.continue_as_new("parent");
    auto values = flow.parallel({{"a", {[] { return "a"; }}}, {"b", {[] { return "b"; }}}});
    const std::string text = values["a"].data + values["b"].data + flow.child("greet", "child").data;
    return text + flow.wait("end").data;
  };
  const aspen::Server worker = node.workflow("greet", greet, {.strict = true});
  const std::string id = node.jobs_submit("greet", {""}).get()[0].id;
  node.jobs_signal(id, "end", "!").get();
  EXPECT_EQ(node.jobs_result(id).get().data, "abc!");
}

TEST_F(Hpp, UnwindingResumesACompensationThatTheProgramBegan) {
  const aspen::JobsWorker worker = node.jobs_work("saga", {.workflow = true}).get();
  const std::string id = node.jobs_submit("saga", {""}, false, {.backoff = 1ms}).get()[0].id;
  const auto run_steps = [&] {
    const uint64_t token = worker.next().get().at(0).token;
    for (const std::string name : {"a", "b"}) {
      const aspen::JobsStep step = worker.step(token, name, true).get();
      if (!step.recorded) worker.record(token, step.key, name).get();
    }
    return token;
  };
  uint64_t token = run_steps();
  EXPECT_EQ(worker.unwind(token, "").get().key, "");
  worker.fail(token, "full", true);

  token = run_steps();
  worker.record(token, worker.compensate(token, "1 b").get().key, "").get();
  worker.fail(token, "interrupted", false);

  token = run_steps();
  EXPECT_EQ(worker.unwind(token, "1 a").result().error().code, Code::kInvalidArgument);  // not asked for yet
  EXPECT_EQ(worker.unwind(token, "").get().data, "a");
  EXPECT_EQ(worker.unwind(token, "1 a").get().key, "");
  EXPECT_EQ(node.jobs_result(id).result().error().code, Code::kRemoteError);
  EXPECT_EQ(node.jobs_get(id).get().error, "full");
}

TEST_F(Hpp, AQueueItemIsRetriedAndThenAcknowledged) {
  std::latch retried(1);
  node.queue_put("q", {"item"}, {.backoff = 1ms}).get();
  aspen::Server worker = node.consume("q", [&](const aspen::QueueItem& item) {
    if (item.attempt == 1) throw std::runtime_error("later");
    EXPECT_EQ(item.reason, "later");
    retried.count_down();
  });
  retried.wait();
  worker.close();
  worker.wait();
  while (node.queue_get("q").get().acked == 0) std::this_thread::sleep_for(1ms);
  EXPECT_EQ(node.queue_get("q").get().in_flight, 0U);
}

struct Concatenation : aspen::StateMachine {
  std::string apply(std::string_view command, uint64_t, aspen::Duration) override {
    if (command.empty()) throw std::runtime_error("empty");
    return text += command;
  }
  std::string query(std::string_view) override { return text; }
  std::string save() override { return text; }
  void load(std::string_view state) override { text = state; }

  std::string text;
};

TEST_F(Hpp, AStateMachineIsRebuiltWhenItsGroupReopens) {
  for (const char* expected : {"a", "aa"}) {
    Concatenation machine, unused;
    const aspen::Server group = node.replicate(7, machine, true);
    EXPECT_EQ(thrown([&] { static_cast<void>(node.replicate(7, unused, true)); }).code, Code::kAlreadyExists);
    EXPECT_EQ(node.group_propose(7, "a").get(), expected);
    EXPECT_EQ(node.group_propose(7, "").result().error().code, Code::kInvalidArgument);
    EXPECT_EQ(node.group_query(7, "").get(), expected);
  }
}

TEST_F(Hpp, ANamedGroupReopensOnlyWithItsKey) {
  for (const char* expected : {"a", "aa"}) {
    Concatenation machine;
    const aspen::Server group = node.replicate("notes", "sixteen bytes or more", machine, true);
    EXPECT_EQ(node.group_propose(aspen::Node::group_number("notes"), "a").get(), expected);
  }
  Concatenation unused;
  EXPECT_EQ(
      thrown([&] { static_cast<void>(node.replicate("notes", "another key than that", unused, true)); }).code,
      Code::kPermissionDenied);
}

// The plug-ins are those of test_plugin.c.
void expect_error(const aspen::Error& error, Code code, const std::string& words) {
  EXPECT_EQ(error.code, code) << error.what();
  EXPECT_NE(std::string(error.what()).find(words), std::string::npos) << error.what();
}

uint64_t metric(const aspen::Node& node, const std::string& name) {
  for (const aspen::MetricSample& sample : node.metrics_samples().get()) {
    if (sample.name == name) return sample.value;
  }
  throw std::logic_error("there is no metric " + name);
}

TEST_F(Hpp, APluginThatCannotBeLoadedIsNamed) {
  const auto refusal = [&](const char* name, const aspen::PluginLoadOptions& options = {}) {
    return thrown([&] { node.plugin_load(name, options).get(); });
  };
  const std::string folder = getenv("ASPEN_PLUGIN_PATH");
  expect_error(refusal("absent"), Code::kUnsupported, "there is no aspen-absent.so in " + folder + " or /");
  expect_error(refusal("../plugins/aspen-probe"), Code::kInvalidArgument, "is not a plug-in's name");
  expect_error(refusal("entryless"), Code::kUnsupported, "aspen-entryless.so is not a plug-in");
  expect_error(refusal("text", {.path = __FILE__}), Code::kUnsupported, "cannot load plug-in text");
  expect_error(refusal("other", {.path = folder + "/aspen-probe.so"}), Code::kUnsupported,
               "is the plug-in probe");
  expect_error(refusal("future"), Code::kUnsupported, "aspen-future.so was built for plug-in interface 2");
  expect_error(refusal("newer"), Code::kUnsupported, "aspen-newer.so was built for ABI");
  expect_error(refusal("probe", {.version = "1.23"}), Code::kUnsupported, "has version 1.2.3, not 1.23");
  expect_error(refusal("probe", {.settings = {{"x", ""}}}), Code::kInvalidArgument, "it has: fail_in");
  expect_error(refusal("probe", {.settings = {{"fail_in", "start"}}}), Code::kRemoteError, "probe: as asked");
  EXPECT_EQ(node.kv_get("probe").get()->value, "start");  // no stop follows a failed start
  expect_error(node.plugin_call("probe.echo", "").result().error(), Code::kInvalidArgument, "is not loaded");
}

TEST_F(Hpp, APluginsCallsAreBoundedAndCancelled) {
  EXPECT_EQ(node.plugin_load("probe", {.version = "1.2", .alias = "p"}).get().methods.size(), 4U);
  EXPECT_TRUE(node.plugin_load("probe", {.alias = "p"}).result());
  expect_error(node.plugin_load("probe", {.settings = {{"fail_in", "stop"}}, .alias = "p"}).result().error(),
               Code::kAlreadyExists, "plug-in p is loaded with other settings");
  expect_error(node.plugin_call("p.ecko", "").result().error(), Code::kUnsupported, "it has: echo, fail");
  expect_error(node.plugin_call("p.count", "").result().error(), Code::kInvalidArgument, "replies in parts");
  expect_error(node.plugin_call("p.block", "", false, {.timeout = 10ms}).result().error(),
               Code::kDeadlineExceeded, "plug-in p, method block");
  aspen::PluginStream late = node.plugin_call_stream("p.block", "", false, {.duration_max = 1ms}).get();
  expect_error(thrown([&] { late.read(); }), Code::kDeadlineExceeded, "plug-in p, method block");

  // A part costs 65 bytes or more, so an endless stream stalls before this many.
  const uint64_t parts_max = aspen_limit_get(ASPEN_LIMIT_PLUGIN_WINDOW_BYTES) / 65;
  aspen::PluginStream endless = node.plugin_call_stream("p.count", "").get();
  while (metric(node, "plugins_p_sent_total") < parts_max * 9 / 10) std::this_thread::yield();
  EXPECT_LE(endless.next().get().size(), parts_max);
  endless.close();
  while (metric(node, "plugins_calls_running") > 0) std::this_thread::yield();

  std::vector<aspen::PluginStream> blocked;
  while (blocked.size() < aspen_limit_get(ASPEN_LIMIT_PLUGIN_CALLS))
    blocked.push_back(node.plugin_call_stream("p.block", "").get());
  EXPECT_EQ(node.plugin_call("p.echo", "").result().error().code, Code::kOverloaded);
  node.plugin_unload("p").get();
  expect_error(thrown([&] { blocked[0].read(); }), Code::kCancelled, "was unloaded");
  EXPECT_EQ(node.kv_get("probe").get()->value, "stop");
}

TEST_F(Hpp, APluginStopsWhileItsNodeStillWorks) {
  for (const bool closes : {true, false}) {
    std::optional<aspen::Node> own = aspen::open(dir + "/own").get();
    own->plugin_load("probe", {.settings = {{"fail_in", "stop"}}}).get();
    aspen::PluginStream blocked = own->plugin_call_stream("probe.block", "").get();
    if (closes)
      expect_error(own->close().result().error(), Code::kRemoteError, "probe is unloaded, but its stop");
    own.reset();
    EXPECT_EQ(thrown([&] { blocked.read(); }).code, Code::kShutdown);
    EXPECT_EQ(aspen::open(dir + "/own").get().kv_get("probe").get()->value, "stop");
  }
}

}  // namespace
