// The causal chain of daemons' outputs.
//
// Each output carries a Cause. Its hash covers the output's data, the daemon's previous output to the same
// destination, and the output that the daemon was processing. So a receiver can detect a changed, missing,
// repeated or reordered output, and trace one back through other daemons. A signed daemon adds a Seal
// when it sends one. The hash leaves that out, so a replay on another host makes the same chain.
#pragma once

#include "core/modules/daemon/signing/statements.h"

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
  codec::Added<Seal> seal = {};

  static void fields(auto& self, auto& field) {
    field("daemon", self.daemon, kNameField);
    field("life", self.life);
    field("position", self.position);
    field("index", self.index);
    field("to", self.to);
    field("previous", self.previous, kHashField);
    field("parent", self.parent, kHashField);
    field("hash", self.hash, kHashField);
    field("seal", self.seal);
  }
};

// What Cause::hash must be.
Bytes output_hash(Cause cause, BytesView data);
CausalLink link_of(const Cause& cause);
// Encodes them with their seals.
std::vector<Bytes> seal_causes(const crypto::KeyPair& host, const Bytes& assignment,
                               std::vector<Cause> causes);

// Checks outputs in the order in which they arrived; several chains may be interleaved.
// Errors: CORRUPT naming the first bad output; INVALID_ARGUMENT.
Result<std::vector<CausalLink>> verify_chain(const std::vector<Bytes>& causes,
                                             const std::vector<Bytes>& data);

}  // namespace aspen::daemon
