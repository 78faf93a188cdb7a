// The order in which waiting work is served.
//
// Work belongs to flows, which share the service by bytes (Golestani, "A Self-Clocked Fair Queueing Scheme",
// 1994). By default an item's flow is its size class, so small items get past large ones.
//
// A flow is first in, first out. Under lasting overload that order would start every item just before its
// deadline, and none would finish. So an item that has waited for three quarters of its time is late: it is
// served only when its flow has nothing else, and its turn goes to the newest item.
//
// Invariants: a flow without deadlines keeps its order. Nothing is dropped; the owner removes expired items.
// Thread safety: none.
#pragma once

#include <algorithm>
#include <bit>
#include <map>
#include <optional>
#include <utility>

#include "core/base/mutant.h"
#include "core/base/time.h"

namespace aspen::rt {

// The rule for late items, also for owners that keep their own lists.
class Triage {
 public:
  static TimeNs late_at(TimeNs now, TimeNs deadline) {
    if (deadline == kNever || ASPEN_MUTANT("rt-queue-serves-late-items-first")) return kNever;
    return deadline - ((deadline - now) / 4);
  }
  void pass_over() { turns_ = std::min(turns_ + 1, kTurnsMax); }
  // Whether the newest item is next instead of the oldest.
  bool prefers_newest() const { return turns_ > 0; }
  // The same, and uses that turn up.
  bool take_newest() { return std::exchange(turns_, std::max(turns_ - 1, 0)) > 0; }

 private:
  static constexpr int kTurnsMax = 16;
  int turns_ = 0;
};

struct QueueTerms {
  uint64_t key = 0;                   // for remove(); 0: none
  std::optional<uint64_t> flow = {};  // none: the size class
  TimeNs deadline = kNever;
};

inline constexpr uint64_t kSizeClasses = 32;
// 0 below 512 bytes, and one more for each factor of 4.
inline uint64_t size_class(size_t bytes) {
  return static_cast<uint64_t>(std::bit_width(bytes >> 8U)) / 2;
}

template <typename T>
class FairQueue {
 public:
  static constexpr size_t kItemOverheadBytes = 128;

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }  // with the overhead

  void push(T value, size_t bytes, const QueueTerms& terms, TimeNs now) {
    const auto [flow, added] = flows_.try_emplace(terms.flow.value_or(size_class(bytes)));
    bytes += kItemOverheadBytes;
    Items& items = flow->second.timely;
    items.emplace_hint(items.end(), ++last_number_,
                       Item{std::move(value), bytes, terms.key, Triage::late_at(now, terms.deadline)});
    if (added) flow->second.turn = turns_.emplace(clock_ + bytes, flow->first);
    if (terms.key != 0) places_[terms.key] = {flow->first, last_number_};
    ++size_;
    bytes_ += bytes;
  }

  // Requires: !empty().
  T pop(TimeNs now) {
    const auto found = flows_.find(turns_.begin()->second);
    Flow& flow = found->second;
    while (!flow.timely.empty() && flow.timely.begin()->second.late_at <= now) {
      flow.late.insert(flow.timely.extract(flow.timely.begin()));
      flow.triage.pass_over();
    }
    Items& items = flow.timely.empty() ? flow.late : flow.timely;
    const bool newest = flow.timely.empty() || flow.triage.take_newest();
    const auto item = newest ? std::prev(items.end()) : items.begin();

    auto turn = turns_.extract(flow.turn);
    clock_ = turn.key();
    turn.key() += item->second.bytes;
    flow.turn = turns_.insert(std::move(turn));
    return take(found, items, item);
  }

  std::optional<T> remove(uint64_t key) {
    const auto place = places_.find(key);
    if (place == places_.end()) return std::nullopt;
    const auto [name, number] = place->second;
    const auto flow = flows_.find(name);
    Items& items = flow->second.late.contains(number) ? flow->second.late : flow->second.timely;
    return take(flow, items, items.find(number));
  }

 private:
  struct Item {
    T value;
    size_t bytes;
    uint64_t key;
    TimeNs late_at;
  };
  using Items = std::map<uint64_t, Item>;           // by number of arrival
  using Turns = std::multimap<uint64_t, uint64_t>;  // flows, by the clock at which they are served
  struct Flow {
    Items timely;
    Items late;
    Triage triage;
    Turns::iterator turn;
  };
  using Flows = std::map<uint64_t, Flow>;

  T take(Flows::iterator flow, Items& items, Items::iterator position) {
    Item item = std::move(items.extract(position).mapped());
    places_.erase(item.key);
    --size_;
    bytes_ -= item.bytes;
    if (flow->second.timely.empty() && flow->second.late.empty()) {
      turns_.erase(flow->second.turn);
      flows_.erase(flow);
    }
    return std::move(item.value);
  }

  Flows flows_;  // none is empty
  Turns turns_;
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> places_;  // flow and number, by key
  uint64_t clock_ = 0;                                        // in bytes
  uint64_t last_number_ = 0;
  size_t size_ = 0;
  size_t bytes_ = 0;
};

}  // namespace aspen::rt
