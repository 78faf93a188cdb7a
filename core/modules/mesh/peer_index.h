// An inverted index of the live peers' tags and capabilities, so that a selective query takes time in
// proportion to its answer. The index narrows the candidates; the predicate decides.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <map>

#include "core/modules/mesh/predicate.h"
#include "core/modules/mesh/term.h"

namespace aspen::mesh {

class PeerIndex {
 public:
  // After every change of `peer`, which must keep its address while it is live.
  void update(const Peer& peer);
  // By id. `examined`, if given, is set to the number of peers that the predicate was evaluated on.
  std::vector<const Peer*> find(const Predicate& predicate, size_t* examined = nullptr) const;

 private:
  using Key = std::pair<std::string, Scalar>;
  using Postings = std::map<Key, std::set<const Peer*>>;

  // These add a superset of the matching peers, and are false if `found` would exceed `limit`.
  bool collect(const Term& term, size_t limit, std::vector<const Peer*>& found) const;
  bool collect(const Key& first, const Key& last, size_t limit, std::vector<const Peer*>& found) const;

  Postings postings_;
  std::map<const Peer*, std::vector<Postings::iterator>> peers_;
};

// Sorts by the expected response time, (round trip + service time) / (1 - load), with suspects last.
// `round_trip` is empty for a peer that is not connected.
void rank(std::vector<const Peer*>& peers,
          const std::function<std::optional<DurationNs>(const NodeId&)>& round_trip);

}  // namespace aspen::mesh
