#include "core/lab/liveness/stage.h"

#include "core/modules/channel/channels.h"
#include "core/modules/coord/locks.h"

namespace aspen::lab::liveness {
namespace {

constexpr DurationNs kSetUpTime = 20 * kSecond;
constexpr const char* kStageKey = "~stage";
constexpr const char* kStageLock = "stage";

rpc::Rpc& calls_of(const Visit& at) {
  return at.engine->modules().get<rpc::Rpc>();
}

rt::Task<Result<>> call_once(rt::Cx& cx, Visit at, std::string target, Bytes request,
                             rpc::CallOptions options) {
  ASPEN_CO_TRY(const rpc::Body reply,
               co_await calls_of(at).call(cx, std::move(target), request, {}, std::move(options)));
  if (reply.data != request) co_return fail(Code::INTERNAL, "the reply differs from the request");
  co_return Result<>();
}

rt::Task<Result<>> read_stream(rt::Cx& cx, Visit at, std::string target, rpc::CallOptions options) {
  ASPEN_CO_TRY(const uint64_t stream,
               co_await calls_of(at).call_stream(cx, std::move(target), "part", {}, std::move(options)));
  const Result<std::vector<rpc::Body>> parts = co_await calls_of(at).next_parts(cx, stream);
  calls_of(at).close_stream(stream);
  ASPEN_CO_CHECK(parts);
  if (parts->size() != 1) co_return fail(Code::INTERNAL, "the stream has {} parts", parts->size());
  co_return Result<>();
}

}  // namespace

Stage::Stage(World& world, Cluster& cluster, Machine::Transport transport)
    : world(world),
      cluster(cluster),
      random(world.random("stage")),
      over_quic(transport == Machine::Transport::quic) {
  world.network().faults = {.latency = random.between(50, 3000) * kMicrosecond,
                            .jitter = random.between(0, 200) * kMicrosecond};
  client = &add_machine();
  for (Worker& host : hosts) {
    host.machine = &add_machine();
    if (world.violation()) return;
    host.id = host.machine->engine()->id();
    begin(*host.machine, [this, &host](rt::Cx& cx, Visit at) { return serve(cx, at, host); });
    begin(*host.machine, [this, &host](rt::Cx& cx, Visit at) { return consume(cx, at, host, "news", ""); });
    begin(*host.machine,
          [this, &host](rt::Cx& cx, Visit at) { return consume(cx, at, host, "tasks", "workers"); });
  }
  await("the hosts serve and subscribe", kSetUpTime, [this] { return ready_ == 3 * hosts.size(); });
  for (const Worker& host : hosts) expect("a first call", kSetUpTime, call({.provider = host.id}));
  expect("a first message", kSetUpTime, publish("news", 1));
  expect("a first write", kSetUpTime, put());
  world.run_for(random.between(kSecond, 4 * kSecond));
}

Machine& Stage::add_machine() {
  const size_t number = machines_.size() + 1;
  Machine& machine =
      machines_.emplace_back(world, 5000 + number, fmt::format("10.0.2.{}:7000", number),
                             over_quic ? Machine::Transport::quic : Machine::Transport::simulated);
  machine.start({.mode = node::Mode::client, .ticket = cluster.ticket()});
  await("a client opens", kSetUpTime, [&] { return machine.engine() != nullptr; });
  return machine;
}

Machine& Stage::follower() {
  const size_t first = random.below(cluster.size());
  return cluster.member(&cluster.member(first) != cluster.leader() ? first : (first + 1) % cluster.size());
}

std::vector<Machine*> Stage::machines() {
  std::vector<Machine*> all = cluster.machines();
  for (Machine& machine : machines_) all.push_back(&machine);
  return all;
}

void Stage::require(bool holds, std::string_view what) {
  if (!holds) world.violate("progress", fmt::format("expected that {}", what));
}

void Stage::await(std::string_view what, DurationNs limit, const std::function<bool()>& done) {
  require(world.run_until(done, limit), fmt::format("{} within {} ms", what, limit / kMillisecond));
}

Stage::Pending Stage::begin(Machine& at, VisitBody body) {
  auto pending = std::make_shared<std::optional<Result<>>>();
  if (world.violation()) return pending;
  visit(world, cluster, at, Random(random.next()), kNever, "stage",
        [pending, body = std::move(body)](rt::Cx& cx, Visit here) -> rt::Task<Result<>> {
          *pending = co_await body(cx, here);
          co_return Result<>();
        });
  return pending;
}

void Stage::expect(std::string_view what, DurationNs limit, const Pending& pending, Code code) {
  await(fmt::format("{} ends", what), limit, [&] { return pending->has_value(); });
  const Result<> outcome = pending->value_or(Result<>());
  if ((outcome ? Code::OK : outcome.error().code) == code) return;
  world.violate(code == Code::OK ? "needless failure" : "hidden failure",
                fmt::format("{}: {}", what, outcome ? "it succeeded" : outcome.error().to_string()));
}

rt::Task<Result<>> Stage::serve(rt::Cx& cx, Visit at, Worker& host) {
  const std::vector<std::string> methods{"echo", "hold"};
  ASPEN_CO_TRY(const uint64_t service, co_await calls_of(at).serve(cx, "work", methods, {}));
  for (++ready_;;) {
    ASPEN_CO_TRY(const std::vector<rpc::Request> requests, co_await calls_of(at).next_requests(cx, service));
    if (requests.empty() || at.dead()) co_return Result<>();
    for (const rpc::Request& request : requests) {
      if (request.kind == rpc::RequestKind::cancel) continue;
      ++host.calls;
      if (host.hangs) continue;
      at.engine->operations().spawn(
          "handler", [=, this, &host](rt::Cx& task) { return handle(task, at, host, service, request); });
    }
  }
}

rt::Task<Result<>> Stage::handle(rt::Cx& cx, Visit at, Worker& host, uint64_t service, rpc::Request request) {
  while (request.method == "hold" && holding_ && &host == &hosts.front())
    ASPEN_CO_CHECK(co_await cx.sleep(kPrompt / 4));
  if (request.kind == rpc::RequestKind::unary) {
    calls_of(at).reply(service, request.call, request.data, {});
    co_return Result<>();
  }
  module::Ordered<> sent = calls_of(at).send(service, request.call, request.data, {});
  ASPEN_CO_CHECK(co_await sent(cx));
  calls_of(at).finish(service, request.call);
  co_return Result<>();
}

rt::Task<Result<>> Stage::consume(rt::Cx& cx, Visit at, Worker& host, std::string channel,
                                  std::string group) {
  auto& channels = at.engine->modules().get<channel::Channels>();
  const channel::SubscribeOptions options{.group = std::move(group)};
  ASPEN_CO_TRY(const uint64_t subscription, co_await channels.subscribe_with(cx, channel, options));
  for (++ready_;;) {
    ASPEN_CO_TRY(const auto messages, co_await channels.next(cx, subscription, 0));
    if (messages.empty() || at.dead()) co_return Result<>();
    for (const channel::Message& message : messages) {
      require(message.missed == 0, "no message is reported as missed");
      host.messages[channel].push_back(message.data);
    }
  }
}

Stage::Pending Stage::put(Machine* at) {
  return begin(at != nullptr ? *at : *client, [this](rt::Cx& cx, Visit here) -> rt::Task<Result<>> {
    kv::Command command;
    command.transaction.then = {{.key = kStageKey, .value = "value"}};
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await here.router().write(cx, std::move(command)));
    if (!here.dead()) written_ = reply.revision;
    co_return Result<>();
  });
}

Stage::Pending Stage::call(rpc::CallOptions options, Machine* at, size_t bytes) {
  return begin(at != nullptr ? *at : *client, [options = std::move(options), bytes](rt::Cx& cx, Visit here) {
    return call_once(cx, here, "work.echo", Bytes(bytes, 'x'), options);
  });
}

Stage::Pending Stage::publish(const std::string& channel, size_t count, Machine* at) {
  std::vector<Bytes> messages;
  std::vector<Bytes>& all = published_[channel];
  while (messages.size() < count) messages.push_back(all.emplace_back(std::to_string(all.size())));
  return begin(at != nullptr ? *at : *client,
               [channel, messages](rt::Cx& cx, Visit here) -> rt::Task<Result<>> {
                 auto& channels = here.engine->modules().get<channel::Channels>();
                 module::Ordered<> published = channels.publish(channel, messages);
                 ASPEN_CO_CHECK(co_await published(cx));
                 module::Ordered<> flushed = channels.flush_with(false, "");
                 co_return co_await flushed(cx);
               });
}

Stage::Pending Stage::call_impatiently(bool streams, const rpc::CallOptions& options, DurationNs patience) {
  return begin(*client, [streams, options, patience](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    rt::Region calling(cx);
    calling.spawn("call", [&](rt::Cx& task) {
      return streams ? read_stream(task, at, "work.echo", options)
                     : call_once(task, at, "work.echo", {}, options);
    });
    std::ignore = co_await cx.sleep(patience);
    calling.cancel({rt::CancelKind::user, "it takes too long"});
    co_await calling.close();
    co_return Result<>();
  });
}

void Stage::start_calls() {
  holding_ = true;
  const size_t before = hosts[0].calls;
  const rpc::CallOptions first{.provider = hosts[0].id};
  running_ = {
      begin(*client, [first](rt::Cx& cx, Visit at) { return call_once(cx, at, "work.hold", "held", first); }),
      begin(*client, [first](rt::Cx& cx, Visit at) { return read_stream(cx, at, "work.hold", first); })};
  await("two calls start", kPrompt, [&] { return hosts[0].calls == before + 2; });
  world.run_for(random.between(0, kSecond));
}

void Stage::finish_calls(DurationNs limit, Code code) {
  holding_ = false;
  const TimeNs end = world.now() + limit;
  for (const Pending& pending : running_) expect("a running call", end - world.now(), pending, code);
}

Stage::Pending Stage::start_repeatable_call() {
  holding_ = true;
  for (const size_t before = hosts[0].calls;;) {  // until a key leads to the first host
    const rpc::CallOptions options{.idempotency_key = std::to_string(random.next()), .attempts_max = 2};
    Pending pending = begin(
        *client, [options](rt::Cx& cx, Visit at) { return call_once(cx, at, "work.hold", {}, options); });
    await("a call starts", kPrompt, [&] { return hosts[0].calls > before || pending->has_value(); });
    if (hosts[0].calls > before || world.violation()) return pending;
  }
}

void Stage::take_lock() {
  expect("taking a lock", kSetUpTime, begin(*client, [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
           auto& locks = at.engine->modules().get<coord::Locks>();
           const std::vector<std::string> names{kStageLock};
           ASPEN_CO_TRY(const uint64_t held, co_await locks.lock(cx, names, 5 * kSecond, false, false));
           ASPEN_CO_TRY(const auto info, co_await locks.info(held)(cx));
           lock_token_ = info.token;
           co_return Result<>();
         }));
}

void Stage::expect_lock_held() {
  expect("a write under the lock", kSecond,
         begin(*client, [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
           kv::Command command;
           command.transaction.then = {coord::to_op(coord::fence_step(kStageLock, lock_token_))};
           ASPEN_CO_CHECK(co_await at.router().write(cx, std::move(command)));
           co_return Result<>();
         }));
}

void Stage::open_watches() {
  for (size_t i = 0; i < cluster.size(); ++i) {
    uint64_t& seen = watched_.emplace_back();
    const kv::WatchRequest request{.start = kStageKey, .first_revision = written_};
    begin(*client, [&seen, request](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(const auto watch, co_await at.engine->watches().open(cx, request));
      for (;;) {
        ASPEN_CO_TRY(const node::WatchItem item, co_await watch->next(cx));
        if (!item.events.empty()) seen = item.revision;
      }
    });
    await("a watch opens", kSetUpTime, [&] { return seen > 0; });
  }
  world.run_for(random.between(0, kSecond));
}

void Stage::expect_watched_put(DurationNs limit) {
  const TimeNs end = world.now() + limit;
  expect("a write", limit, put());
  await("every watch tells of the write", end - world.now(),
        [this] { return std::ranges::min(watched_) >= written_; });
}

void Stage::expect_news(DurationNs limit) {
  await("both hosts have all messages", limit, [this] {
    return std::ranges::all_of(hosts,
                               [this](Worker& host) { return host.messages["news"] == published_["news"]; });
  });
}

}  // namespace aspen::lab::liveness
