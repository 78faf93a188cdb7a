#include "core/lab/operations/ledger.h"

namespace aspen::lab::operations {

Item Ledger::begin_add(std::string part) {
  entries_.push_back({.part = std::move(part), .add = {.begun = now()}});
  return entries_.size() - 1;
}

void Ledger::end_add(Item item, const Result<>& result) {
  if (result) entries_[item].add.acknowledged = now();
  entries_[item].refused = !result && result.error().applied == Applied::NO;
}

void Ledger::end_remove(Item item, const Result<>& result) {
  if (result) entries_[item].remove.acknowledged = now();
}

Items Ledger::kept(const std::string& part, Moment moment) const {
  Items items;
  for (Item item = 0; item < entries_.size(); ++item) {
    const Entry& entry = entries_[item];
    if (entry.part == part && entry.add.acknowledged < moment && entry.remove.begun == kNoMoment)
      items.push_back(item);
  }
  return items;
}

std::string Ledger::describe(Item item) const {
  return fmt::format("item {} of {}", item, entries_[item].part);
}

Result<std::vector<bool>> Ledger::presence(const State& state) const {
  std::vector<bool> present(entries_.size());
  for (const auto& [part, items] : state) {
    for (const Item item : items) {
      if (item >= entries_.size() || entries_[item].part != part)
        return fail(Code::INTERNAL, "nobody added item {} to {}", item, part);
      if (present[item]) return fail(Code::INTERNAL, "{} is there twice", describe(item));
      if (entries_[item].refused) return fail(Code::INTERNAL, "{} was refused and is there", describe(item));
      present[item] = true;
    }
  }
  return present;
}

// Finds the earliest moment that the state allows, and then looks for what had to be different by then.
Result<> Ledger::check(const State& state, Moment from, Moment to) const {
  ASPEN_TRY(const std::vector<bool> present, presence(state));
  Moment moment = from;
  std::string cause = "the state was asked for";
  for (bool moved = true; std::exchange(moved, false);) {
    for (Item item = 0; item < entries_.size(); ++item) {
      const Entry& entry = entries_[item];
      if (!present[item] && entry.add.acknowledged > moment) continue;
      const Moment earliest = present[item] ? entry.add.begun : entry.remove.begun;
      if (earliest <= moment) continue;
      if (earliest > to && present[item])
        return fail(Code::INTERNAL, "{} is there, but was added later", describe(item));
      if (earliest > to)
        return fail(Code::INTERNAL, "{} is missing, but was acknowledged before {}", describe(item), cause);
      moment = earliest;
      cause =
          describe(item) + (present[item] ? ", which is there, was added" : ", which is gone, was removed");
      moved = true;
    }
  }
  for (Item item = 0; item < entries_.size(); ++item) {
    if (present[item] && entries_[item].remove.acknowledged < moment)
      return fail(Code::INTERNAL, "{} is there, but was removed before {}", describe(item), cause);
  }
  return {};
}

}  // namespace aspen::lab::operations
