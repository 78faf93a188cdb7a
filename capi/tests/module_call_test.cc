// The rules that all generated functions share: arguments, options, results and the life of handles.
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <thread>

#include "capi/tests/test_modules.h"

namespace aspen::capi_test {
namespace {

class ModuleCalls : public Capi {
 protected:
  void SetUp() override {
    Capi::SetUp();
    node_ = embedded();
  }
  void TearDown() override {
    node_.reset();
    Capi::TearDown();
  }
  aspen_node_t* node() const { return node_.get(); }
  Op publish(const char* channel, size_t size = 1, const aspen_publish_options_t* options = nullptr) const {
    return start(aspen_channel_publish, node(), channel, "x", size, options);
  }
  static Op next(const Subscription& subscription) {
    return start(aspen_subscription_next, subscription.get(), nullptr);
  }
  static size_t message_count(const Op& op) { return list_of(aspen_op_channel_message_list, op).size(); }

  NodePtr node_;
};

template <typename Function, typename... Arguments>
bool makes_no_operation(Function function, Arguments... arguments) {
  char stale = 0;
  auto* op = reinterpret_cast<aspen_op_t*>(&stale);
  return function(arguments..., nullptr, 0, &op) == ASPEN_INVALID_ARGUMENT && op == nullptr;
}

TEST_F(ModuleCalls, NullPointersMakeNoOperation) {
  const aspen_bytes_t no_data{nullptr, 1};
  const char* no_text = nullptr;
  EXPECT_TRUE(makes_no_operation(aspen_channel_publish, nullptr, "a", "x", 1, nullptr));
  EXPECT_TRUE(makes_no_operation(aspen_channel_publish, node(), nullptr, "x", 1, nullptr));
  EXPECT_TRUE(makes_no_operation(aspen_channel_publish, node(), "a", nullptr, 1, nullptr));
  EXPECT_TRUE(makes_no_operation(aspen_channel_publish_many, node(), "a", nullptr, 1, nullptr));
  EXPECT_TRUE(makes_no_operation(aspen_channel_publish_many, node(), "a", &no_data, 1, nullptr));
  EXPECT_TRUE(makes_no_operation(aspen_mesh_find, node(), &no_text, 1, nullptr));
  EXPECT_TRUE(makes_no_operation(aspen_subscription_next, nullptr, nullptr));
  EXPECT_EQ(aspen_mesh_peers(node(), nullptr, nullptr, 0, nullptr), ASPEN_INVALID_ARGUMENT);
  EXPECT_EQ(aspen_service_finish(nullptr, 1), ASPEN_INVALID_ARGUMENT);
  aspen_subscription_close(nullptr);
  aspen_subscription_free(nullptr);
  succeed(aspen_channel_publish, node(), "a", nullptr, 0, nullptr);
  succeed(aspen_mesh_find, node(), nullptr, 0, nullptr);
}

TEST_F(ModuleCalls, BadValuesFailTheOperationAndAreNamed) {
  EXPECT_TRUE(fails(publish("a\xff"), ASPEN_INVALID_ARGUMENT, "`channel` is not valid UTF-8"));
  EXPECT_TRUE(fails(publish("a//b"), ASPEN_INVALID_ARGUMENT, "a//b"));
  auto options = defaults(aspen_publish_options_init);
  options.timeout_ns = -1;
  EXPECT_TRUE(fails(publish("a", 1, &options), ASPEN_INVALID_ARGUMENT, "timeout_ns"));
  options.timeout_ns = INT64_MAX;
  EXPECT_EQ(status_of(publish("a", 1, &options)), ASPEN_OK);
  EXPECT_TRUE(fails(start(aspen_rpc_call, node(), "a.b", "", 0, 256, nullptr), ASPEN_INVALID_ARGUMENT,
                    "`encoding` is 256"));
  auto migrate = defaults(aspen_migrate_options_init);
  migrate.to = "nobody";
  EXPECT_TRUE(fails(start(aspen_daemon_migrate, node(), "d", &migrate), ASPEN_INVALID_ARGUMENT, "nobody"));
}

// The buffers are far shorter than their claimed sizes.
TEST_F(ModuleCalls, OversizedArgumentsAreRefusedUnread) {
  const size_t limit = aspen_limit_get(ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES);
  EXPECT_EQ(limit, 4U << 20);
  EXPECT_TRUE(fails(publish("big", limit + 1), ASPEN_LIMIT_EXCEEDED, "big"));
  EXPECT_TRUE(fails(publish("big", SIZE_MAX), ASPEN_LIMIT_EXCEEDED, "at most 4194304"));
  const std::vector<aspen_bytes_t> items(1000, {"x", limit});
  for (const size_t count : {items.size(), SIZE_MAX}) {
    EXPECT_TRUE(fails(start(aspen_channel_publish_many, node(), "a", items.data(), count, nullptr),
                      ASPEN_LIMIT_EXCEEDED, "one call takes at most"));
  }
  EXPECT_TRUE(
      fails(publish(std::string(100'000, 'a').c_str()), ASPEN_LIMIT_EXCEEDED, "`channel` is too long"));
}

TEST_F(ModuleCalls, OptionsOfOlderAndNewerHeadersAreUnderstood) {
  auto older = defaults(aspen_migrate_options_init);
  older.to = "beyond struct_size, so not read";
  older.struct_size = offsetof(aspen_migrate_options_t, to);
  EXPECT_EQ(status_of(start(aspen_daemon_migrate, node(), "absent", &older)), ASPEN_NOT_FOUND);
  older.struct_size = 0;
  EXPECT_TRUE(makes_no_operation(aspen_daemon_migrate, node(), "absent", &older));

  struct {
    aspen_mesh_options_t known;
    uint64_t unknown;
  } newer{};
  aspen_mesh_options_init(&newer.known, sizeof newer);
  succeed(aspen_mesh_peers, node(), &newer.known);
  newer.unknown = 1;
  EXPECT_TRUE(makes_no_operation(aspen_mesh_peers, node(), &newer.known));
}

TEST_F(ModuleCalls, ResultsOfAnotherKindAreNull) {
  const Op peers = succeed(aspen_mesh_peers, node(), nullptr);
  size_t count = 7;
  EXPECT_EQ(aspen_op_channel_message_list(peers.get(), &count), nullptr);
  EXPECT_EQ(count, 0U);
  EXPECT_EQ(aspen_op_rpc_body(peers.get()), nullptr);
  EXPECT_EQ(aspen_op_rpc_body(nullptr), nullptr);
  const Op opened = succeed(aspen_mesh_watch_open, node(), nullptr);
  EXPECT_EQ(aspen_op_take_service(opened.get()), nullptr);
  EXPECT_NE(MeshWatch(aspen_op_take_mesh_watch(opened.get())), nullptr);
  EXPECT_EQ(aspen_op_take_mesh_watch(opened.get()), nullptr);
}

TEST_F(ModuleCalls, HandlesThatNobodyTakesAreClosed) {
  const uint64_t limit = aspen_limit_get(ASPEN_LIMIT_MESH_WATCHES);
  for (uint64_t i = 0; i < 3 * limit; ++i) {
    const Op op = start(aspen_mesh_watch_open, node(), nullptr);
    if (i % 3 == 1) aspen_op_cancel(op.get());
    if (i % 3 != 0) status_of(op);
  }
  std::vector<Op> open(limit);
  for (Op& op : open) op = succeed(aspen_mesh_watch_open, node(), nullptr);
  EXPECT_TRUE(fails(start(aspen_mesh_watch_open, node(), nullptr), ASPEN_LIMIT_EXCEEDED));
}

TEST_F(ModuleCalls, OneNextIsPendingPerHandle) {
  const Subscription subscription = subscribe(node(), "a");
  Op pending = next(subscription);
  EXPECT_TRUE(fails(next(subscription), ASPEN_INVALID_ARGUMENT, "subscription already has a pending"));
  pending.reset();
  pending = next(subscription);
  EXPECT_EQ(status_of(publish("a")), ASPEN_OK);
  EXPECT_EQ(message_count(pending), 1U);
}

TEST_F(ModuleCalls, TimeoutsAndCancellationsLoseNothing) {
  const Subscription subscription = subscribe(node(), "a");
  auto brief = defaults(aspen_receive_options_init);
  brief.timeout_ns = kMillisecondNs / 50;
  EXPECT_TRUE(fails(start(aspen_subscription_next, subscription.get(), &brief), ASPEN_DEADLINE_EXCEEDED,
                    "nothing arrived before the deadline"));
  for (uint64_t sequence = 1; sequence <= 200; ++sequence) {
    const bool timed = sequence % 2 == 0;
    Op op = start(aspen_subscription_next, subscription.get(), timed ? &brief : nullptr);
    const Op published = publish("a");
    if (!timed) aspen_op_cancel(op.get());
    if (status_of(op) != ASPEN_OK) op = next(subscription);
    ASSERT_EQ(list_of(aspen_op_channel_message_list, op).at(0).sequence, sequence);
  }
}

TEST_F(ModuleCalls, ClosingAHandleEndsItsWaitThroughTheQueue) {
  aspen_cq_t* raw_queue = nullptr;
  ASSERT_EQ(aspen_cq_new(&raw_queue), ASPEN_OK);
  const Queue queue(raw_queue);
  const Subscription subscription = subscribe(node(), "a");
  aspen_op_t* op = nullptr;
  ASSERT_EQ(aspen_subscription_next(subscription.get(), nullptr, queue.get(), 42, &op), ASPEN_OK);
  const Op pending(op);
  const std::jthread other(aspen_subscription_close, subscription.get());
  aspen_subscription_close(subscription.get());
  EXPECT_EQ(message_count(pending), 0U);
  aspen_event_t event{};
  EXPECT_EQ(aspen_cq_poll(queue.get(), &event, 1), 1U);
  EXPECT_EQ(event.tag, 42U);
  EXPECT_EQ(message_count(next(subscription)), 0U);
}

TEST_F(ModuleCalls, ClosingTheNodeEndsEveryWait) {
  const Subscription subscription = subscribe(node(), "a");
  const Service service = serve(node(), "s", "m");
  const DaemonHost host(
      aspen_op_take_daemon_host(succeed(aspen_daemon_register, node(), "k", nullptr).get()));
  const MeshWatch watch(aspen_op_take_mesh_watch(succeed(aspen_mesh_watch_open, node(), nullptr).get()));
  const std::array waits{next(subscription), start(aspen_service_next, service.get(), nullptr),
                         start(aspen_mesh_watch_next, watch.get(), nullptr)};
  const Op work = start(aspen_daemon_host_next, host.get(), nullptr);
  succeed(aspen_node_close, node());
  EXPECT_TRUE(list_of(aspen_op_daemon_work_list, work).empty());  // its registration closed first
  for (const Op& op : waits) EXPECT_TRUE(fails(op, ASPEN_SHUTDOWN));
  EXPECT_TRUE(fails(publish("a"), ASPEN_SHUTDOWN));
  node_.reset();
  EXPECT_TRUE(fails(next(subscription), ASPEN_SHUTDOWN));
  EXPECT_EQ(aspen_service_finish(service.get(), 1), ASPEN_OK);
}

TEST_F(ModuleCalls, NodeHandleAndOperationAreFreedInAnyOrder) {
  std::string order = "hno";
  do {
    if (node_ == nullptr) node_ = embedded();
    Subscription subscription = subscribe(node(), "a");
    const Op untaken = succeed(aspen_channel_subscribe, node(), "b", nullptr);
    EXPECT_EQ(status_of(publish("a")), ASPEN_OK);
    const Op received = succeed(aspen_subscription_next, subscription.get(), nullptr);
    Op pending = next(subscription);
    std::thread([&] {
      for (const char which : order) {
        if (which == 'h') subscription.reset();
        if (which == 'n') node_.reset();
        if (which == 'o') pending.reset();
      }
    }).join();
    EXPECT_EQ(data_of(list_of(aspen_op_channel_message_list, received).at(0)), "x") << order;
  } while (std::ranges::next_permutation(order).found);
}

TEST_F(ModuleCalls, AForkedChildIsRefusedAndLeavesTheParentAlone) {
  Subscription subscription = subscribe(node(), "a");
  const Service service = serve(node(), "s", "m");
  const pid_t child = fork();
  if (child == 0) {
    const bool refused = makes_no_operation(aspen_mesh_peers, node(), nullptr) &&
                         makes_no_operation(aspen_subscription_next, subscription.get(), nullptr) &&
                         aspen_service_finish(service.get(), 1) == ASPEN_INVALID_ARGUMENT;
    subscription.reset();
    _exit(refused ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(status_of(publish("a")), ASPEN_OK);
  EXPECT_EQ(message_count(next(subscription)), 1U);
}

}  // namespace
}  // namespace aspen::capi_test
