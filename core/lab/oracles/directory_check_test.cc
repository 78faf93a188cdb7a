// The oracle of directories must see trees that cannot be.
#include "core/lab/oracles/directory_check.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "core/kv/tuple.h"

namespace aspen::lab {
namespace {

class DirectoryCheck : public testing::Test {
 protected:
  void add(const kv::Tuple& name, Bytes value = "") {
    kv::KeyRecord row{.key = *kv::pack(name, "\xfe"), .record = {}};
    row.record.value = std::move(value);
    rows_.push_back(std::move(row));
  }
  void take(int64_t number) { add({"number", number}); }
  void place(int64_t parent, const char* name, int64_t number) {
    add({"in", parent, kv::Text{name}}, *kv::pack({number, kv::Blob{"layer"}}));
  }
  std::string wrong() const {
    auto tree = read_directories(rows_);
    return tree ? "" : tree.error().message;
  }

  std::vector<kv::KeyRecord> rows_;
};

TEST_F(DirectoryCheck, ReadsATree) {
  place(0, "a", 7);
  place(7, "b", 9);
  take(7);
  take(9);
  add({9, "key"}, "value");
  DirectoryTree tree = read_directories(rows_).value();
  ASSERT_EQ(tree.size(), 2u);
  EXPECT_TRUE(tree.at({"a"}).rows.empty());
  const Room& b = tree.at({"a", "b"});
  EXPECT_EQ(b.prefix, *kv::pack({9}, "\xfe"));
  EXPECT_EQ(b.layer, "layer");
  EXPECT_EQ(b.rows, (std::map<Bytes, Bytes>{{*kv::pack({"key"}), "value"}}));
}

TEST_F(DirectoryCheck, SeesANumberOfTwo) {
  place(0, "a", 7);
  place(0, "b", 7);
  take(7);
  EXPECT_NE(wrong().find("another directory too"), std::string::npos) << wrong();
}

TEST_F(DirectoryCheck, SeesWhatHangsInTheAir) {
  place(0, "a", 7);
  take(7);
  EXPECT_EQ(wrong(), "");
  place(8, "b", 9);
  EXPECT_NE(wrong().find("8 has directories in it"), std::string::npos) << wrong();
  rows_.pop_back();
  take(9);
  EXPECT_NE(wrong().find("taken by no directory"), std::string::npos) << wrong();
  rows_.pop_back();
  add({9, "key"});
  EXPECT_NE(wrong().find("1 rows are left"), std::string::npos) << wrong();
}

TEST_F(DirectoryCheck, SeesACircle) {
  place(7, "b", 8);
  place(8, "a", 7);
  take(7);
  take(8);
  EXPECT_NE(wrong().find("inside itself"), std::string::npos) << wrong();
}

}  // namespace
}  // namespace aspen::lab
