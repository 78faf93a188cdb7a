// aspen.hpp in a program that has other libraries' macros, lacks threads, or exits. packaging/hosts/c has
// more.
#include <gtest/gtest.h>
#include <pthread.h>
#include <stdlib.h>

#include <atomic>
#include <filesystem>

// NOLINTBEGIN: as Qt and X11 define them
#define emit
#define signals public
#define slots
#define forever for (;;)
#define BadRequest 1
// NOLINTEND

#include <aspen.hpp>

namespace {

static_assert(emit BadRequest == 1, "the macros are restored");

// While it exists no thread starts, because no stack of this size can be mapped.
class NoThreads {
 public:
  NoThreads() {
    pthread_getattr_default_np(&before_);
    pthread_attr_t huge;
    pthread_attr_init(&huge);
    pthread_attr_setstacksize(&huge, size_t{1} << 60U);
    pthread_setattr_default_np(&huge);
  }
  NoThreads(const NoThreads&) = delete;
  ~NoThreads() { pthread_setattr_default_np(&before_); }

 private:
  pthread_attr_t before_{};
};

TEST(HppHost, WithoutThreadsAServerIsRefusedAndARunningOneAnswers) {
  std::string dir = testing::TempDir() + "aspen-host-XXXXXX";
  const aspen::Node node = aspen::open(mkdtemp(dir.data())).get();
  {
    const aspen::Methods methods{{"echo", [](const std::string& text) { return text; }}};
    const aspen::Server server = node.serve("early", methods);
    const NoThreads none;
    EXPECT_THROW(static_cast<void>(node.serve("late", methods)), aspen::Error);
    EXPECT_EQ(node.rpc_call("early.echo", "hello").get().data, "hello");
  }
  node.close().get();
  std::filesystem::remove_all(dir);
}

void exit_in_a_handler(bool before_the_wait) {
  alarm(60);
  static std::atomic<bool> destroyed = false;
  const auto after_the_server = [] {
    destroyed = true;
    usleep(200000);  // lets the main thread reach wait()
  };
  ASSERT_EQ(atexit(after_the_server), 0);
  const auto pool = aspen::detail::Pool::for_server();
  static aspen::Server server([] { pause(); }, [] {}, pool);
  pool->post(1, [](const std::stop_token&) { exit(7); });
  while (before_the_wait && !destroyed) usleep(1000);
  server.wait();
}

TEST(HppHost, AHandlerOfAStaticServerExits) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(exit_in_a_handler(false), testing::ExitedWithCode(7), "");
  EXPECT_EXIT(exit_in_a_handler(true), testing::ExitedWithCode(7), "");
}

}  // namespace

// The linter checks several files as one.
#undef emit
#undef signals
#undef slots
#undef forever
#undef BadRequest
