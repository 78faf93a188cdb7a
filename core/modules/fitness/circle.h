// This node among the peers that share its groups: the members, or the holders of one named group. It
// exchanges beats with them and keeps the journal's raft::Standing.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/groups.h"
#include "core/modules/fitness/verdicts.h"

namespace aspen::fitness {

inline constexpr DurationNs kTickPeriod = 100 * kMillisecond;
inline constexpr DurationNs kRoundPeriod = kSecond;

class Circle {
 public:
  // All outlive it.
  struct Ground {
    uint64_t number;
    raft::LogWriter& journal;
    node::Groups& groups;
    std::function<std::span<const raft::Member>()> members;
    WallNs last_stamp = 0;  // a clock before it is wrong
  };
  Circle(rt::Executor& executor, net::Endpoint& endpoint, const NodeId& self, Ground ground,
         DurationNs election);

  void tick();
  void round();
  // A simulation has moved all wall clocks at once, so no member's clock has become wrong.
  void follow_skip(DurationNs time);
  void greet(const NodeId& peer);
  // False unless the sender is of this circle.
  bool receive(const NodeId& from, const Beat& beat);
  // 0 unless the disk is slow.
  DurationNs slowness() const { return disk_.slow() ? disk_.delay().value_or(0) : 0; }
  // How much later it may really be. 0 once a majority has agreed.
  DurationNs doubt() const { return doubt_.value_or(0); }

 private:
  struct Peer {
    Beat last;
    TimeNs heard_at = 0;
    std::array<DurationNs, 3> offsets{};  // a beat that was held up gives one that is too low
  };

  bool includes(const NodeId& node) const;
  const Peer* heard(const NodeId& node) const;
  void send(const NodeId& to, bool wants_reply);
  void read_own_clock();
  void settle_clock();
  void settle_disk();

  rt::Executor& executor_;
  net::Endpoint& endpoint_;
  const NodeId self_;
  const Ground ground_;
  DiskJudge disk_;
  std::map<NodeId, Peer> peers_;
  DurationNs own_offset_ = 0;
  std::optional<DurationNs> doubt_;
  uint64_t epoch_;
  bool stepped_ = false;
};

}  // namespace aspen::fitness
