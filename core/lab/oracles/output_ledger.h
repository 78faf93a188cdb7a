// What each subscriber got of the outputs of each daemon, which count from 1.
//
// Oracles:
//   "outputs arrive in order"    a subscription gets each daemon's outputs in rising order
//   "every gap is counted"       from its first output of a daemon on, it gets each one or `missed` counts it
//   "reliable means all"         a reliable subscription and a reliable queue group lack none
//   "repeats are marked"         a queue group gets an output as `live` at most once
//   "hand-overs repeat nothing"  and while nothing fails, at most once in all
#pragma once

#include <list>

#include "core/lab/world/world.h"
#include "core/modules/channel/types.h"

namespace aspen::lab {

class OutputLedger {
 public:
  using Counts = std::map<std::string, uint64_t>;  // by daemon
  struct Account {
    std::string name;
    channel::SubscribeOptions options;
    uint64_t stride = 1;                                       // it gets the multiples of this
    std::map<std::string, std::map<uint64_t, bool>> got = {};  // by daemon and number: whether as `live`
    uint64_t missed = 0;
    std::function<bool()> is_open = {};
  };

  explicit OutputLedger(World& world) : world_(world) {}

  // The members of a queue group share one.
  Account& open(Account account);
  void record(Account& account, const channel::Message& output);
  // Empty if every account has reached these outputs; otherwise it names one that has not.
  std::string behind(const Counts& last) const;
  void check(const Counts& last);

  bool allows_repeats = true;
  // No later output of this daemon counts a loss, or reaches a new subscriber.
  std::string exited;

 private:
  World& world_;
  std::list<Account> accounts_;
};

}  // namespace aspen::lab
