// The last messages of each channel whose policy retains some, and how many of them are missing. Sans-I/O.
//
// Members merge their messages. These are ordered by the earliest time at which a member stored them, and
// within a series (one session of a publisher on one channel) always by sequence. A member that was away gets
// old messages late, so the time of a series is remembered after its last message was replaced.
//
// Invariants: the channels of one policy hold at most `bytes_max` together; the ticket that holds most loses
// its oldest. A channel's messages and its cut together do not exceed its policy's `retain`.
// Thread safety: none.
#pragma once

#include <functional>
#include <set>

#include "core/base/share.h"
#include "core/modules/channel/policy.h"

namespace aspen::channel {

size_t retained_cost(const Message& message);
Sighting sighting_of(const KeptMessage& kept);

class Retained {
 public:
  static constexpr size_t kReplacedMax = 16'384;  // series; then the oldest is forgotten

  using Kept = std::shared_ptr<KeptMessage>;  // only `stored_at` changes
  struct Found {
    std::vector<Kept> messages;  // oldest first
    std::vector<Cut> cuts;
    std::vector<Sighting> replaced;  // find() leaves it empty
    uint64_t policies = 0;           // their PolicyTable::revision()
  };

  Retained(const PolicyTable& policies, size_t bytes_max) : policies_(policies), bytes_max_(bytes_max) {}

  void add(Message message, Share share = kMembersShare, WallNs now = 0);
  // A merge calls these in turn: backdate() for the other member's messages, oldest first, and for its
  // replaced(); adopt() for its messages, newest first; note_replaced(); adopt_cut().
  void backdate(const Sighting& seen);
  // A message without a time goes before all others.
  void adopt(KeptMessage copied);
  void note_replaced(const Sighting& seen);
  void adopt_cut(const Cut& cut);
  std::vector<Sighting> replaced() const;
  // Also drops the messages of a policy whose removal it has missed, and then returns true.
  bool on_policies_changed();
  // Of the allowed channels that match.
  Found find(std::string_view pattern, const std::function<bool(const std::string&)>& allowed) const;
  size_t size() const { return messages_.size(); }
  void add_status(std::map<std::string, uint64_t>& counters) const;

 private:
  using Arrival = std::pair<uint64_t, uint64_t>;  // `stored_at`, and a serial number
  using Series = std::tuple<NodeId, uint64_t, std::string>;
  using SeriesView = std::tuple<NodeId, uint64_t, std::string_view>;
  struct Pool {
    std::set<std::pair<Share, Arrival>> arrivals;
    ShareCounts bytes;
  };

  // Applies the limits, which link() does not.
  void insert(const Kept& kept);
  void link(const Kept& kept);
  Kept unlink(Arrival arrival);
  Kept evict(Arrival arrival);
  void add_cut(const std::string& pattern, uint64_t count);
  // The latest time that the message can have, if it or a later one of its series is or was here.
  std::optional<uint64_t> known_since(const Message& message) const;
  bool repeats_output(const Message& message) const;
  // How many more messages the channel could retain.
  size_t vacancies(std::string_view channel) const;

  const PolicyTable& policies_;
  uint64_t policies_revision_ = 0;
  const size_t bytes_max_;
  std::map<Arrival, Kept> messages_;
  std::map<std::pair<SeriesView, uint64_t>, Arrival> sequences_;  // borrows from the messages
  std::map<std::string, std::set<Arrival>, std::less<>> channels_;
  std::map<std::string, Pool> pools_;     // by policy
  std::map<std::string, uint64_t> cuts_;  // by channel, or by the policy's pattern
  std::map<Series, std::pair<uint64_t, uint64_t>, std::less<>> replaced_;  // the last sequence and its time
  std::set<std::pair<uint64_t, Series>> replaced_by_time_;
  uint64_t serial_ = 0;
  // Times only rise from here, also if the clock steps back. Those of messages without a time count down.
  uint64_t newest_ = UINT32_MAX;
  uint64_t oldest_ = newest_;
};

}  // namespace aspen::channel
