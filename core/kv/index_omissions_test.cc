// Random documents around each limit of an index, before, during and after its completion. The model knows
// their values without an extractor.
#include <gtest/gtest.h>

#include <random>
#include <ranges>

#include "core/kv/derived_rows.h"
#include "core/kv/index_limits.h"
#include "core/kv/test_log.h"
#include "core/kv/tuple.h"

namespace aspen::kv {
namespace {

class IndexLimits : public testing::Test {
 protected:
  using Kind = Command::Kind;
  using Found = std::vector<std::pair<std::string, Bytes>>;  // value, key
  static constexpr size_t kTextMax = limits::kIndexValueBytesMax - 2;

  void begin(uint64_t seed) {
    random.seed(seed);
    log = {};
    model.clear();
    machine = open_machine();
    log.run_raw(*machine, {.kind = Kind::index_create, .name = "i", .extractor = "json:/m"});
    step();
  }
  void step() { log.run_raw(*machine, {.kind = Kind::index_step, .rows_max = 2}); }
  void upgrade() {
    log.run_raw(*machine, {.kind = Kind::raise_version, .cluster_version = kClusterVersionWholeIndexes});
  }
  size_t around(size_t limit) { return limit - 1 + (random() % 3); }

  void store(const Bytes& key, size_t count, size_t last_size = 0, size_t size = 0) {
    std::vector<std::string>& values = model[key] = {};
    for (size_t i = random() % 50; values.size() < count; ++i) values.push_back(fmt::format("{:05}", i));
    if (last_size != 0) values.back().resize(last_size, 'x');
    Bytes text = R"({"m":[)";
    for (const std::string& value : values) text += '"' + value + "\",";
    text.back() = ']';
    text.resize(std::max(text.size() + 1, size) - 1, ' ');
    log.run(*machine, write({put(key, text + '}')}));
    sizes[key] = text.size() + 1;
  }

  void change() {
    const Bytes key = std::to_string(random() % 7);
    const auto kind = random() % 32;
    if (kind < 8) return store(key, around(limits::kCutIndexValuesMax));
    if (kind < 12) return store(key, 2, around(limits::kCutIndexValueBytesMax - 2));
    if (kind < 16) return store(key, 2, kind == 15 ? 100'000 : around(kTextMax));
    if (kind < 18) return store(key, 2, 0, around(limits::kCutIndexDocumentBytesMax));
    if (kind == 18) return store(key, around(limits::kIndexValuesMax));
    if (kind == 19)
      return store(Bytes(limits::kKeyBytesMax, 'k'),
                   around(limits::kIndexKeyBytesMax / limits::kKeyBytesMax));
    if (kind < 26) return store(key, 1 + (random() % 100));
    model.erase(key);
    log.run(*machine, write({erase(key)}));
  }

  Result<> scan(IndexScanRequest request, Found& found) const {
    for (;;) {
      ASPEN_TRY(IndexScanReply page, machine->scan(request));
      ASPEN_TRY(page, decode_index_scan_reply(encode(page)));
      for (const IndexEntry& entry : page.entries)
        found.emplace_back(unpack(entry.value)->front().get<Text>()->utf8, entry.key);
      if (!page.more) return {};
      (request.reverse ? request.end : request.start) = page.continuation;
    }
  }

  // Around a document's last value, which is the first to be cut.
  void check() {
    if (model.empty()) return;
    const auto& values = std::next(model.begin(), static_cast<int>(random() % model.size()))->second;
    const std::string start = values[values.size() - std::min<size_t>(3, values.size())].substr(0, 5);
    const std::string end = values.back().substr(0, 5) + 'z';
    const bool reverse = random() % 2 == 0;
    Found expected;
    for (const auto& [key, own] : model) {
      for (const std::string& value : own) {
        if (value >= start && value < end) expected.emplace_back(value, key);
      }
    }
    std::ranges::sort(expected);
    if (reverse) std::ranges::reverse(expected);
    const auto too_long =
        std::ranges::find_if(expected, [](const auto& one) { return one.first.size() > kTextMax; });
    Found found;
    const Result<> done = scan({"i", *pack({Text{start}}), *pack({Text{end}}), 8, reverse}, found);
    ASSERT_EQ(code_of(done), too_long == expected.end() ? Code::OK : Code::LIMIT_EXCEEDED);
    ASSERT_TRUE(found == Found(expected.begin(), too_long)) << found.size() << " of " << expected.size();
  }

  // All that release 0.3 has in its index.
  void check_cut() {
    Found expected;
    for (const auto& [key, own] : model) {
      if (sizes[key] > limits::kCutIndexDocumentBytesMax) continue;
      for (const std::string& value : own | std::views::take(limits::kCutIndexValuesMax)) {
        if (value.size() + 2 <= limits::kCutIndexValueBytesMax) expected.emplace_back(value, key);
      }
    }
    std::ranges::sort(expected);
    const bool reverse = random() % 2 == 0;
    if (reverse) std::ranges::reverse(expected);
    Found found;
    ASSERT_TRUE(scan({.index = "i", .reverse = reverse, .keys_only = true, .cut = true}, found));
    ASSERT_TRUE(found == expected) << found.size() << " of " << expected.size();
  }

  void run(uint64_t seeds) {
    constexpr int kRounds = 45;
    for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
      SCOPED_TRACE(seed);
      begin(seed);
      for (int round = 0; round < kRounds; ++round) {
        if (round == kRounds / 3) upgrade();
        if (round % 3 == 0) step();
        change();
        check();
        if (round % 10 != 9) continue;
        check_cut();
        auto other = open_machine();  // which has surveyed nothing
        ASSERT_TRUE(restore_from(*other, log.meta(), chunks_of(*machine)));
        machine = std::move(other);
      }
      EXPECT_FALSE(machine->indexes().find("i")->cut_from);
      EXPECT_TRUE(must(check_derived_rows(machine->store(), machine->generation({}).number, [] {
                    return false;
                  })).empty());
    }
  }

  std::mt19937_64 random;
  TestLog log;
  std::unique_ptr<StateMachine> machine;
  std::map<Bytes, std::vector<std::string>> model;
  std::map<Bytes, size_t> sizes;
};

TEST_F(IndexLimits, ScansGiveWhatTheDocumentsHave) {
  run(3);
}

TEST_F(IndexLimits, LongScansGiveWhatTheDocumentsHave) {
  run(60);
}

TEST_F(IndexLimits, TooManyCutRecordsFailScansUntilTheyAreEntered) {
  begin(1);
  for (int i = 0; i < 5; ++i) store(std::to_string(i), 1, 0, limits::kValueBytesMax);
  Found found;
  EXPECT_EQ(code_of(scan({"i"}, found)), Code::LIMIT_EXCEEDED);
  EXPECT_TRUE(machine->indexes().wants_whole());
  upgrade();
  EXPECT_EQ(code_of(scan({"i"}, found)), Code::UNAVAILABLE);
  while (machine->indexes().working(kClusterVersionMax) != nullptr) step();
  EXPECT_TRUE(scan({"i"}, found));
  EXPECT_EQ(found.size(), 5U);
}

TEST_F(IndexLimits, OneCommandChangesBoundedManyEntries) {
  begin(1);
  upgrade();
  step();
  for (int i = 0; i < 5; ++i) store(std::to_string(i), limits::kIndexValuesMax);
  EXPECT_EQ(log.refusal(*machine, write({{.kind = Op::Kind::erase_range}})), Code::LIMIT_EXCEEDED);
  check();
  EXPECT_EQ(machine->scan({.index = "i", .keys_only = true})->entries.size(), limits::kRangeEntriesMax);
}

}  // namespace
}  // namespace aspen::kv
