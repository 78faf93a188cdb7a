// When each write of an application began and when it was acknowledged, across all capabilities.
//
// A write takes effect at one moment between the two. So a state is one that the cluster was in only if some
// moment explains all of it: every item in it was begun by then, and every item acknowledged by then is in
// it.
//
//   const Item item = ledger.begin_add("keys");  ...  ledger.end_add(item, result);
//   const Moment from = ledger.now();  ...make a backup...  const Moment to = ledger.now();
//   Result<> possible = ledger.check({{"keys", restored_keys}, {"log", restored_records}}, from, to);
//
// Thread safety: none.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "core/base/error.h"

namespace aspen::lab::operations {

using Item = uint64_t;
using Items = std::vector<Item>;
using Moment = uint64_t;

class Ledger {
 public:
  using State = std::map<std::string, Items>;  // by part

  // Later than all that was recorded, and earlier than all that will be.
  Moment now() { return ++clock_; }

  // A write without an end, or with an error that may have been applied, can take effect at any later time.
  Item begin_add(std::string part);
  void end_add(Item item, const Result<>& result);
  // Requires: `item` is one of kept().
  void begin_remove(Item item) { entries_[item].remove.begun = now(); }
  void end_remove(Item item, const Result<>& result);

  // The part's items that were acknowledged before `moment`, and that nobody has begun to remove.
  Items kept(const std::string& part, Moment moment) const;
  // Errors: INTERNAL, naming the items, unless the cluster can have had `state` between `from` and `to`.
  Result<> check(const State& state, Moment from, Moment to) const;

 private:
  static constexpr Moment kNoMoment = UINT64_MAX;

  struct Write {
    Moment begun = kNoMoment;
    Moment acknowledged = kNoMoment;
  };
  struct Entry {
    std::string part;
    Write add = {};
    Write remove = {};
    bool refused = false;
  };

  Result<std::vector<bool>> presence(const State& state) const;
  std::string describe(Item item) const;

  std::vector<Entry> entries_;  // by item
  Moment clock_ = 0;
};

}  // namespace aspen::lab::operations
