// What a member has to do about one blob. Every member decides for itself, from the catalog and its own view.
//
// A wrong view only wastes work: keeper.cc checks each deletion against the other copies and the catalog.
#pragma once

#include "core/modules/blob/entry.h"

namespace aspen::blob {

struct View {
  NodeId self;
  std::set<NodeId> available;  // the members, including this one, except those that failed long ago
  WallNs now = 0;
  bool has_file = false;
  bool hot = false;  // this node's programs read it often
  // This member is being removed, and `available` has only the others that are up and stay.
  bool leaving = false;
  bool confirmed = false;  // since then, another holder has verified its copy
};

enum class Step : uint8_t {
  none,
  discard,  // delete the file of a blob that has no entry
  collect,  // erase the entry
  hold,     // make the file and the entry agree
  attract,  // fetch a copy for this node's readers
  spread,   // have another member fetch a copy
  leave,    // drop a surplus copy
  confirm,  // have another holder verify its copy, before this member is removed
};

Step next_step(const std::optional<Entry>& entry, const View& view);

}  // namespace aspen::blob
