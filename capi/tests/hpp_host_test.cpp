// aspen.hpp in a program that has other libraries' macros, lacks threads, or exits. packaging/hosts/c has
// more.
#include <gtest/gtest.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/wait.h>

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

// Version 1 counts euros, and version 2 cents.
struct Till : aspen::Daemon {
  // It is made after the host, so exit() destroys it before any atexit handler of the host would run.
  struct Table {
    ~Table() { table_is_gone = true; }
  };

  std::string process(const aspen::Event& event) override {
    static const Table table;
    return std::to_string(total += std::stoi(event.data));
  }
  std::string snapshot() override { return table_is_gone ? "-1" : std::to_string(total); }
  void restore(const std::string& state, uint32_t version) override {
    total = std::stoi(state) * (version == 1 ? 100 : 1);
  }

  static inline std::atomic<bool> table_is_gone = false;
  int total = 0;
};

void host_euros(const std::string& kind, std::string_view ending) {
  alarm(60);
  const aspen::Node node = aspen::connect(getenv("TILL_TICKET"), {.defaults = "0.5"}).get();
  const aspen::Server host = node.host<Till>(kind, {.version = 1});
  node.daemon_spawn(kind, kind, {.on = node.id()}).get();
  if (ending == "fork" && fork() == 0) exit(0);
  wait(nullptr);
  node.daemon_call(kind, "5").get();
  if (ending != "return") exit(7);
}

class HppEnding : public testing::TestWithParam<std::tuple<std::string, bool>> {};

TEST_P(HppEnding, TheNextVersionRestoresASnapshot) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto& [ending, has_second_host] = GetParam();
  std::string dir = testing::TempDir() + "aspen-till-XXXXXX";
  std::optional<aspen::Node> member;
  std::optional<aspen::Server> cents;
  if (getenv("TILL_TICKET") == nullptr) {  // the child runs this function too
    member =
        aspen::open_node({.mode = aspen::Mode::kFound, .dir = mkdtemp(dir.data()), .listen = "127.0.0.1:0"})
            .get();
    setenv("TILL_TICKET", member->ticket_new().get().c_str(), 1);
    if (has_second_host) cents = member->host<Till>("till", {.version = 2});
  }
  EXPECT_EXIT((host_euros("till", ending), exit(7)), testing::ExitedWithCode(7), "");
  unsetenv("TILL_TICKET");
  if (!cents) cents = member->host<Till>("till", {.version = 2});
  EXPECT_EQ(member->daemon_call("till", "0", {.timeout = std::chrono::seconds(30)}).get(), "500");
  member->close().get();
  std::filesystem::remove_all(dir);
}

INSTANTIATE_TEST_SUITE_P(All, HppEnding,
                         testing::Combine(testing::Values("return", "exit", "fork"), testing::Bool()));

}  // namespace

// The linter checks several files as one.
#undef emit
#undef signals
#undef slots
#undef forever
#undef BadRequest
