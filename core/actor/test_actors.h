// What the actor tests share: a system in virtual time, a log of what happened, and bodies that do one thing.
#pragma once

#include "core/actor/self.h"
#include "core/rt/observer.h"
#include "core/rt/test_world.h"

namespace aspen::actor {

using Log = std::vector<std::string>;
using rt::Cx;
using rt::Task;

// Whatever the actors of a test do, no promise is broken.
struct Promises final : rt::Observer {
  void promise_broken(const rt::Obligation&, const std::string& text) override { broken.push_back(text); }
  rt::Executor& of(rt::Executor& executor) {
    executor.observer = this;
    return executor;
  }
  Log broken;
};

struct ActorTest : testing::Test {
  Promises promises;
  rt::TestWorld world;
  rt::Region root{promises.of(world.executor)};
  System system{root};
  Log log;

  void TearDown() override { close(); }
  void close() {
    bool closed = false;
    system.close([] {});
    root.close([&] { closed = true; });
    EXPECT_TRUE(world.run());
    EXPECT_TRUE(closed) << root.pending();
    EXPECT_EQ(system.size(), 0u);
    EXPECT_EQ(promises.broken, Log());
  }

  ActorId spawn(std::string_view label, Body body, SpawnOptions options = {}) {
    auto id = system.spawn(label, std::move(body), options);
    EXPECT_TRUE(id) << id.error().to_string();
    return id.value_or(ActorId());
  }
  // Logs `name: reason` when the actor ends.
  void watch(std::string name, ActorId id) {
    auto end = *system.end_of(id);
    root.spawn("watch", [this, name = std::move(name), end](Cx& cx) -> Task<Result<>> {
      Cx::Mask mask(cx);
      EXPECT_TRUE(co_await end->event.wait(cx));
      log.push_back(name + ": " + end->reason.to_string());
      co_return Result<>();
    });
  }
  // A task that is no actor. What it fails with is logged.
  template <typename F>
  auto task(F body) {
    return root.spawn("task", [this, body = std::move(body)](Cx& cx) mutable -> Task<Result<>> {
      auto result = co_await body(cx);
      if (!result) log.push_back(result.error().to_string());
      co_return result;
    });
  }
  void turn() { EXPECT_TRUE(world.turn_all()); }
};

inline Body idle() {
  return [](Self& self) -> Task<Result<>> {
    auto message = co_await self.receive({.kinds = 0});
    co_return message ? Result<>() : Result<>(std::unexpected(message.error()));
  };
}
inline Body ends_after(DurationNs duration, ExitReason reason) {
  return [duration, reason](Self& self) -> Task<Result<>> {
    ASPEN_CO_CHECK(co_await self.cx().sleep(duration));
    co_return self.exit(reason);
  };
}
inline ExitReason boom() {
  return ExitReason::error(Error(Code::IO, "boom"));
}
// What a message is, for logs: "cast 3 hello", "exit from 2: killed".
inline std::string text_of(const Message& message) {
  switch (message.kind) {
    case Message::Kind::cast:
      return fmt::format("cast {} {}", message.tag, message.body);
    case Message::Kind::exit:
      return fmt::format("exit from {}: {}", message.from.value, message.reason.to_string());
  }
  return "?";
}
// Traps exits and logs what it receives.
inline Body logs(Log& log) {
  return [&log](Self& self) -> Task<Result<>> {
    self.trap_exits(true);
    for (;;) {
      auto message = co_await self.receive();
      if (!message) co_return std::unexpected(message.error());
      log.push_back(text_of(*message));
    }
  };
}

}  // namespace aspen::actor
