// Addresses at which nodes might be, and when to dial them. No I/O.
//
// A wrong hint costs one handshake and never displaces an address that the node knew before.
// Thread safety: none.
#pragma once

#include <functional>
#include <map>

#include "core/crypto/ticket.h"
#include "core/modules/discovery/announcement.h"

namespace aspen::discovery {

class Hints {
 public:
  enum class Outcome : uint8_t { taken, repeated, outdated, full };
  using Filter = std::function<bool(const NodeId&)>;

  // From the ticket or the peers file. It does not expire.
  void keep(const crypto::TicketPeer& peer, bool member);
  // It expires kHintTime after it was last heard. When the table is full, a node that is not `known` makes
  // room for one that is.
  Outcome hear(const Announcement& announcement, TimeNs now, const Filter& known);
  // The addresses to dial now, of the nodes that are `wanted`. The longest waiting nodes come first.
  std::vector<crypto::TicketPeer> take_dials(TimeNs now, const Filter& wanted);
  // The next outage of the node starts with a short delay again.
  void reached(const NodeId& node);
  bool names_member(const NodeId& node) const;
  size_t size() const { return nodes_.size(); }

 private:
  struct Entry {
    std::vector<std::string> kept;
    bool kept_as_member = false;
    std::optional<Announcement> announced;
    TimeNs heard_at = 0;
    TimeNs dialed_at = 0;
    Retry retry;
  };

  void expire(TimeNs now);

  std::map<NodeId, Entry> nodes_;
};

}  // namespace aspen::discovery
