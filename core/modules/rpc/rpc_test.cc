// RPC between whole nodes on loopback. The test's thread plays the handlers.
#include "core/modules/rpc/rpc.h"

#include <gmock/gmock.h>
#include <spawn.h>
#include <sys/wait.h>

#include <csignal>
#include <deque>

#include "core/modules/rpc/limits.h"
#include "core/node/test_cluster.h"

namespace aspen::rpc {
namespace {

using node::Mode;
using node::TestNode;
using testing::HasSubstr;

struct TestService {
  TestService(TestNode& host, const std::string& name) : host(host), id(open(host, name).value()) {}

  static Result<uint64_t> open(TestNode& host, const std::string& name) {
    return host.with<Rpc, uint64_t>(
        [&](Rpc& rpc, rt::Cx& cx) { return rpc.serve(cx, name, {"echo", "list"}, {}); });
  }
  std::vector<Request> take() {
    return host
        .with<Rpc, std::vector<Request>>([&](Rpc& rpc, rt::Cx& cx) { return rpc.next_requests(cx, id); })
        .value();
  }
  void post(std::function<void(Rpc&)> work) {
    host.node->post([work = std::move(work)](module::ModuleSet& modules) { work(modules.get<Rpc>()); });
  }
  void reply(const Request& request) {
    post([id = id, request](Rpc& rpc) { rpc.reply(id, request.call, request.data, request.encoding); });
  }
  void echo(size_t count = 1) {
    for (size_t done = 0; done < count;) {
      for (const Request& request : take()) {
        reply(request);
        ++done;
      }
    }
  }
  Result<> send(uint64_t call, const Bytes& data, DurationNs timeout = node::kCallTimeout) {
    module::Ordered<> sending;
    return host.with<Rpc>(
        [&](Rpc& rpc, rt::Cx& cx) { return (sending = rpc.send(id, call, data, Encoding::raw))(cx); },
        timeout);
  }

  TestNode& host;
  uint64_t id;
};

class RpcNodes : public node::ClusterTest {
 protected:
  using Pending = std::future<Result<Body>>;

  TestNode client() { return open(options(Mode::client, "", ticket_)); }
  static Pending call(TestNode& from, const std::string& target, const Body& body = {},
                      DurationNs timeout = 50 * kSecond) {
    return std::async(std::launch::async, [=, &from] {
      return from.with<Rpc, Body>(
          [&](Rpc& rpc, rt::Cx& cx) { return rpc.call(cx, target, body.data, body.encoding, {}); }, timeout);
    });
  }
  static std::vector<Pending> calls(TestNode& from, size_t count, const Body& body = {}) {
    std::vector<Pending> all(count);
    for (Pending& one : all) one = call(from, "s.echo", body);
    return all;
  }
  static auto call_all(TestNode& from, uint32_t need, DurationNs timeout = 50 * kSecond) {
    return std::async(std::launch::async, [=, &from] {
      return from.with<Rpc, std::vector<ProviderReply>>(
          [&](Rpc& rpc, rt::Cx& cx) { return rpc.call_all(cx, "s.echo", "x", Encoding::raw, need, {}); },
          timeout);
    });
  }
  static Error error_of(Pending pending) {
    const Result<Body> result = pending.get();
    return result ? Error(Code::OK, Applied::NO, "") : result.error();
  }
  // The caller's handle and the handler's request.
  static std::pair<uint64_t, Request> stream(TestNode& from, TestService& service, DurationNs duration = 0) {
    auto taken = std::async(std::launch::async, [&] { return service.take().at(0); });
    auto opened = from.with<Rpc, uint64_t>([&](Rpc& rpc, rt::Cx& cx) {
      return rpc.call_stream(cx, "s.list", "x", Encoding::raw, {.duration_max = duration});
    });
    return {opened.value(), taken.get()};
  }
  static Result<std::vector<Body>> parts(TestNode& from, uint64_t stream) {
    return from.with<Rpc, std::vector<Body>>(
        [&](Rpc& rpc, rt::Cx& cx) { return rpc.next_parts(cx, stream); });
  }
  static std::vector<ServiceInfo> services(TestNode& from) {
    return from.with<Rpc, std::vector<ServiceInfo>>([](Rpc& rpc, rt::Cx& cx) { return rpc.services(cx); })
        .value();
  }
  static size_t pending(TestNode& host) { return host.status()["modules"]["rpc"]["requests_pending"]; }
};

TEST_F(RpcNodes, ADrainDeliversTheLastReplies) {
  TestNode provider = open(options(Mode::found, "provider"));
  ticket_ = *provider.ticket();
  TestNode caller = client();
  TestService service(provider, "s");
  Pending pending = call(caller, "s.echo");
  const uint64_t call = service.take().at(0).call;
  ASSERT_TRUE(provider.with<Rpc>([&](Rpc& rpc, rt::Cx& cx) {
    rpc.reply(service.id, call, Bytes(kBodyBytesMax, 'x'), Encoding::raw);
    return rpc.drain_service(cx, service.id);
  }));
  const auto waiting = [](Rpc& rpc, rt::Cx& /*cx*/) -> rt::Task<Result<uint64_t>> {
    co_return rpc.status().at("calls_pending");
  };
  EXPECT_EQ((caller.with<Rpc, uint64_t>(waiting)), 0U);
  const auto knows_provider = [](mesh::Mesh& mesh, rt::Cx& /*cx*/) -> rt::Task<Result<bool>> {
    co_return !mesh.providers(mesh::OfferKind::service, "s").empty();
  };
  EXPECT_EQ((caller.with<mesh::Mesh, bool>(knows_provider)), false);
}

TEST_F(RpcNodes, AnEmbeddedNodeCallsItself) {
  TestNode node = open(options(Mode::embedded, "e"));
  const Body body{R"({"n": 1})", Encoding::json};
  Pending early = call(node, "s.echo", body);
  const Error absent = error_of(call(node, "s.echo", {}, 50 * kMillisecond));
  EXPECT_EQ(absent.code, Code::DEADLINE_EXCEEDED);
  EXPECT_EQ(absent.applied, Applied::NO);
  EXPECT_THAT(absent.message, HasSubstr("service \"s\" has no provider"));

  TestService service(node, "s");
  service.echo();
  EXPECT_EQ(early.get().value(), body);
  EXPECT_EQ(TestService::open(node, "s").error().code, Code::ALREADY_EXISTS);
  EXPECT_EQ(error_of(call(node, "s.ecko")).to_string(),
            R"(NOT_FOUND: service "s" has no method "ecko"; its methods are: echo, list)");
  service.post([&](Rpc& rpc) { rpc.close_service(service.id); });
  EXPECT_TRUE(service.take().empty());
  EXPECT_TRUE(services(node).empty());
}

TEST_F(RpcNodes, BodiesInTheirOwnFramesStayWithTheirCalls) {
  TestNode host = open(options(Mode::found, "0"));
  ticket_ = *host.ticket();
  TestService service(host, "s");
  TestNode remote = client();
  for (TestNode* from : {&host, &remote}) {
    std::vector<std::pair<Body, Pending>> all;
    for (const size_t size :
         {kBodyBytesMax, kOwnFrameBytesMin - 1, kOwnFrameBytesMin, size_t{0}, size_t{300'000}}) {
      for (const char letter : {'a', 'b', 'c'}) {
        const Body body{Bytes(size, letter)};
        all.emplace_back(body, call(*from, "s.echo", body));
      }
    }
    service.echo(all.size());
    for (auto& [body, reply] : all) EXPECT_TRUE(reply.get().value() == body) << body.data.size();
  }
}

TEST_F(RpcNodes, AStreamIsPacedAndFailsAfterItsParts) {
  TestNode node = open(options(Mode::embedded, "e"));
  TestService service(node, "s");
  const auto [id, request] = stream(node, service);
  EXPECT_FALSE(service.send(request.call, Bytes(kWindowBytes, 'x'), 50 * kMillisecond));
  EXPECT_EQ(parts(node, id).value().size(), 1u);
  EXPECT_TRUE(service.send(request.call, "last"));
  service.post([&](Rpc& rpc) { rpc.fail(service.id, request.call, "disk \xff"); });
  EXPECT_EQ(parts(node, id).value().at(0).data, "last");
  EXPECT_EQ(parts(node, id).error().to_string(), "REMOTE_ERROR: s.list failed: disk ?");

  const auto [single, answered] = stream(node, service);
  service.reply(answered);
  EXPECT_EQ(parts(node, single).value().at(0).data, "x");
  EXPECT_TRUE(parts(node, single).value().empty());
}

TEST_F(RpcNodes, RepliesAndErrorsCarryMetadata) {
  TestNode node = open(options(Mode::embedded, "e"));
  TestService service(node, "s");
  const module::Headers headers{{"etag", "7"}};
  const module::Headers trailers{{"cost", "2\r\n"}};
  const auto describe = [&](uint64_t call) {
    service.post([&, call](Rpc& rpc) {
      rpc.set_trailers(service.id, call, trailers);
      rpc.send_headers(service.id, call, headers);
    });
  };
  Pending failing = call(node, "s.echo");
  const uint64_t failed = service.take().at(0).call;
  describe(failed);
  service.post([&](Rpc& rpc) { rpc.fail_with_stack(service.id, failed, "\tno\r\n", "at main"); });
  const Error error = error_of(std::move(failing));
  ASSERT_TRUE(error.metadata);
  EXPECT_EQ(error.metadata->message, "\tno\r\n");
  EXPECT_EQ(error.metadata->headers, headers);
  EXPECT_EQ(error.metadata->trailers, trailers);

  const auto [id, request] = stream(node, service);
  const auto metadata = [&](bool until_end) {
    return node
        .with<Rpc, Response>([&](Rpc& rpc, rt::Cx& cx) { return rpc.stream_metadata(cx, id, until_end); })
        .value();
  };
  describe(request.call);
  EXPECT_EQ(metadata(false).headers, headers);
  EXPECT_TRUE(metadata(false).trailers.empty());
  service.reply(request);
  EXPECT_EQ(metadata(true).trailers, trailers);
  EXPECT_EQ(parts(node, id).value().size(), 1u);

  const auto [late, begun] = stream(node, service);
  EXPECT_TRUE(service.send(begun.call, "first"));
  describe(begun.call);
  EXPECT_EQ(parts(node, late).value().size(), 1u);
  EXPECT_THAT(parts(node, late).error().message, HasSubstr("before its first part"));
}

TEST_F(RpcNodes, ADeclinedCallMovesUntilNoProviderIsLeft) {
  auto members = cluster(1);
  TestNode other = client();
  TestService first(members[0], "s");
  const auto decline = [](TestService& service, uint64_t call) {
    service.post([id = service.id, call](Rpc& rpc) { rpc.decline(id, call, "warming up"); });
  };
  Pending unary = call(members[0], "s.echo", {"x"});
  const uint64_t taken = first.take().at(0).call;
  const auto [id, request] = stream(members[0], first);
  TestService second(other, "s");
  EXPECT_EQ(services(members[0]).at(0).providers.size(), 2u);
  decline(first, request.call);
  second.echo();
  EXPECT_EQ(parts(members[0], id).value().at(0).data, "x");

  decline(first, taken);
  decline(second, second.take().at(0).call);
  const Error error = error_of(std::move(unary));
  EXPECT_EQ(error.code, Code::UNAVAILABLE);
  EXPECT_EQ(error.applied, Applied::NO);
  ASSERT_TRUE(error.metadata);
  EXPECT_EQ(error.metadata->message, "warming up");
}

TEST_F(RpcNodes, ACallThatFailsFastFindsANewProviderButWaitsForNone) {
  auto members = cluster(1);
  TestNode caller = client();
  const auto ask = [&](CallOptions options = {}) {
    options.fail_fast = true;
    return std::async(std::launch::async, [&caller, options] {
      return caller.with<Rpc, Body>(
          [&](Rpc& rpc, rt::Cx& cx) { return rpc.call(cx, "s.echo", "", Encoding::raw, options); });
    });
  };
  EXPECT_EQ(error_of(ask()).code, Code::UNAVAILABLE);
  TestService service(members[0], "s");
  Pending served = ask();
  service.echo();
  EXPECT_TRUE(served.get());
  EXPECT_EQ(error_of(ask({.tags = {"gpu"}})).code, Code::UNAVAILABLE);
  members[0].close();
  const Error gone = error_of(ask());
  EXPECT_EQ(gone.code, Code::UNAVAILABLE);
  EXPECT_EQ(gone.applied, Applied::NO);
}

TEST_F(RpcNodes, ACallThatFailsFastFindsTheReplacementOfItsProvider) {
  auto members = cluster(1);
  TestNode caller = client();
  std::deque<TestNode> hosts;
  auto old = std::make_unique<TestService>(hosts.emplace_back(client()), "s");
  for (size_t round = 1; round <= 8; ++round) {
    auto reply = std::async(std::launch::async, [&] {
      return caller.with<Rpc, Body>([](Rpc& rpc, rt::Cx& cx) {
        return rpc.call(cx, "s.echo", "", Encoding::raw, {.fail_fast = true});
      });
    });
    ASSERT_TRUE(eventually([&] { return pending(old->host) == 1; }));
    auto next = std::make_unique<TestService>(hosts.emplace_back(client()), "s");
    old->post([id = old->id](Rpc& rpc) { rpc.close_service(id); });
    ASSERT_TRUE(eventually([&] { return pending(next->host) == 1; })) << round;
    next->echo();
    EXPECT_TRUE(reply.get());
    old = std::move(next);
  }
}

TEST_F(RpcNodes, AClosedStreamDoesNotLookComplete) {
  TestNode node = open(options(Mode::embedded, "e"));
  TestService service(node, "s");
  const uint64_t id = stream(node, service).first;
  auto reading = std::async(std::launch::async, [&] { return parts(node, id); });
  service.post([id](Rpc& rpc) { rpc.close_stream(id); });
  EXPECT_EQ(reading.get().error().code, Code::CANCELLED);
  EXPECT_TRUE(parts(node, kLeftStream).value().empty());
}

TEST_F(RpcNodes, CancelDeadlineAndTheCallersExitReachTheHandler) {
  auto members = cluster(1);
  TestNode caller = client();
  TestService service(members[0], "s");
  const auto [closed, request] = stream(caller, service);
  caller.node->post([closed](module::ModuleSet& modules) { modules.get<Rpc>().close_stream(closed); });
  EXPECT_EQ(service.take().at(0).kind, RequestKind::cancel);
  EXPECT_EQ(service.send(request.call, "").error().code, Code::CANCELLED);

  const auto [expiring, timed] = stream(caller, service, kSecond);
  EXPECT_GT(timed.timeout, 0);
  EXPECT_EQ(parts(caller, expiring).error().code, Code::DEADLINE_EXCEEDED);
  EXPECT_EQ(service.take().at(0).call, timed.call);

  const uint64_t orphan = stream(caller, service).second.call;
  caller.close();
  EXPECT_EQ(service.take().at(0).call, orphan);
  EXPECT_EQ(pending(members[0]), 0u);
}

TEST_F(RpcNodes, AnOrderlyExitFailsOnlyRunningCalls) {
  auto members = cluster(1);
  TestNode host = client();
  TestNode caller = client();
  TestService leaving(host, "s");
  Pending running = call(caller, "s.echo");
  leaving.take();
  TestService staying(members[0], "s");
  EXPECT_EQ(services(caller).at(0).providers.size(), 2u);
  auto queued = calls(caller, 10);
  EXPECT_TRUE(eventually([&] { return pending(host) + pending(members[0]) == 11; }));
  host.close();
  staying.echo(10);
  for (Pending& one : queued) EXPECT_TRUE(one.get());
  EXPECT_EQ(error_of(std::move(running)).code, Code::CONNECTION_LOST);
}

TEST_F(RpcNodes, ACallToAllEndsWithEnoughRepliesAndCancelsTheRest) {
  auto members = cluster(1);
  TestNode second = client();
  TestNode third = client();
  TestService a(members[0], "s");
  TestService b(second, "s");
  TestService c(third, "s");
  const auto raise = [](TestService& service) {
    service.post([id = service.id, call = service.take().at(0).call](Rpc& rpc) { rpc.fail(id, call, "no"); });
  };

  auto two = call_all(members[0], 2);
  const uint64_t loser = c.take().at(0).call;
  a.echo();
  b.echo();
  EXPECT_EQ(two.get().value().size(), 2u);
  EXPECT_EQ(c.take().at(0).call, loser);

  auto one = call_all(members[0], 1);
  for (TestService* service : {&a, &b, &c}) raise(*service);
  EXPECT_EQ(one.get().error().to_string(),
            "REMOTE_ERROR: 0 of 3 providers replied, of 1 needed; s.echo failed: no");
  EXPECT_THAT(call_all(members[0], 4, 50 * kMillisecond).get().error().message,
              HasSubstr("it needs 4 providers and found 3"));

  auto every = call_all(members[0], 0);
  a.echo();
  raise(b);
  EXPECT_TRUE(eventually([&] { return pending(third) == 1; }));
  c.post([&](Rpc& rpc) { rpc.close_service(c.id); });
  std::set<std::string> answers;
  const auto replies = every.get();
  for (const ProviderReply& reply : replies.value()) answers.insert(reply.data + reply.message);
  EXPECT_THAT(answers, testing::ElementsAre("s.echo failed: no", "x"));
}

// The second process of the next test. It takes one call and, while handling it, calls "parent".
TEST_F(RpcNodes, DISABLED_ChildProcess) {
  const char* ticket = std::getenv("ASPEN_TEST_TICKET");
  if (ticket == nullptr) GTEST_SKIP();
  TestNode node = open(options(Mode::client, "", ticket));
  TestService(node, "s").take();
  call(node, "parent.echo").wait();
}

TEST_F(RpcNodes, AKilledProcessCostsOnlyTheCallsItHad) {
  auto members = cluster(1);
  TestService parent(members[0], "parent");
  std::string command[] = {"/proc/self/exe", "--gtest_also_run_disabled_tests",
                           "--gtest_filter=*ChildProcess", "ASPEN_TEST_TICKET=" + ticket_,
                           "TMPDIR=" + root_.path("")};
  char* const arguments[] = {command[0].data(), command[1].data(), command[2].data(), nullptr};
  char* const environment[] = {command[3].data(), command[4].data(), nullptr};
  pid_t child = 0;
  ASSERT_EQ(posix_spawn(&child, arguments[0], nullptr, nullptr, arguments, environment), 0);
  Pending lost = call(members[0], "s.echo");
  const Request orphan = parent.take().at(0);
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);

  TestService spare(members[0], "s");
  std::this_thread::sleep_for(std::chrono::nanoseconds(kSecond));
  auto later = calls(members[0], 6);
  spare.echo(later.size());
  for (Pending& one : later) EXPECT_TRUE(one.get());
  const Error error = error_of(std::move(lost));
  EXPECT_EQ(error.code, Code::CONNECTION_LOST);
  EXPECT_EQ(error.applied, Applied::MAYBE);
  const Request notice = parent.take().at(0);
  EXPECT_EQ(notice.kind, RequestKind::cancel);
  EXPECT_EQ(notice.call, orphan.call);
}

TEST_F(RpcNodes, LargeCallsWaitForBuffersAndQueues) {
  auto members = cluster(1);
  TestNode caller = client();
  TestService service(members[0], "s");
  const Body body{Bytes(kBodyBytesMax, 'x')};
  auto all = calls(caller, 17, body);
  while (members[0].status()["modules"]["rpc"]["requests_refused"] == 0) {
    ASSERT_EQ(all[0].wait_for(std::chrono::milliseconds(10)), std::future_status::timeout);
  }
  service.post([id = service.id, requests = service.take()](Rpc& rpc) {
    for (const Request& request : requests) rpc.reply(id, request.call, request.data, request.encoding);
  });
  service.echo();
  for (Pending& one : all) {
    const Result<Body> reply = one.get();
    ASSERT_TRUE(reply) << reply.error().to_string();
    EXPECT_TRUE(*reply == body);
  }
}

TEST_F(RpcNodes, CallsNeedNoQuorum) {
  auto members = cluster(3);
  TestNode host = client();
  TestNode caller = client();
  members[1].close();
  members[2].close();
  EXPECT_FALSE(members[0].put("k", "v", 100 * kMillisecond));
  TestService service(host, "s");
  for (int round = 0; round < 2; ++round) {
    Pending answer = call(caller, "s.echo");
    service.echo();
    EXPECT_TRUE(answer.get());
    members[0].close();
  }
}

TEST_F(RpcNodes, ATicketsPrefixLimitsServiceNames) {
  auto members = cluster(1);
  ticket_ = members[0].ticket({.scope = "app/"}).value();
  TestNode limited = client();
  const TestService secret(members[0], "secret");
  TestService own(limited, "app/s");
  EXPECT_EQ(TestService::open(limited, "s").error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(error_of(call(limited, "secret.echo")).code, Code::PERMISSION_DENIED);
  EXPECT_EQ(services(limited).size(), 1u);
  Pending answer = call(members[0], "app/s.echo");
  own.echo();
  EXPECT_TRUE(answer.get());
  EXPECT_EQ(services(members[0]).size(), 2u);
}

}  // namespace
}  // namespace aspen::rpc
