// Whether a host's code understands what a daemon has stored. Sans-I/O.
//
// Code can convert the snapshots of earlier versions, because `restore` learns their version. It cannot know
// those of later versions, and an event means something only to the version that processed it. A kind can
// declare more with `compatible`.
#pragma once

#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

// A second offer of a kind, by a host that takes no daemon that it does not understand. It sorts after the
// KindOffer, and earlier releases read only the first.
struct VersionGuard {
  static constexpr uint64_t kKind = 24;
  std::vector<uint32_t> compatible = {};

  static void fields(auto& self, auto& field) {
    field("compatible", self.compatible, {.count = kCompatibleVersionsMax});
  }
};

// What the code would misread, as in "the snapshot of version 2". Empty if it understands all.
std::string foreign_part(const Reads& reads, uint32_t version, const std::vector<uint32_t>& compatible);
// Errors: NOT_FOUND, whose message has the host as its unnamed subject.
Result<> check_understands(const Reads& reads, uint32_t version, const std::vector<uint32_t>& compatible);

}  // namespace aspen::daemon
