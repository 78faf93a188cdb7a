// A whole node with blocking daemon operations, and a program for it to host.
#pragma once

#include <atomic>

#include "core/base/codes.h"
#include "core/modules/daemon/daemons.h"
#include "core/node/test_cluster.h"

namespace aspen::daemon {

// Its state is its events, concatenated. The event "?" returns the state and "#" its hash; "!" raises after
// it is appended, and "hang" never returns. "do" asks for `effects`. Other events return their position.
struct TestProgram {
  static constexpr WorkKind kNothing = WorkKind::destroy;
  std::atomic<WorkKind> raises = kNothing;
  std::atomic<WorkKind> hangs = kNothing;
  std::atomic<size_t> objects = 0;
  std::atomic<size_t> events = 0;
  std::atomic<size_t> restores = 0;
  std::atomic<size_t> replayed = 0;
  std::atomic<uint32_t> restored_version = 0;
  std::atomic<size_t> hung = 0;
  std::atomic<DurationNs> event_time = 0;
  std::atomic<bool> blocked = false;  // it keeps its batch and asks for no other
  std::atomic<EventKind> last_control = EventKind::message;
  std::vector<Effect> effects;
  uint64_t registration = 0;
  std::map<uint64_t, Bytes> states;

  rt::Task<Result<>> run(rt::Cx& cx, Daemons& daemons) {
    for (;;) {
      ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
      if (batch.empty()) co_return Result<>();
      while (blocked) ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
      for (const Work& work : batch) {
        if (work.kind == WorkKind::process && event_time > 0) ASPEN_CO_CHECK(co_await cx.sleep(event_time));
        Bytes answer = perform(work);
        objects = states.size();
        hung += work.data == "hang" ? 1 : 0;
        for (const Effect& one : work.data == "do" ? effects : std::vector<Effect>())
          daemons.emit(registration, work.id, one.kind, one.name, one.data, one.delay, one.period);
        if (work.kind == hangs || work.data == "hang") continue;
        if (work.kind == raises || work.data == "!") {
          daemons.fail(registration, work.id, "boom");
        } else {
          daemons.answer(registration, work.id, std::move(answer));
        }
      }
    }
  }

  Bytes perform(const Work& work) {
    EXPECT_NE(states.contains(work.instance), work.kind == WorkKind::create);
    Bytes& state = states[work.instance];
    if (work.kind == WorkKind::snapshot || work.data == "?") return state;
    if (work.data == "#") return std::to_string(std::hash<Bytes>()(state));
    if (work.missed > 0) state += fmt::format("(missed {})", work.missed);
    state += work.data;
    for (const module::Header& header : work.headers)
      state += fmt::format("[{}={}]", header.name, header.value);
    if (work.kind == WorkKind::process) ++events;
    if (work.replaying) ++replayed;
    if (work.kind == WorkKind::restore) restored_version = work.version;
    if (work.kind == WorkKind::restore) ++restores;
    if (work.kind == WorkKind::control) last_control = work.event;
    if (work.kind == WorkKind::destroy) states.erase(work.instance);
    return std::to_string(work.position);
  }
};

inline constexpr uint64_t kAnyLife = 0;

// "ok", or the error.
template <typename T>
std::string outcome(const Result<T>& result) {
  return result ? "ok" : result.error().to_string();
}

struct DaemonNode : node::TestNode {
  static constexpr DurationNs kPatience = 50 * kSecond;
  explicit DaemonNode(node::TestNode opened) : TestNode(std::move(opened)) {}
  NodeId id() const { return NodeId::parse(facts.id).value(); }

  template <typename T, typename... Parameters, typename... Args>
  Result<T> invoke(rt::Task<Result<T>> (Daemons::*method)(rt::Cx&, Parameters...), DurationNs timeout,
                   Args... args) {
    return with<Daemons, T>([&](Daemons& daemons, rt::Cx& cx) { return (daemons.*method)(cx, args...); },
                            timeout);
  }
  template <typename T>
  std::future<Result<T>> begin(node::Node::Begin<T> start, DurationNs timeout = kPatience) {
    auto promise = std::make_shared<std::promise<Result<T>>>();
    auto future = promise->get_future();
    node->call<T>("test", timeout, false, std::move(start),
                  [promise](Result<T> result) { promise->set_value(std::move(result)); });
    return future;
  }

  void host(WorkKind raises = TestProgram::kNothing) {
    program = std::make_shared<TestProgram>();
    program->raises = raises;
    program->effects = effects;
    program->hangs = hangs;
    program->registration = invoke(&Daemons::register_host, kPatience, "log",
                                   KindOptions{.version = version,
                                               .names = names,
                                               .event_timeout = event_timeout,
                                               .is_signed = is_signed,
                                               .compatible = compatible})
                                .value();
    begin<void>(
        [hosted = program](module::ModuleSet& modules) -> module::Ordered<> {
          return [hosted, &modules](rt::Cx& cx) { return hosted->run(cx, modules.get<Daemons>()); };
        },
        0);
  }
  void unregister() {
    node->post(
        [id = program->registration](module::ModuleSet& modules) { modules.get<Daemons>().unregister(id); });
  }

  std::string spawn(const std::string& name = "d", const std::string& kind = "log") {
    return outcome(invoke(&Daemons::spawn, kPatience, kind, name, std::nullopt));
  }
  std::string spawn_with(const SpawnOptions& options, const std::string& name = "d") {
    return outcome(invoke(&Daemons::spawn_with, kPatience, "log", name, options));
  }
  Statistics statistics() { return invoke(&Daemons::statistics, kPatience, "d", kAnyLife).value(); }
  std::vector<QuarantinedEvent> quarantined(const std::string& name = "d") {
    return invoke(&Daemons::quarantined, kPatience, name, uint64_t{0}, kAnyLife).value();
  }
  std::string migrate(const DaemonNode& to, DurationNs timeout = kPatience) {
    return outcome(invoke(&Daemons::migrate, timeout, "d", to.id(), kAnyLife));
  }
  std::string subscribe(const std::string& pattern, const std::string& name = "d") {
    return outcome(invoke(&Daemons::subscribe, kPatience, name, pattern, kAnyLife));
  }
  std::string stop() { return outcome(invoke(&Daemons::stop_daemon, kPatience, "d", kAnyLife)); }
  Info info() { return invoke(&Daemons::info, kPatience, "d", kAnyLife).value(); }
  std::future<Result<Bytes>> begin_call(const Bytes& data, const std::string& name = "d",
                                        DurationNs timeout = kPatience) {
    return begin<Bytes>([=](module::ModuleSet& modules) { return modules.get<Daemons>().call(name, data); },
                        timeout);
  }
  // The reply, or the error.
  std::string call(const Bytes& data, const std::string& name = "d", DurationNs timeout = kPatience) {
    const Result<Bytes> reply = begin_call(data, name, timeout).get();
    return reply.value_or(outcome(reply));
  }
  std::string send(const Bytes& data) {
    return outcome(begin<void>([&](module::ModuleSet& modules) {
                     return modules.get<Daemons>().send("d", data);
                   }).get());
  }
  std::string send_with(const Bytes& data, const module::Headers& headers) {
    const auto start = [&](module::ModuleSet& modules) {
      return modules.get<Daemons>().send_with("d", data, {.headers = headers});
    };
    return outcome(begin<void>(start).get());
  }
  void publish(const std::vector<Bytes>& messages, const module::Headers& headers = {}) {
    const auto start = [&](module::ModuleSet& modules) {
      return modules.get<channel::Channels>().publish_with("news/a", messages, {.headers = headers});
    };
    EXPECT_EQ(outcome(begin<void>(start).get()), "ok");
  }

  std::shared_ptr<TestProgram> program;
  std::vector<Effect> effects;  // of the next program
  WorkKind hangs = TestProgram::kNothing;
  uint32_t version = 0;
  std::vector<std::string> names;
  DurationNs event_timeout = 0;
  bool is_signed = false;
  std::vector<uint32_t> compatible;
};

}  // namespace aspen::daemon
