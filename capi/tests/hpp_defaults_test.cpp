// The defaults of each release in aspen.hpp, and options as the programs of earlier releases pass them.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <aspen.hpp>
#include <filesystem>

namespace {

using namespace std::chrono_literals;

class Defaults : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(dir_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(dir_); }

  aspen::Node open(const std::string& release) const {
    return aspen::open(dir_ + "/" + release, {.defaults = release}).get();
  }

 private:
  std::string dir_ = testing::TempDir() + "aspen-defaults-XXXXXX";
};

// Each call adds a letter. restore() drops the expired ones (x), and cannot read an exclamation mark.
class Letters : public aspen::Actor {
 public:
  std::string call(const aspen::ActorCall& call) override { return letters_ += call.params; }
  std::string snapshot() override { return letters_; }
  void restore(const std::string& state, uint32_t /*version*/) override {
    if (state.ends_with('!')) throw std::range_error("not a letter");
    letters_ = state;
    std::erase(letters_, 'x');
  }

 private:
  std::string letters_;
};

std::string replies(const aspen::Node& node, const std::string& kind, const std::string& lossy_values = {}) {
  const aspen::Server host = node.host_actors<Letters>(kind, {.lossy_values = lossy_values});
  std::string all;
  for (const char* letter : {"a", "x", "x", "!", "b"}) {
    const auto reply = node.actor_call(kind, "one", "add", letter).result();
    all += (reply ? *reply : "refused") + ' ';
  }
  return all;
}

bool runs_strictly(const aspen::Node& node, const std::string& kind, const aspen::JobsWorkOptions& options) {
  const auto handler = [](aspen::Workflow& flow) { return flow.strict ? "strict" : "lenient"; };
  const aspen::Server worker = node.workflow(kind, handler, options);
  return node.jobs_result(node.jobs_submit(kind, {""}).get()[0].id, {.timeout = 60s}).get().data == "strict";
}

TEST_F(Defaults, ANodeNamesAKnownRelease) {
  EXPECT_EQ(open("0.2").store("other").defaults(), "0.2");
  EXPECT_THROW(open("9.9"), aspen::Error);
}

TEST_F(Defaults, TheReleaseOfANodeThatNamesNoneLeadsToItsDefaults) {
  EXPECT_STREQ(aspen_defaults_get(aspen_node_defaults(open("").handle()), "lossy_values"), "warn");
  EXPECT_STREQ(aspen_defaults_get(aspen_node_defaults(open("0.3").handle()), "lossy_values"), "refuse");
}

TEST_F(Defaults, ALossyStateWarnsOnceOrIsRefused) {
  const aspen::Node older = open(""), newer = open("0.4");
  testing::internal::CaptureStderr();
  EXPECT_EQ(replies(older, "unstated"), "a ax ax refused ab ");
  EXPECT_EQ(replies(newer, "stated", "warn"), "a ax ax refused ab ");
  EXPECT_EQ(replies(newer, "unstated"), "a refused refused refused ab ");
  EXPECT_EQ(replies(older, "stated", "refuse"), "a refused refused refused ab ");
  const std::string warnings = testing::internal::GetCapturedStderr();
  EXPECT_EQ(std::ranges::count(warnings, '\n'), 2) << warnings;
  EXPECT_THROW(replies(older, "unknown", "ignore"), aspen::Error);
}

TEST_F(Defaults, AnExplicitStrictWins) {
  const aspen::Node older = open("0.3"), newer = open("0.4");
  EXPECT_FALSE(runs_strictly(older, "unstated", {}));
  EXPECT_TRUE(runs_strictly(older, "stated", {.strict = true}));
  EXPECT_TRUE(runs_strictly(newer, "unstated", {}));
  EXPECT_FALSE(runs_strictly(newer, "stated", {.lenient = true}));
}

TEST_F(Defaults, AServerKeepsItsNode) {
  const auto answers_alone = [this](const std::string& release) {
    std::optional<aspen::Node> node = open(release);
    const aspen::Server server = node->serve("echo", {{"say", [](const std::string& text) { return text; }}});
    const aspen::Subscription subscription = node->channel_subscribe("news").get();
    node.reset();
    return subscription.next({.timeout = 1ms}).result().error().code == aspen::Code::kDeadlineExceeded;
  };
  EXPECT_TRUE(answers_alone("0.5"));
  EXPECT_FALSE(answers_alone("0.4"));
}

TEST_F(Defaults, TheLargestTimeoutOfAnyUnitWaits) {
  const aspen::Node node = open("0.4");
  EXPECT_TRUE(node.kv_put("key", "value").wait_for(std::chrono::hours::max()));
}

TEST(Loop, AnotherThreadEndsItsWait) {
  aspen::Loop& loop = aspen::Loop::current();
  std::atomic<bool> woken = false;
  const std::jthread other([&] {
    woken = true;
    loop.wake();
  });
  loop.poll(std::chrono::seconds::max());
  EXPECT_TRUE(woken);
}

static_assert(std::is_same_v<decltype(aspen::JobsWorkOptions::strict), bool>, "as in earlier releases");

TEST(Options, PlainOptionsKeepTheirTimeoutInEveryOperation) {
  const aspen::Options plain{.timeout = 3s};
  const aspen::ActorOptions actor = plain;
  const aspen::FleetOptions fleet = plain;
  EXPECT_EQ(actor.timeout, 3s);
  EXPECT_EQ(fleet.timeout, 3s);
}

}  // namespace
