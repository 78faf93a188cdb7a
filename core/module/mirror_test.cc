#include "core/module/mirror.h"

#include "core/module/test_store.h"

namespace aspen::module {
namespace {

class MirrorTest : public TestStore {
 protected:
  void SetUp() override {
    for (const char* name : {"a", "b", "c"}) change(name, "1");
    root_.spawn("mirror", [this](rt::Cx& cx) { return mirror_.run(cx); });
  }
  std::string changes() {
    world_.run_for(10 * kSecond);
    return std::exchange(changes_, {});
  }

  std::string changes_;
  Mirror mirror_{*this,
                 Span::prefix(Area::wasm, {}),
                 {.local = true, .on_row = [this](const Bytes& name, const kv::Record* row) {
                    changes_ += name + (row != nullptr ? row->value : "-");
                  }}};
};

TEST_F(MirrorTest, ItReadsAllPagesAndThenOnlyFollows) {
  change("b", std::nullopt);
  EXPECT_EQ(changes(), "a1c1");
  on_page_ = [] { ADD_FAILURE() << "it reads again"; };
  change("c", "2");
  change("a", std::nullopt);
  EXPECT_EQ(changes(), "c2a-");
  EXPECT_EQ(mirror_.rows().size(), 1U);
}

TEST_F(MirrorTest, AfterACompactionItReportsTheDifference) {
  EXPECT_EQ(changes(), "a1b1c1");
  change("a", std::nullopt);
  change("c", "2");
  change("c", "3");
  compact();
  EXPECT_EQ(changes(), "c3a-");
}

TEST_F(MirrorTest, AfterARestoreItReportsTheRowsThatWentBack) {
  change("a", std::nullopt);
  change("b", "2");
  change("d", "1");
  EXPECT_EQ(changes(), "b2c1d1");
  restore(3);
  EXPECT_EQ(changes(), "a1b1d-");
}

TEST_F(MirrorTest, PagesAreOfOneRevision) {
  on_page_ = [this, pages = 0]() mutable {
    if (++pages == 2) change("c", "2");
  };
  EXPECT_EQ(changes(), "a1b1c1c2");
}

TEST_F(MirrorTest, AReadThatIsCompactedBeginsAgain) {
  on_page_ = [this, pages = 0]() mutable {
    if (++pages != 2) return;
    change("a", std::nullopt);
    compact();
  };
  auto read = rt::run_task([this](rt::Cx& cx) { return read_span(cx, *this, Span::prefix(Area::wasm, {})); });
  EXPECT_EQ(std::move(read).result()->entries.size(), 2U);
}

TEST_F(MirrorTest, WithoutAWatchItPollsAReplica) {
  quorum_ = false;
  EXPECT_EQ(changes(), "a1b1c1");
  change("b", "2");
  EXPECT_EQ(changes(), "b2");
}

}  // namespace
}  // namespace aspen::module
