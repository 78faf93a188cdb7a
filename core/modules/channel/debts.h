// What a daemon still owes to subscribers, in the form that passes to its next host; see ledger.h.
#pragma once

#include "core/modules/channel/types.h"

namespace aspen::channel {

// One subscription of one run of a node.
struct Receiver {
  NodeId node = {};
  uint64_t session = 0;
  uint64_t subscription = 0;  // 0: whoever joins the queue group next

  auto operator<=>(const Receiver&) const = default;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("session", self.session);
    field("subscription", self.subscription);
  }
};

// The sequence numbers from `gap` to `gap + length - 1` after the end of the run before.
struct OwedRun {
  uint64_t gap = 0;
  uint64_t length = 0;

  static void fields(auto& self, auto& field) {
    field("gap", self.gap);
    field("length", self.length);
  }
};

struct Debt {
  Receiver to = {};
  std::string group = {};   // a reliable queue group, whose other members can take the outputs
  bool may_repeat = false;  // another member may have had some
  std::vector<OwedRun> runs = {};
  Missed missed = {};

  static void fields(auto& self, auto& field) {
    field("to", self.to);
    field("group", self.group, {.max = module::kNameBytesMax, .text = true});
    field("may_repeat", self.may_repeat);
    field("runs", self.runs, {.count = kOwedRunsMax});
    field("missed", self.missed);
  }
};

// A subscription or reliable queue group that gets a daemon's outputs. The mesh does not show a group while
// its members restart. It forgets a paused subscriber if all nodes that knew it restart.
struct Creditor {
  std::string group;  // or empty
  std::string pattern;
  Receiver single = {};
  bool reliable = true;  // otherwise its outputs are only counted meanwhile

  auto operator<=>(const Creditor&) const = default;
  static void fields(auto& self, auto& field) {
    field("group", self.group, {.max = module::kNameBytesMax, .text = true});
    field("pattern", self.pattern, {.max = module::kNameBytesMax, .text = true});
    field("single", self.single);
    field("reliable", self.reliable);
  }
};

struct Debts {
  uint64_t published = 0;  // of the outputs up to this one, only those in `owed` have yet to arrive
  std::vector<Debt> owed = {};
  std::vector<Creditor> creditors = {};

  static void fields(auto& self, auto& field) {
    field("published", self.published);
    field("owed", self.owed, {.count = kDebtsMax});
    field("creditors", self.creditors, {.count = kCreditorsMax});
  }
};

}  // namespace aspen::channel
