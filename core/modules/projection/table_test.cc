#include "core/modules/projection/table.h"

#include <gmock/gmock.h>

#include <random>

namespace aspen::projection {
namespace {

using testing::HasSubstr;
using Type = Event::Type;

std::string ids_matching(const Table& table, const Query& query) {
  const Filter filter(query);
  std::vector<RowPtr> rows = table.rows(query.ids);
  std::erase_if(rows, [&](const RowPtr& row) { return !filter.matches(row); });
  filter.arrange(rows);
  std::string ids;
  for (const RowPtr& row : rows) ids += row->item.id;
  return ids;
}

TEST(Table, FiltersAndOrders) {
  Table table(ModelKind::memories);
  WallNs now = 0;
  for (const char* json : {R"({"type":"memory.create","id":"c","content":"Green Tea","tags":["x","y"]})",
                           R"({"type":"memory.create","id":"a","content":"coffee","source":"chat"})",
                           R"({"type":"memory.create","id":"b","content":"tea","tags":["y"]})",
                           R"({"type":"memory.update","id":"c","pinned":true})"}) {
    ASSERT_TRUE(table.apply(*parse_event(ModelKind::memories, json).value(), now += kMicrosecond));
  }
  EXPECT_EQ(ids_matching(table, {}), "cab");
  EXPECT_EQ(ids_matching(table, {.order = Order::id}), "abc");
  EXPECT_EQ(ids_matching(table, {.order = Order::updated, .reverse = true, .limit = 2}), "cb");
  EXPECT_EQ(ids_matching(table, {.ids = {"b", "z", "b"}}), "b");
  EXPECT_EQ(ids_matching(table, {.contains = "TEA"}), "cb");
  EXPECT_EQ(ids_matching(table, {.tags = {"y", "x"}}), "c");
  EXPECT_EQ(ids_matching(table, {.any_tags = {"y", "x"}, .mark = Mark::no}), "b");
  EXPECT_EQ(ids_matching(table, {.source = "chat"}), "a");
  EXPECT_EQ(ids_matching(table, {.created_since_us = 2, .created_before_us = 3}), "a");
  EXPECT_EQ(ids_matching(table, {.updated_since_us = 3, .updated_before_us = 5}), "cb");
}

TEST(Table, ARefusedEventChangesNothing) {
  Table table(ModelKind::tasks, 200);
  ASSERT_TRUE(table.apply({.type = Type::create, .id = "a", .text = "one"}, 0));
  const auto code = [&](const Event& event) { return table.apply(event, 0).error().code; };
  EXPECT_EQ(code({.type = Type::create, .id = "a", .text = "two"}), Code::ALREADY_EXISTS);
  EXPECT_EQ(code({.type = Type::update, .id = "b"}), Code::NOT_FOUND);
  EXPECT_EQ(code({.type = Type::remove, .id = "b"}), Code::NOT_FOUND);
  EXPECT_EQ(code({.type = Type::update, .id = "a", .text = std::string(200, 'x')}), Code::LIMIT_EXCEEDED);
  EXPECT_EQ(table.rows().at(0)->item.text, "one");
  const Event large{.type = Type::create, .id = "b", .text = std::string(100, 'x')};
  EXPECT_EQ(code(large), Code::LIMIT_EXCEEDED);
  ASSERT_TRUE(table.apply({.type = Type::remove, .id = "a"}, 0));
  EXPECT_TRUE(table.apply(large, 0));
}

TEST(Table, BadLinesNameTheirFault) {
  const auto error = [](const std::string& json) {
    return parse_line(ModelKind::tasks, json).error().message;
  };
  EXPECT_THAT(error("[]"), HasSubstr("not one JSON object"));
  EXPECT_THAT(error(std::string(100'000, '[') + std::string(100'000, ']')), HasSubstr("not one JSON object"));
  EXPECT_THAT(error(std::string(R"({"id":"a","title":""})") + '\0' + "x"), HasSubstr("not one JSON object"));
  EXPECT_THAT(error(R"({"title":"t"})"), HasSubstr("the id is empty"));
  EXPECT_THAT(error(R"({"id":"a"})"), HasSubstr("has no title"));
  EXPECT_THAT(error(R"({"id":"a","title":"\u0000"})"), HasSubstr("without NUL"));
  EXPECT_THAT(error(R"({"id":"a","title":"t","tags":[1]})"), HasSubstr("array of strings"));
  EXPECT_THAT(error(R"({"id":"a","title":"t","created_us":-1})"), HasSubstr("microseconds"));
  EXPECT_THAT(error(R"({"id":"a","content":"t"})"), HasSubstr("no member \"content\""));
}

TEST(Table, ASnapshotAndItsChangesAlwaysEqualTheQuery) {
  std::mt19937 random(1);
  Table table(ModelKind::tasks);
  const Query open{.mark = Mark::no};
  PendingChanges pending(open);
  std::map<std::string, std::string> seen;
  for (int step = 0; step < 3000; ++step) {
    const Event event{.type = static_cast<Type>(random() % 4),
                      .id = std::to_string(random() % 6),
                      .text = std::to_string(step),
                      .marked = random() % 2 == 0};
    if (const Result<RowChange> change = table.apply(event, step)) pending.note(*change);
    if (random() % 5 != 0) continue;
    for (const Item& item : pending.take()) {
      if (item.removed) {
        ASSERT_EQ(seen.erase(item.id), 1u);
      } else {
        seen[item.id] = item.text;
      }
    }
    std::map<std::string, std::string> expected;
    for (const RowPtr& row : table.rows()) {
      if (!row->item.marked) expected[row->item.id] = row->item.text;
    }
    ASSERT_EQ(seen, expected);
  }
}

}  // namespace
}  // namespace aspen::projection
