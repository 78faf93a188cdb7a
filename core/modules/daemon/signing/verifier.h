// Checks signed daemons' outputs against their certificates and a network's id, without I/O.
//
// Add every statement of the certificates, then the outputs in their order, and then call finish().
// Errors: CORRUPT, naming the output or the statement.
//
// Thread safety: none.
#pragma once

#include <map>

#include "core/modules/daemon/cause.h"
#include "core/rt/cx.h"

namespace aspen::daemon {

class Verifier {
 public:
  explicit Verifier(std::set<NetworkId> networks) : networks_(std::move(networks)) {}

  Result<> add_attestation(const Attestation& attestation);
  Result<> add_summary(const Summary& summary);
  Result<> add_output(BytesView encoded_cause, BytesView data);
  // Unless the history is `partial`, it must have all outputs up to the summaries.
  Result<std::vector<SignedLink>> finish(bool partial);

 private:
  struct History {
    std::map<std::pair<NetworkId, uint64_t>, Assignment> assignments;  // by epoch
    std::optional<Parentage> parentage;
    std::vector<Summary> summaries;
    std::map<std::string, size_t> outputs;  // indexes of links_, by hash
    std::map<Destination, std::vector<size_t>> chains;
  };

  // These two return what is wrong, or nothing.
  std::string fault_of_seal(const Cause& cause);
  std::string fault_of_assignment(const Attestation& attested, uint64_t position) const;
  Result<> check_chain(const History& history, const std::vector<size_t>& chain, bool partial) const;
  Result<> check_ends(const Subject& subject, const History& history) const;
  // Those that followed in the same network.
  auto successors(const Attestation& attested) const;
  std::string name_of(size_t output) const;

  std::set<NetworkId> networks_;
  std::map<Bytes, Attestation> assignments_;  // by digest; also those of other networks, which are unchecked
  std::map<Subject, History> histories_;
  std::set<Bytes> good_seals_;
  std::vector<SignedLink> links_;
};

// Drives a Verifier, and lets other tasks run meanwhile. Errors: also INVALID_ARGUMENT, LIMIT_EXCEEDED.
rt::Task<Result<std::vector<SignedLink>>> verify_signed(rt::Cx& cx, std::vector<std::string> networks,
                                                        std::vector<Bytes> certificates,
                                                        std::vector<Bytes> causes, std::vector<Bytes> data,
                                                        bool partial);

}  // namespace aspen::daemon
