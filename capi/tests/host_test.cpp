// The library as a guest in a process that changes its directory, runs out of threads and exits.
#include <dlfcn.h>
#include <gtest/gtest.h>
#include <pthread.h>

#include <aspen.hpp>
#include <filesystem>
#include <fstream>

namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

std::atomic<int> threads_left = INT_MAX;

class Host : public testing::Test {
 protected:
  Host() {
    for (const char* name : {"first", "second"}) fs::create_directories(root / name);
    fs::current_path(root / "first");
  }
  ~Host() override {
    fs::current_path(before);
    fs::remove_all(root);
  }

  static aspen::Node found() {
    return aspen::open_node({.mode = aspen::Mode::kFound, .dir = "data", .listen = "127.0.0.1:0"}).get();
  }
  // Changes the directory while the operation runs.
  template <class T>
  T elsewhere(aspen::Op<T> op) const {
    fs::current_path(root / "second");
    T result = op.get();
    fs::current_path(root / "first");
    return result;
  }

  const fs::path before = fs::current_path();
  const fs::path root = testing::TempDir() + "aspen-host-" + std::to_string(getpid());
};

TEST_F(Host, PathsAreResolvedWhenTheyAreGiven) {
  std::ofstream("linked") << "bytes";
  const aspen::Node node = elsewhere(aspen::open("data"));
  const aspen::Bus bus = elsewhere(node.bus_open("events", {.nonce_file = "nonce"}));
  const aspen::BlobFiles files = elsewhere(node.blob_serve_files("here", "."));
  fs::current_path(root / "second");
  EXPECT_EQ(node.blob_link("here:linked").get().size, 5U);
  node.kv_put("key", "value").get();
  node.close().get();
  EXPECT_TRUE(fs::is_empty("."));
  EXPECT_TRUE(fs::exists("../first/nonce"));
  EXPECT_TRUE(aspen::open("../first/data").get().kv_get("key").get());
}

TEST_F(Host, OneNameInTwoDirectoriesIsTwoStores) {
  const aspen::Node first = aspen::open("data").get();
  const std::string refusal = aspen::open("data").result().error().what();
  EXPECT_NE(refusal.find("this process"), std::string::npos) << refusal;
  first.kv_put("key", "value").get();
  fs::current_path(root / "second");
  EXPECT_FALSE(aspen::open("data").get().kv_get("key").get());
}

TEST_F(Host, TooFewThreadsIsAnErrorThatPasses) {
  constexpr int kEnough = 24;
  bool worked = false;
  for (int allowed = 0; allowed <= kEnough && !worked; ++allowed) {
    SCOPED_TRACE(allowed);
    threads_left = allowed;
    std::optional<aspen::Node> node;
    const auto use = [&] {
      if (!node) node = found();
      node->kv_put("key", "value", {.timeout = 30s}).get();
    };
    try {
      use();
      worked = true;
    } catch (const aspen::Error& error) {
      EXPECT_NE(std::string(error.what()).find("thread"), std::string::npos) << error.what();
    }
    threads_left = INT_MAX;
    use();
  }
  EXPECT_TRUE(worked);
}

TEST_F(Host, AnExitSendsWhatWasAcceptedAndFailsNoOtherThread) {
  constexpr size_t kCount = 300;
  const aspen::Node member = found();
  const aspen::Subscription results =
      member.channel_subscribe("done", {.delivery = aspen::Delivery::kReliable}).get();
  const aspen::Bus stored = member.bus_open("events", {.url = "log://"}).get();
  const auto publish_and_exit = [ticket = member.ticket_new().get()] {
    const aspen::Node node = aspen::connect(ticket).get();
    const aspen::Bus bus = node.bus_open("events", {.url = "log://"}).get();
    std::thread([node] {
      for (;;) node.kv_get("key").get();
    }).detach();
    for (size_t i = 0; i < kCount; ++i) node.channel_publish("done", std::string(10'000, 'x')).get();
    bus.emit({"{}"}).get();
    std::exit(0);
  };
  EXPECT_EXIT(publish_and_exit(), testing::ExitedWithCode(0), "");
  for (size_t count = 0; count < kCount;) count += results.next({.timeout = 10s}).get().size();
  EXPECT_EQ(stored.poll().get().front().data, "{}");
}

TEST_F(Host, AnExitWaitsForANodeThatAnotherThreadFrees) {
  constexpr size_t kCount = 300;
  const aspen::Node member = found();
  const aspen::Subscription results =
      member.channel_subscribe("done", {.delivery = aspen::Delivery::kReliable}).get();
  const auto publish_and_exit = [ticket = member.ticket_new().get()] {
    static std::atomic<bool> published = false;
    std::thread([ticket] {
      const aspen::Node node = aspen::connect(ticket).get();
      for (size_t i = 0; i < kCount; ++i) node.channel_publish("done", std::string(10'000, 'x')).get();
      published = true;
    }).detach();
    while (!published) std::this_thread::sleep_for(100us);
    std::exit(0);
  };
  EXPECT_EXIT(publish_and_exit(), testing::ExitedWithCode(0), "");
  for (size_t count = 0; count < kCount;) count += results.next({.timeout = 10s}).get().size();
}

}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
[[gnu::visibility("default")]] int pthread_create(pthread_t* thread, const pthread_attr_t* attributes,
                                                  void* (*run)(void*), void* argument) noexcept {
  if (--threads_left < 0) return EAGAIN;
  return reinterpret_cast<decltype(&pthread_create)>(dlsym(RTLD_NEXT, "pthread_create"))(thread, attributes,
                                                                                         run, argument);
}
