// The causal chain of daemons' outputs.
//
// Each output carries a Cause. Its hash covers the output's data, the daemon's previous output to the same
// destination, and the output that the daemon was processing. So a receiver can detect a changed, missing,
// repeated or reordered output, and trace one back through other daemons. Causes are not signed.
#pragma once

#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

struct Cause {
  static constexpr uint64_t kKind = 1;
  std::string daemon;
  uint64_t life = 0;
  uint64_t position = 0;  // of the input
  uint64_t index = 0;     // among that input's outputs
  Destination to = {};
  Bytes previous = {};  // empty: the chain begins here
  Bytes parent = {};    // empty: the input was not an output
  Bytes hash = {};

  static void fields(auto& self, auto& field) {
    field("daemon", self.daemon, kNameField);
    field("life", self.life);
    field("position", self.position);
    field("index", self.index);
    field("to", self.to);
    field("previous", self.previous, kHashField);
    field("parent", self.parent, kHashField);
    field("hash", self.hash, kHashField);
  }
};

// What Cause::hash must be.
Bytes output_hash(Cause cause, BytesView data);

// Checks outputs in the order in which they arrived; several chains may be interleaved.
// Errors: CORRUPT naming the first bad output; INVALID_ARGUMENT.
Result<std::vector<CausalLink>> verify_chain(const std::vector<Bytes>& causes,
                                             const std::vector<Bytes>& data);

}  // namespace aspen::daemon
