// The mesh, channels, RPC and daemons through aspen.h, on an embedded node and between clients of a cluster.
#include <array>
#include <map>
#include <optional>

#include "capi/test_cluster.h"
#include "capi/tests/test_modules.h"

namespace aspen::capi_test {
namespace {

// Hosts the kind "log", which appends each event to its state and replies with the state.
class LogHost {
 public:
  explicit LogHost(aspen_node_t* node)
      : host_(aspen_op_take_daemon_host(succeed(aspen_daemon_register, node, "log", nullptr).get())),
        thread_([this] { run(); }) {}
  ~LogHost() { aspen_daemon_host_close(host_.get()); }

 private:
  void run() {
    for (;;) {
      const Op op = start(aspen_daemon_host_next, host_.get(), nullptr);
      if (status_of(op) == ASPEN_SHUTDOWN) return;
      const auto batch = list_of(aspen_op_daemon_work_list, op);
      if (batch.empty()) return;
      for (const aspen_daemon_work_t& work : batch) answer(work);
    }
  }
  void answer(const aspen_daemon_work_t& work) {
    std::string& state = states_[work.instance];
    if (work.kind == ASPEN_WORK_KIND_DESTROY) return;
    if (data_of(work) == "!") {
      EXPECT_EQ(aspen_daemon_host_fail(host_.get(), work.id, "no shouting"), ASPEN_OK);
      return;
    }
    if (work.kind == ASPEN_WORK_KIND_RESTORE) state = data_of(work);
    if (work.kind == ASPEN_WORK_KIND_PROCESS) state += work.channel + data_of(work);
    EXPECT_EQ(aspen_daemon_host_answer(host_.get(), work.id, state.data(), state.size()), ASPEN_OK);
  }

  DaemonHost host_;
  std::map<uint64_t, std::string> states_;
  std::jthread thread_;
};

std::string call_log(aspen_node_t* node, const std::string& event) {
  const Op op = succeed(aspen_daemon_call, node, "d", event.data(), event.size(), nullptr);
  size_t size = 0;
  const uint8_t* reply = aspen_op_reply(op.get(), &size);
  return {reply, reply + size};
}

class ClusterClients : public Capi {
 protected:
  void TearDown() override {
    nodes_.clear();
    cluster_.reset();
    Capi::TearDown();
  }
  aspen_node_t* client(aspen_node_options_t options = defaults(aspen_node_options_init)) {
    if (!cluster_) cluster_.emplace(root_, members_);
    options.mode = ASPEN_MODE_CLIENT;
    options.ticket = cluster_->ticket().c_str();
    options.listen = "127.0.0.1:0";
    return nodes_.emplace_back(aspen_op_take_node(succeed(aspen_node_open, &options).get())).get();
  }

  size_t members_ = 1;
  std::optional<ClusterProcesses> cluster_;
  std::vector<NodePtr> nodes_;
};

TEST_F(ClusterClients, TagsAreFoundAndAKeyFileKeepsTheIdentity) {
  aspen_node_t* observer = client();
  const std::array tags{"eu", "gpu"};
  const std::string key_file = root_ + "/key";
  auto options = defaults(aspen_node_options_init);
  options.tags = tags.data();
  options.tags_count = tags.size();
  options.key_file = key_file.c_str();
  aspen_node_t* tagged = client(options);
  succeed(aspen_mesh_peers, tagged, nullptr);

  const Op found = start(aspen_mesh_find, observer, &tags[1], 1, nullptr);
  const auto peers = list_of(aspen_op_peer_list, found);
  ASSERT_EQ(peers.size(), 1U);
  EXPECT_STREQ(peers[0].id, aspen_node_id(tagged));
  EXPECT_EQ(Texts(peers[0].tags, peers[0].tags + peers[0].tags_count), (Texts{"eu", "gpu"}));
  ASSERT_EQ(peers[0].addresses_count, 1U);
  EXPECT_STREQ(peers[0].addresses[0], aspen_node_address(tagged));

  const MeshWatch watch(aspen_op_take_mesh_watch(succeed(aspen_mesh_watch_open, observer, nullptr).get()));
  succeed(aspen_node_close, tagged);
  for (bool gone = false; !gone && !HasFailure();) {
    const Op changes = start(aspen_mesh_watch_next, watch.get(), nullptr);
    for (const aspen_peer_t& peer : list_of(aspen_op_peer_list, changes)) {
      gone |= std::string(peer.id) == peers[0].id && peer.state == ASPEN_PEER_STATE_LEFT;
    }
  }
  EXPECT_STREQ(aspen_node_id(client(options)), peers[0].id);

  options.dir = root_.c_str();
  EXPECT_TRUE(
      fails(start(aspen_node_open, &options), ASPEN_INVALID_ARGUMENT, "only a client takes `key_file`"));
}

TEST_F(ClusterClients, ADaemonMigratesWithItsState) {
  members_ = 3;
  aspen_node_t* source = client();
  aspen_node_t* target = client();
  const LogHost first(source);
  const LogHost second(target);
  auto spawn = defaults(aspen_spawn_options_init);
  spawn.on = aspen_node_id(source);
  const Op spawned = succeed(aspen_daemon_spawn, target, "log", "d", &spawn);
  EXPECT_EQ(call_log(target, "a"), "a");
  auto migrate = defaults(aspen_migrate_options_init);
  migrate.to = aspen_node_id(target);
  const Op moved = succeed(aspen_daemon_migrate, source, "d", &migrate);
  ASSERT_FALSE(HasFailure());
  EXPECT_STREQ(aspen_op_daemon_info(spawned.get())->host, spawn.on);
  EXPECT_STREQ(aspen_op_migration(moved.get())->host, migrate.to);
  EXPECT_GT(aspen_op_migration(moved.get())->epoch, aspen_op_daemon_info(spawned.get())->epoch);
  EXPECT_GT(aspen_op_migration(moved.get())->pause_ns, 0);
  EXPECT_EQ(call_log(source, "b"), "ab");
}

TEST_F(ClusterClients, ClosingAHostMovesItsDaemonsFirst) {
  aspen_node_t* leaving = client();
  aspen_node_t* staying = client();
  const LogHost first(leaving);
  const LogHost second(staying);
  auto spawn = defaults(aspen_spawn_options_init);
  spawn.on = aspen_node_id(leaving);
  spawn.is_volatile = 1;  // a restart would lose the event
  succeed(aspen_daemon_spawn, staying, "log", "d", &spawn);
  EXPECT_EQ(call_log(staying, "a"), "a");
  succeed(aspen_node_close, leaving);
  succeed(aspen_node_close, leaving);
  EXPECT_EQ(call_log(staying, "b"), "ab");
}

// The parameter says whether caller and server are one embedded node.
class Modules : public ClusterClients, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    Capi::SetUp();
    server_ = GetParam() ? nodes_.emplace_back(embedded()).get() : client();
    caller_ = GetParam() ? server_ : client();
  }
  // Valid until the next one.
  aspen_rpc_request_t request(const Service& service) {
    requests_ = start(aspen_service_next, service.get(), nullptr);
    return list_of(aspen_op_rpc_request_list, requests_).at(0);
  }
  Op call(const char* target) const {
    return start(aspen_rpc_call, caller_, target, "[1]", 3, ASPEN_ENCODING_JSON, nullptr);
  }

  aspen_node_t* server_ = nullptr;
  aspen_node_t* caller_ = nullptr;
  Op requests_;
};

INSTANTIATE_TEST_SUITE_P(On, Modules, testing::Bool(),
                         [](const auto& info) { return info.param ? "Embedded" : "Cluster"; });

TEST_P(Modules, MessagesArriveInOrderAndInBatches) {
  const Subscription subscription = subscribe(server_, "sensors/*");
  const Texts sent{std::string("a\0b", 3), "", "c",
                   std::string(aspen_limit_get(ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES), 'd')};
  std::vector<aspen_bytes_t> items;
  for (const std::string& each : sent) items.push_back({each.data(), each.size()});
  succeed(aspen_channel_publish_many, caller_, "sensors/7", items.data(), items.size(), nullptr);
  succeed(aspen_channel_flush, caller_, nullptr);

  auto options = defaults(aspen_receive_options_init);
  options.count_max = 2;
  for (size_t received = 0; received < sent.size();) {
    const Op op = start(aspen_subscription_next, subscription.get(), &options);
    const auto batch = list_of(aspen_op_channel_message_list, op);
    ASSERT_EQ(batch.size(), 2U);
    for (const aspen_channel_message_t& message : batch) {
      EXPECT_TRUE(data_of(message) == sent[received++]);
      EXPECT_EQ(message.sequence, received);
      EXPECT_EQ(message.missed, 0U);
      EXPECT_STREQ(message.channel, "sensors/7");
      EXPECT_STREQ(message.publisher, aspen_node_id(caller_));
    }
  }
}

TEST_P(Modules, APublishOfABurstIsAnOperationLikeAnyOther) {
  const Subscription subscription = subscribe(server_, "burst");
  aspen_cq_t* queue = nullptr;
  ASSERT_EQ(aspen_cq_new(&queue), ASPEN_OK);
  constexpr uint64_t kCount = 200;
  for (uint64_t tag = 0; tag < kCount; ++tag) {
    const std::string data = std::to_string(tag);
    aspen_op_t* op = nullptr;
    ASSERT_EQ(aspen_channel_publish(caller_, "burst", data.data(), data.size(), nullptr, nullptr, 0, &op),
              ASPEN_OK);
    ASSERT_EQ(aspen_op_wait(op, -1), ASPEN_OK);
    aspen_op_cancel(op);
    EXPECT_EQ(aspen_op_status(op), ASPEN_OK);
    EXPECT_EQ(aspen_op_set_queue(op, queue, tag), ASPEN_OK);
    EXPECT_EQ(aspen_op_set_queue(op, queue, tag), ASPEN_INVALID_ARGUMENT);
    if (tag % 2 == 0) aspen_op_free(std::exchange(op, nullptr));
    aspen_event_t event{};
    ASSERT_EQ(aspen_cq_poll(queue, &event, 1), 1U);
    EXPECT_EQ(event.tag, tag);
    EXPECT_EQ(event.op, op);
    aspen_op_free(op);
  }
  aspen_cq_free(queue);
  for (uint64_t received = 0; received < kCount;) {
    const Op op = succeed(aspen_subscription_next, subscription.get(), nullptr);
    for (const aspen_channel_message_t& message : list_of(aspen_op_channel_message_list, op))
      EXPECT_STREQ(static_cast<const char*>(message.data), std::to_string(received++).c_str());
  }
}

TEST_P(Modules, AServiceIsListedAndAnswers) {
  const Service service = serve(server_, "math", "add");
  const Op listed = start(aspen_rpc_services, caller_, nullptr);
  const aspen_service_info_t info = list_of(aspen_op_service_info_list, listed).at(0);
  EXPECT_STREQ(info.name, "math");
  EXPECT_EQ(Texts(info.methods, info.methods + info.methods_count), Texts{"add"});
  EXPECT_EQ(Texts(info.providers, info.providers + info.providers_count), Texts{aspen_node_id(server_)});

  const Op op = call("math.add");
  const aspen_rpc_request_t got = request(service);
  EXPECT_EQ(got.kind, ASPEN_REQUEST_KIND_UNARY);
  EXPECT_STREQ(got.method, "add");
  EXPECT_STREQ(got.caller, aspen_node_id(caller_));
  EXPECT_EQ(data_of(got), "[1]");
  EXPECT_EQ(got.encoding, ASPEN_ENCODING_JSON);
  // The default of 10 s. It can read a little more, because the engine caches its clock per loop iteration.
  EXPECT_TRUE(got.timeout_ns > 0 && got.timeout_ns <= 11'000 * kMillisecondNs) << got.timeout_ns;
  EXPECT_EQ(aspen_service_reply(service.get(), got.call, "1", 1, ASPEN_ENCODING_JSON), ASPEN_OK);
  ASSERT_EQ(status_of(op), ASPEN_OK);
  EXPECT_EQ(data_of(*aspen_op_rpc_body(op.get())), "1");
  EXPECT_EQ(aspen_op_rpc_body(op.get())->encoding, ASPEN_ENCODING_JSON);
}

TEST_P(Modules, FailedCallsSayWhetherTheyMayHaveRun) {
  const Service service = serve(server_, "math", "add");
  EXPECT_TRUE(fails(call("math.divide"), ASPEN_NOT_FOUND, "divide"));

  Op op = call("math.add");
  EXPECT_EQ(aspen_service_fail(service.get(), request(service).call, "bad \xff byte"), ASPEN_OK);
  EXPECT_TRUE(fails(op, ASPEN_REMOTE_ERROR, "bad \uFFFD byte", ASPEN_APPLIED_MAYBE));

  op = call("math.add");
  EXPECT_EQ(aspen_service_reply(service.get(), request(service).call, "", SIZE_MAX, ASPEN_ENCODING_RAW),
            ASPEN_LIMIT_EXCEEDED);
  EXPECT_TRUE(fails(op, ASPEN_REMOTE_ERROR, "`reply` is too large", ASPEN_APPLIED_MAYBE));

  op = call("math.add");
  const uint64_t id = request(service).call;
  aspen_op_cancel(op.get());
  EXPECT_TRUE(fails(op, ASPEN_CANCELLED, "", ASPEN_APPLIED_MAYBE));
  const aspen_rpc_request_t notice = request(service);
  EXPECT_EQ(notice.kind, ASPEN_REQUEST_KIND_CANCEL);
  EXPECT_EQ(notice.call, id);
}

TEST_P(Modules, AStreamFinishesFailsOrIsAbandoned) {
  const Service service = serve(server_, "files", "read");
  RpcStream stream;
  const auto next = [&] { return start(aspen_rpc_stream_next, stream.get(), nullptr); };
  const auto open_and_read_a_part = [&] {
    const Op opening =
        start(aspen_rpc_call_stream, caller_, "files.read", "", 0, ASPEN_ENCODING_RAW, nullptr);
    const aspen_rpc_request_t got = request(service);
    EXPECT_EQ(got.kind, ASPEN_REQUEST_KIND_STREAM);
    EXPECT_EQ(status_of(opening), ASPEN_OK);
    stream.reset(aspen_op_take_rpc_stream(opening.get()));
    succeed(aspen_service_send, service.get(), got.call, "part", 4, ASPEN_ENCODING_RAW, nullptr);
    EXPECT_EQ(data_of(list_of(aspen_op_rpc_body_list, next()).at(0)), "part");
    return got.call;
  };

  aspen_service_finish(service.get(), open_and_read_a_part());
  EXPECT_TRUE(list_of(aspen_op_rpc_body_list, next()).empty());

  aspen_service_fail(service.get(), open_and_read_a_part(), "disk gone");
  EXPECT_TRUE(fails(next(), ASPEN_REMOTE_ERROR, "disk gone", ASPEN_APPLIED_MAYBE));

  const uint64_t id = open_and_read_a_part();
  stream.reset();
  EXPECT_EQ(request(service).kind, ASPEN_REQUEST_KIND_CANCEL);
  EXPECT_EQ(status_of(start(aspen_service_send, service.get(), id, "", 0, ASPEN_ENCODING_RAW, nullptr)),
            ASPEN_CANCELLED);
}

TEST_P(Modules, ADaemonTakesEventsUntilItIsStopped) {
  const LogHost host(server_);
  EXPECT_TRUE(fails(start(aspen_daemon_spawn, caller_, "unheard", "d", nullptr), ASPEN_NOT_FOUND, "unheard"));
  succeed(aspen_daemon_spawn, caller_, "log", "d", nullptr);
  succeed(aspen_daemon_send, caller_, "d", "a", 1, nullptr);
  EXPECT_TRUE(fails(start(aspen_daemon_call, caller_, "d", "!", 1, nullptr), ASPEN_REMOTE_ERROR,
                    "no shouting", ASPEN_APPLIED_MAYBE));
  EXPECT_EQ(call_log(caller_, "b"), "ab");

  succeed(aspen_daemon_subscribe, caller_, "d", "pages/>", nullptr);
  succeed(aspen_channel_publish, caller_, "pages/1", "c", 1, nullptr);
  for (int i = 0; i < 1000 && call_log(caller_, "") == "ab"; ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_EQ(call_log(caller_, ""), "abpages/1c");

  const Op page = start(aspen_daemon_list, caller_, "", nullptr);
  const aspen_daemon_info_t info = list_of(aspen_op_daemon_info_list, page).at(0);
  EXPECT_EQ((Texts{info.name, info.kind, info.host, info.phase}),
            (Texts{"d", "log", aspen_node_id(server_), "running"}));
  EXPECT_EQ(Texts(info.subscriptions, info.subscriptions + info.subscriptions_count), Texts{"pages/>"});
  EXPECT_TRUE(
      list_of(aspen_op_daemon_info_list, start(aspen_daemon_list, caller_, info.name, nullptr)).empty());

  succeed(aspen_daemon_stop, caller_, "d", nullptr);
  EXPECT_TRUE(fails(start(aspen_daemon_get, caller_, "d", nullptr), ASPEN_NOT_FOUND));
}

}  // namespace
}  // namespace aspen::capi_test
