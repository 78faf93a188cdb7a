// The release that each of the other members runs, for the status document.
//
// A member is asked for its own status once per connection, so a status request waits for nobody.
//
// Limits: one entry per connected member.
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "core/net/endpoint.h"

namespace aspen::node {

struct Release {
  std::string version;
  std::string commit;
};

class MemberReleases {
 public:
  // Does nothing if the member was asked since forget(). Requires: this outlives the connection.
  void ask(net::Connection& member);
  void forget(const NodeId& member) { asked_.erase(member); }
  // Empty until it has answered, and for a release before 0.2.0.
  std::optional<Release> of(const NodeId& member) const;

 private:
  std::map<NodeId, std::optional<Release>> asked_;
};

}  // namespace aspen::node
