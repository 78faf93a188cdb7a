// How nodes that share a secret agree on a founder: single-decree Paxos, whose acceptors are the nodes at the
// listed addresses. docs/reference/wire.md specifies the bytes. No I/O.
#pragma once

#include "core/base/limits.h"
#include "core/module/codec.h"

namespace aspen::node::forming {

inline constexpr size_t kSecretBytesMin = 32;
inline constexpr size_t kSecretBytesMax = 4096;
inline constexpr size_t kListedMax = 64;
inline constexpr codec::Bounds kBallots{.max = uint64_t{1} << 62};

// What a node has promised and accepted. It is on the disk before anybody hears of it.
struct Votes {
  uint64_t promised = 0;
  uint64_t accepted = 0;  // the ballot; 0: none
  NodeId founder = {};

  bool operator==(const Votes&) const = default;
  static void fields(auto& self, auto& field) {
    field("promised", self.promised, kBallots);
    field("accepted", self.accepted, kBallots);
    field("founder", self.founder);
  }
};

struct Ask {
  static constexpr uint64_t kKind = 1;
  Bytes terms;                         // a hash of `expect` and the listed addresses
  uint64_t ballot = 0;                 // 0: it only looks
  std::optional<NodeId> founder = {};  // to accept; without one, the ballot is to be promised

  static void fields(auto& self, auto& field) {
    field("terms", self.terms, {.max = 32});
    field("ballot", self.ballot, kBallots);
    field("founder", self.founder);
  }
};

struct Tell {
  static constexpr uint64_t kKind = 2;
  struct Member {
    NodeId node;
    std::string address;

    static void fields(auto& self, auto& field) {
      field("node", self.node);
      field("address", self.address, {.max = 512, .text = true});
    }
  };
  std::vector<Member> members = {};  // of the cluster, if it knows of one
  bool candidate = false;            // it has never been a member, and is to be a voter
  bool same_terms = false;
  bool granted = false;
  Votes votes = {};

  static void fields(auto& self, auto& field) {
    field("members", self.members, {.count = limits::kMembersMax});
    field("candidate", self.candidate);
    field("same_terms", self.same_terms);
    field("granted", self.granted);
    field("votes", self.votes);
  }
};

// The votes after `ask`, if it is granted. A ballot is promised only once, so no two proposers share one.
inline std::optional<Votes> grant(Votes votes, const Ask& ask) {
  if (ask.ballot == 0 || ask.ballot < votes.promised || (ask.ballot == votes.promised && !ask.founder))
    return std::nullopt;
  votes.promised = ask.ballot;
  if (ask.founder) votes = {ask.ballot, ask.ballot, *ask.founder};
  return votes;
}

// How many of the listed addresses have to agree. It is a majority, so that there is one founder; and as many
// as are expected, so that members that lost their disks do not begin again beside one that is only down.
inline size_t listed_needed(size_t listed, size_t expect) {
  return listed == 0 ? 0 : std::max((listed / 2) + 1, std::min(expect, listed));
}

}  // namespace aspen::node::forming
