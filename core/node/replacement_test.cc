#include "core/node/replacement.h"

#include <gtest/gtest.h>

namespace aspen::node::replacement {
namespace {

NodeId named(char letter) {
  NodeId node;
  if (letter != '-') node.key[0] = static_cast<uint8_t>(letter);
  return node;
}

// The members are the voters a, b and c and the data member d, each recorded at the address of its own
// letter. The newcomer is n.
TEST(ReplacementTest, ChoosesTheStep) {
  using enum Action;
  struct Row {
    const char* story;
    std::string address, silent, listed_addresses, listed_nodes;
    Action action;
    char member = '-';
    bool voter = true;
    bool has_replaced = false;
  };
  const std::vector<Row> rows = {
      {"the cluster grows", "x", "", "abc", "abc", join},
      {"it grows while a data member is down", "x", "d", "abc", "abc", join},
      {"a voter was wiped", "c", "c", "abc", "abn", remove, 'c'},
      {"another is down too", "c", "bc", "abc", "a-n", remove, 'c'},
      {"a data member was wiped", "d", "d", "abc", "abc", remove, 'd', false},
      {"the old address is a listed name of this node", "x", "c", "c", "n", remove, 'c'},
      {"the address is a running member's", "c", "", "abc", "abc", await_address, 'c'},
      {"a listed voter was wiped and has moved", "x", "c", "abx", "abn", remove, 'c'},
      {"the voter that is not listed runs", "x", "", "abx", "abn", join},
      {"two are missing", "x", "bc", "ayx", "a-n", await_voter, 'b'},
      {"the list has grown", "x", "c", "abcx", "ab-n", await_voter, 'c'},
      {"this node is not listed", "x", "c", "abc", "ab-", await_voter, 'c'},
      {"a data member does not raise the quorum", "x", "c", "abx", "abn", join, '-', false},
      {"one node replaces one member", "x", "c", "abx", "abn", join, '-', true, true},
  };
  for (const Row& row : rows) {
    std::vector<Member> members;
    for (const char one : {'a', 'b', 'c', 'd'})
      members.push_back({named(one), {one}, one != 'd', row.silent.contains(one)});
    Newcomer self{named('n'), row.address, row.voter, row.has_replaced};
    for (size_t i = 0; i < row.listed_nodes.size(); ++i)
      self.listed.push_back({named(row.listed_nodes[i]), {row.listed_addresses[i]}});
    const Step step = next_step(self, members);
    EXPECT_EQ(step.action, row.action) << row.story;
    EXPECT_EQ(step.member.node, named(row.member)) << row.story;
    members.push_back({self.node, self.address, false, false});
    EXPECT_EQ(next_step(self, members).action, join) << row.story << ", and this node has been added already";
  }
}

}  // namespace
}  // namespace aspen::node::replacement
