// Notes the members from which this one was apart, by a pause, a partition or a restart. Publishers skip a
// member that does not answer, so those members may have retained messages that this one lacks.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"

namespace aspen::channel {

class MemberContacts {
 public:
  static constexpr DurationNs kLookInterval = 500 * kMillisecond;

  MemberContacts(const module::Context& context, const mesh::Mesh& mesh) : context_(context), mesh_(mesh) {}

  // Returns the members that answer again, and when each was last apart. Call it every kLookInterval: a
  // longer gap counts as a pause.
  std::map<NodeId, TimeNs> look();
  void add_all_except(const NodeId& node);
  // The member's messages were copied. Has no effect if it was apart again after `apart_at`.
  void settle(const NodeId& node, TimeNs apart_at);

 private:
  struct Contact {
    TimeNs answered_at = 0;
    std::optional<TimeNs> apart_at = {};
  };

  module::Context context_;
  const mesh::Mesh& mesh_;
  std::map<NodeId, Contact> contacts_;
};

}  // namespace aspen::channel
