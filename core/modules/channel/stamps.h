// The outputs of daemons that one subscription has had, from any of their hosts. Sans-I/O.
//
// A subscription gets a daemon's outputs in order, so the last number is enough. A member of a queue group
// gets only some, and may get an earlier one later. So it remembers each of its recent outputs.
//
// Thread safety: none.
#pragma once

#include <deque>

#include "core/modules/channel/payload.h"

namespace aspen::channel {

class Stamps {
 public:
  struct Verdict {
    bool dropped = false;
    uint64_t original = 0;                 // in a queue group, the arrival of the output that it repeats
    uint64_t missed = 0;                   // outputs whose loss no gap in a feed shows
    MessageKind kind = MessageKind::live;  // for the program
  };

  explicit Stamps(const Terms& terms) : in_group_(!terms.group.empty()), warns_(!terms.keeper) {}

  // `host` is the publisher's session. `arrival` numbers the output unless it is dropped.
  Verdict judge(const Payload& output, uint64_t host, const Target& target, uint64_t arrival);
  // The arrivals before this one are handled, and may be forgotten.
  void trim(uint64_t arrival);

 private:
  // What the host before may still send. A host that hands on no debts leaves it to be overtaken.
  struct Overtaken {
    uint64_t host = 0;
    uint64_t after = 0;
    uint64_t before = 0;
  };
  struct Seen {
    uint64_t serial = 0;
    uint64_t last = 0;
    uint64_t host = 0;  // of that output
    Overtaken overtaken = {};
    bool is_current = false;  // it has had an output that was no repeat, and so all that followed
  };
  using Table = std::map<std::pair<std::string, uint64_t>, Seen>;    // by daemon and life
  using Recent = std::map<std::pair<uint64_t, uint64_t>, uint64_t>;  // arrivals, by serial and sequence

  Seen& find(const Payload& output);

  bool in_group_;
  bool warns_;
  Table table_, older_table_;  // when the first is full, it replaces the second
  uint64_t last_serial_ = 0;
  Recent recent_;
  std::deque<Recent::key_type> recent_order_;
};

}  // namespace aspen::channel
