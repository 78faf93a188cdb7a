// A handle owns its stream: what a read has fetched stays there until the program has seen the read complete.
#include <sys/epoll.h>
#include <unistd.h>

#include <thread>

#include "capi/tests/test_modules.h"

namespace aspen::capi_test {
namespace {

class Reads : public Capi {
 protected:
  void SetUp() override {
    Capi::SetUp();
    node_ = embedded();
    aspen_cq_t* queue = nullptr;
    ASSERT_EQ(aspen_cq_new(&queue), ASPEN_OK);
    queue_.reset(queue);
  }
  void TearDown() override {
    node_.reset();
    Capi::TearDown();
  }

  aspen_node_t* node() const { return node_.get(); }
  void publish(const std::string& text) const {
    succeed(aspen_channel_publish, node(), "a", text.data(), text.size(), nullptr);
  }
  Subscription join_group() const {
    auto options = defaults(aspen_subscribe_options_init);
    options.group = "workers";
    options.delivery = ASPEN_DELIVERY_RELIABLE;
    return Subscription(
        aspen_op_take_subscription(succeed(aspen_channel_subscribe, node(), "a", &options).get()));
  }
  // Waits for the operation's event without taking it, so the program has not seen the result.
  Op unseen(Op op) const {
    EXPECT_EQ(aspen_op_set_queue(op.get(), queue_.get(), 1), ASPEN_OK);
    EXPECT_EQ(aspen_cq_wait(queue_.get(), 30'000 * kMillisecondNs), ASPEN_OK);
    return op;
  }
  aspen_event_t take_event() const {
    aspen_event_t event{};
    EXPECT_EQ(aspen_cq_poll(queue_.get(), &event, 1), 1U);
    return event;
  }
  static Op next(const Subscription& subscription) {
    return start(aspen_subscription_next, subscription.get(), nullptr);
  }
  static std::string first_message(const Op& op) {
    return data_of(list_of(aspen_op_channel_message_list, op).at(0));
  }
  bool is_handled() const {
    auto options = defaults(aspen_flush_options_init);
    options.handled = 1;
    options.timeout_ns = 100 * kMillisecondNs;
    return status_of(start(aspen_channel_flush, node(), &options)) == ASPEN_OK;
  }

  NodePtr node_;
  Queue queue_;
};

TEST_F(Reads, AFreedReadLeavesItsBatch) {
  const Subscription subscription = join_group();
  publish("1");
  publish("2");
  unseen(next(subscription));
  EXPECT_EQ(take_event().op, nullptr);
  unseen(next(subscription));
  EXPECT_EQ(first_message(next(subscription)), "1");
  EXPECT_EQ(first_message(next(subscription)), "2");
}

TEST_F(Reads, TheNextReadTakesOverFromOneThatWasNotSeen) {
  const Subscription subscription = subscribe(node(), "a");
  publish("1");
  const Op first = unseen(next(subscription));
  publish("2");
  EXPECT_EQ(first_message(next(subscription)), "1");
  const aspen_event_t event = take_event();
  EXPECT_EQ(event.status, ASPEN_CANCELLED);
  EXPECT_EQ(event.reserved, 0U);
  EXPECT_TRUE(fails(first, ASPEN_CANCELLED, "the next read has its items"));
}

// Programs use a read only to be woken, and never look at its items.
TEST_F(Reads, AnySignOfCompletionTakesTheBatch) {
  const Subscription subscription = join_group();
  for (const char* text : {"1", "2", "3", "4"}) publish(text);
  EXPECT_EQ(aspen_op_wait(next(subscription).get(), -1), ASPEN_OK);
  const Op polled = unseen(next(subscription));
  EXPECT_EQ(take_event().status, ASPEN_OK);
  const Op cancelled = unseen(next(subscription));
  aspen_op_cancel(cancelled.get());
  EXPECT_EQ(aspen_op_done(cancelled.get()), 1);
  EXPECT_EQ(first_message(next(subscription)), "4");
  EXPECT_EQ(first_message(cancelled), "3");
}

TEST_F(Reads, ReadsThatAreFreedInFlightLoseNothing) {
  const Subscription subscription = join_group();
  for (int i = 0; i < 300; ++i) {
    publish(std::to_string(i));
    for (int freed = 0; freed <= i % 3; ++freed) next(subscription);
    publish("after");
    ASSERT_EQ(first_message(next(subscription)), std::to_string(i));
    ASSERT_EQ(first_message(next(subscription)), "after");
  }
}

TEST_F(Reads, AnAckDoesNotCoverAnUnseenBatch) {
  const Subscription subscription = join_group();
  publish("1");
  unseen(next(subscription));
  succeed(aspen_subscription_ack, subscription.get(), nullptr);
  EXPECT_TRUE(
      fails(start(aspen_subscription_nack, subscription.get(), nullptr), ASPEN_INVALID_ARGUMENT, "nack"));
  EXPECT_FALSE(is_handled());
  EXPECT_EQ(first_message(next(subscription)), "1");
  succeed(aspen_subscription_ack, subscription.get(), nullptr);
  succeed(aspen_channel_flush, node(), nullptr);
}

TEST_F(Reads, ACloseDiscardsMessagesButNotRequests) {
  const Subscription subscription = subscribe(node(), "a");
  publish("1");
  unseen(next(subscription));
  take_event();
  aspen_subscription_close(subscription.get());
  const Op end = succeed(aspen_subscription_next, subscription.get(), nullptr);
  EXPECT_EQ(aspen_op_ended(end.get()), 1);

  const Service service = serve(node(), "echo", "say");
  const Op call = start(aspen_rpc_call, node(), "echo.say", "x", 1, ASPEN_ENCODING_RAW, nullptr);
  unseen(start(aspen_service_next, service.get(), nullptr));
  aspen_service_close(service.get());
  const Op requests = start(aspen_service_next, service.get(), nullptr);
  aspen_service_reply(service.get(), list_of(aspen_op_rpc_request_list, requests).at(0).call, "", 0, 0);
  EXPECT_EQ(status_of(call), ASPEN_OK);
}

TEST_F(Reads, EachStreamedRequestKeepsItsOwnParts) {
  const Service service = serve(node(), "sum", "all");
  std::vector<RpcStream> streams;
  std::vector<uint64_t> calls;
  for (const char* part : {"1", "2", "3", "4"}) {
    const Op requests = start(aspen_service_next, service.get(), nullptr);
    streams.emplace_back(
        aspen_op_take_rpc_stream(succeed(aspen_rpc_open, node(), "sum.all", 0, nullptr).get()));
    succeed(aspen_rpc_stream_send, streams.back().get(), part, 1, ASPEN_ENCODING_RAW, nullptr);
    calls.push_back(list_of(aspen_op_rpc_request_list, requests).at(0).call);
    unseen(start(aspen_service_receive, service.get(), calls.back(), nullptr));
    take_event();
  }
  for (size_t i = 0; i < calls.size(); ++i) {
    const Op parts = start(aspen_service_receive, service.get(), calls[i], nullptr);
    EXPECT_EQ(data_of(list_of(aspen_op_rpc_body_list, parts).at(0)), std::to_string(i + 1));
  }
}

// A client reads a log, so that a fetch takes a round trip.
class RemoteReads : public Reads {
 protected:
  void SetUp() override {
    Reads::SetUp();
    server_.reset(aspen_op_take_node(open_op(ASPEN_MODE_FOUND, root_ + "/server", "127.0.0.1:0").get()));
    const Op ticket = succeed(aspen_node_ticket, server_.get(), 0);
    client_.reset(
        aspen_op_take_node(open_op(ASPEN_MODE_CLIENT, "", nullptr, aspen_op_text(ticket.get())).get()));
    auto follow = defaults(aspen_event_log_read_options_init);
    follow.follow = 1;
    reader_.reset(
        aspen_op_take_log_reader(succeed(aspen_event_log_read, client_.get(), "log", &follow).get()));
  }
  void append() {
    const aspen_bytes_t record{"1", 1};
    succeed(aspen_event_log_append, server_.get(), "log", &record, 1, nullptr);
  }

  NodePtr server_, client_;
  std::unique_ptr<aspen_log_reader_t, Deleter<aspen_log_reader_free>> reader_;
};

TEST_F(RemoteReads, ShortOnesAdvance) {
  append();
  auto poll = defaults(aspen_event_log_options_init);
  poll.timeout_ns = 1;
  int32_t status = ASPEN_DEADLINE_EXCEEDED;
  for (int i = 0; i < 10'000 && status == ASPEN_DEADLINE_EXCEEDED; ++i) {
    status = status_of(start(aspen_log_reader_next, reader_.get(), &poll));
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  EXPECT_EQ(status, ASPEN_OK);
}

TEST_F(RemoteReads, OneWaitsForTheAbandonedOneBeforeIt) {
  for (int i = 0; i < 50; ++i) {
    append();
    for (int freed = 0; freed < 3; ++freed) start(aspen_log_reader_next, reader_.get(), nullptr);
    ASSERT_EQ(status_of(start(aspen_log_reader_next, reader_.get(), nullptr)), ASPEN_OK);
  }
}

TEST_F(Reads, AnUnseenTakeReturnsItsItemWithoutAnAttempt) {
  const aspen_bytes_t item{"1", 1};
  succeed(aspen_queue_put, node(), "q", &item, 1, nullptr);
  unseen(start(aspen_queue_take, node(), "q", nullptr));
  const Op take = start(aspen_queue_take, node(), "q", nullptr);
  EXPECT_EQ(list_of(aspen_op_queue_item_list, take).at(0).attempt, 1U);
}

TEST_F(Reads, ClosingTheNodeDrainsItsServices) {
  const NodePtr server(aspen_op_take_node(open_op(ASPEN_MODE_FOUND, root_ + "/server", "127.0.0.1:0").get()));
  const Op ticket = succeed(aspen_node_ticket, server.get(), 0);
  const NodePtr caller(
      aspen_op_take_node(open_op(ASPEN_MODE_CLIENT, "", nullptr, aspen_op_text(ticket.get())).get()));
  const Service service = serve(server.get(), "echo", "say");
  const Op call = start(aspen_rpc_call, caller.get(), "echo.say", "x", 1, ASPEN_ENCODING_RAW, nullptr);
  const Op requests = start(aspen_service_next, service.get(), nullptr);
  const uint64_t id = list_of(aspen_op_rpc_request_list, requests).at(0).call;
  const Op closing = start(aspen_node_close, server.get());
  EXPECT_EQ(aspen_op_wait(closing.get(), 100 * kMillisecondNs), ASPEN_DEADLINE_EXCEEDED);
  aspen_service_reply(service.get(), id, "", 0, 0);
  EXPECT_EQ(status_of(call), ASPEN_OK);
  EXPECT_EQ(status_of(closing), ASPEN_OK);
}

TEST_F(Reads, FreeingTheNodeClosesItWhileAnotherThreadUsesAHandle) {
  for (int i = 0; i < 10; ++i) {
    const Subscription subscription = subscribe(node(), "a");
    const std::jthread user([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) {
        // In bursts, which stay below the limit of operations in flight.
        Op last;
        for (int j = 0; j < 64; ++j) last = start(aspen_subscription_statistics, subscription.get(), nullptr);
        status_of(last);
      }
    });
    publish("1");
    node_.reset();
    node_ = embedded();
    ASSERT_NE(node_, nullptr);
  }
}

TEST_F(Reads, APollThatLeavesEventsMakesAnotherEdge) {
  const int epoll = epoll_create1(0);
  epoll_event edge{.events = EPOLLIN | EPOLLET, .data = {}};
  ASSERT_EQ(epoll_ctl(epoll, EPOLL_CTL_ADD, aspen_cq_fd(queue_.get()), &edge), 0);
  for (const uint64_t tag : {1, 2, 3}) aspen_cq_post(queue_.get(), tag);
  std::vector<uint64_t> tags;
  while (epoll_wait(epoll, &edge, 1, 0) == 1) tags.push_back(take_event().tag);
  EXPECT_EQ(tags, (std::vector<uint64_t>{1, 2, 3}));
  ::close(epoll);
}

TEST_F(Reads, APostWakesAWaitingThread) {
  const std::jthread waiter([&] { EXPECT_EQ(aspen_cq_wait(queue_.get(), -1), ASPEN_OK); });
  EXPECT_EQ(aspen_cq_post(queue_.get(), 7), ASPEN_OK);
}

TEST_F(Reads, ZeroedOptionsAreExplained) {
  const aspen_call_options_t zeroed{};
  aspen_op_t* op = nullptr;
  EXPECT_EQ(aspen_kv_get(node(), "k", 1, &zeroed, nullptr, 0, &op), ASPEN_INVALID_ARGUMENT);
  EXPECT_TRUE(std::string_view(aspen_op_message(op)).contains("_init"));
}

}  // namespace
}  // namespace aspen::capi_test
