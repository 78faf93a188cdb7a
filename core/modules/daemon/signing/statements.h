// What members and hosts sign about a daemon; see docs/reference/wire.md.
//
//   network's key --grants--> member --Assignment--> host --Seal--> outputs
//
// Each node signs with its own key, so no secret travels with a daemon.
#pragma once

#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

inline constexpr codec::Bounds kSignatureField{.max = crypto::kSignatureBytes};

// What never changes in the life of a daemon, not even by a restore into another network.
struct Subject {
  static constexpr uint64_t kKind = 1;
  std::string store;
  std::string name;
  uint64_t life = 0;
  uint64_t nonce = 0;

  // Its hash, in hexadecimal.
  std::string identity() const;

  auto operator<=>(const Subject&) const = default;
  static void fields(auto& self, auto& field) {
    field("store", self.store, kNameField);
    field("name", self.name, kNameField);
    field("life", self.life);
    field("nonce", self.nonce);
  }
};

// A host has owned the daemon in an epoch.
struct Assignment {
  static constexpr uint64_t kKind = 1;
  uint64_t epoch = 0;
  NodeId host = {};
  uint64_t first = 0;                      // the first event whose outputs it may sign
  std::optional<uint64_t> inherited = {};  // the last one whose outputs earlier hosts may sign, if known

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("host", self.host);
    field("first", self.first);
    field("inherited", self.inherited);
  }
};

// The daemon began with the state that another one had after an event.
struct Parentage {
  static constexpr uint64_t kKind = 2;
  Subject parent;
  uint64_t position = 0;

  static void fields(auto& self, auto& field) {
    field("parent", self.parent);
    field("position", self.position);
  }
};

using Claim = std::variant<Assignment, Parentage>;

// A claim that a member has checked against the store.
struct Attestation {
  static constexpr uint64_t kKind = 13;  // as a row
  NetworkId network = {};
  Subject subject = {};
  Claim claim = {};
  WallNs time = 0;
  crypto::GrantChain member = {};
  Bytes signature = {};  // of digest()

  Bytes digest() const;
  // Whether a member of `network` has signed it.
  bool is_authentic() const;

  static void fields(auto& self, auto& field) {
    field("network", self.network);
    field("subject", self.subject);
    field("claim", self.claim);
    field("time", self.time);
    field("member", self.member);
    field("signature", self.signature, kSignatureField);
  }
};

// A host's signature on one output. It signs the root of a Merkle tree over several, so that they share the
// cost and each can still be checked alone.
struct Seal {
  Bytes assignment = {};         // the digest of the host's Attestation
  std::vector<Bytes> path = {};  // the siblings, from the output's hash up
  Bytes signature = {};          // of digest()

  Bytes digest(Bytes output_hash) const;

  static void fields(auto& self, auto& field) {
    field("assignment", self.assignment, kHashField);
    field("path", self.path, {.max = kHashField.max, .count = kSealDepthMax});
    field("signature", self.signature, kSignatureField);
  }
};

// One for each hash. Requires: 1 to kSealedOutputsMax of them.
std::vector<Seal> make_seals(const crypto::KeyPair& host, const Bytes& assignment, std::vector<Bytes> hashes);

// The latest output to each target. It shows whether a history has been cut short.
struct Summary {
  static constexpr uint64_t kKind = 14;  // as a row
  Bytes assignment = {};
  std::vector<ChainHead> heads = {};
  Bytes signature = {};  // the host's, of digest()

  Bytes digest() const;

  static void fields(auto& self, auto& field) {
    field("assignment", self.assignment, kHashField);
    field("heads", self.heads, {.count = kChainsMax});
    field("signature", self.signature, kSignatureField);
  }
};

// All that a verifier needs besides one daemon's outputs and the network's id.
struct Certificate {
  static constexpr uint64_t kKind = 15;
  std::vector<Attestation> attestations = {};
  std::optional<Summary> summary = {};

  static void fields(auto& self, auto& field) {
    field("attestations", self.attestations, {.count = kAssignmentsMax + 1});
    field("summary", self.summary);
  }
};

using Signed = std::variant<Attestation, Summary, Certificate>;

Bytes sign_digest(const crypto::KeyPair& key, BytesView digest);
std::string hash_text(BytesView hash);

}  // namespace aspen::daemon
