// Signed peer records. Any node may pass one on; only its subject can make or change it.
#pragma once

#include <map>

#include "core/base/hash.h"
#include "core/modules/mesh/protocol.h"

namespace aspen::mesh {

inline size_t encoded_size_max(const Offer& offer) {
  return offer.name.size() + offer.detail.size() + 7;
}

inline size_t entry_bytes(const Entry& entry) {
  size_t bytes = entry.record.size();
  for (const Offer& offer : entry.removed) bytes += encoded_size_max(offer);
  return bytes;
}

// A hash of a set of offers that is cheap to update: a tree of two levels, so a change rehashes one of 256
// buckets and the root.
class OfferDigest {
 public:
  OfferDigest() = default;
  explicit OfferDigest(const std::set<Offer>& offers);

  // Adds an offer that is absent, and removes one that is present.
  void toggle(const Offer& offer);
  Hash root();
  size_t offer_bytes() const { return offer_bytes_; }

 private:
  struct Bucket {
    std::vector<Hash> leaves;  // ascending
    std::optional<Hash> hash;
  };

  std::map<uint8_t, Bucket> buckets_;  // by the first byte of their leaves
  size_t offer_bytes_ = 0;
};

Record without_offers(const Record& record);

// A signature covers the record without its offers, and their digest.
Bytes record_signature(const Record& record, const Hash& offers, const NetworkId& network,
                       const crypto::KeyPair& key);

struct SignedRecord {
  Record record;
  Bytes signature;
};
// The two steps of verify_record. In a delta, the record has only the added offers.
Result<SignedRecord> decode_record(BytesView bytes);
Result<Peer> verify_record(SignedRecord given, const Hash& offers, const NetworkId& network, WallNs now,
                           const Peer* known, crypto::VerifiedChains* chains = nullptr);

// The encoded record followed by its signature. Requires: `key` is record.node's.
Bytes sign_record(const Record& record, const NetworkId& network, const crypto::KeyPair& key);

// Checks the encoding, the signature, the membership chain and that it allows the tags. `known` is the node's
// previous record, if any: an unchanged chain is not verified again. Errors: PROTOCOL, NOT_A_MEMBER,
// GRANT_EXPIRED, INVALID_ARGUMENT, LIMIT_EXCEEDED, PERMISSION_DENIED.
Result<Peer> verify_record(BytesView bytes, const NetworkId& network, WallNs now,
                           const Peer* known = nullptr);

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_tags(const std::set<std::string>& tags);

// Empty if the peer states none.
module::Process process_of(const Peer& peer);
PeerInfo describe(const Peer& peer);

}  // namespace aspen::mesh
