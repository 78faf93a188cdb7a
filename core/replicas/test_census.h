// A census of one group from a word, for tests.
#pragma once

#include "core/replicas/verdicts.h"

namespace aspen::replicas {

inline constexpr uint64_t kTestGroup = 7;

inline NodeId test_node(size_t index) {
  NodeId node;
  node.key[0] = static_cast<uint8_t>(index + 1);
  return node;
}

// A letter for each voter. L: it leads; r: running; b: behind; s: stopped; d: damaged; a: its member does not
// answer; w: its member was wiped; x: its member was removed. A dash is a member outside the group.
inline Census census_of(std::string_view voters) {
  raft::Config config;
  for (size_t i = 0; i < voters.size(); ++i) {
    if (voters[i] != '-') config.members.push_back({i + 1, test_node(i), "a:1", raft::MemberRole::voter});
  }
  Census census;
  for (size_t i = 0; i < voters.size(); ++i) {
    const char state = voters[i];
    if (state != 'x')
      census.members.members.push_back({100 + i, test_node(i), "a:1", raft::MemberRole::voter});
    if (state == 'x' || state == 'a') continue;
    census.add(test_node(i), {});
    if (state == 'd') census.add(test_node(i), {}, {{kTestGroup, "is damaged", true}});
    if (state == 'w' || state == '-') continue;
    census.add(test_node(i), {{kTestGroup, i + 1, 1, state == 'b' ? 2U : 5U, 1, raft::encode(config),
                               state != 's' && state != 'd', state == 'L'}});
  }
  return census;
}

}  // namespace aspen::replicas
