#include "core/modules/mesh/record.h"

#include "core/base/hash.h"
#include "core/crypto/tag_rules.h"
#include "core/module/codec.h"
#include "core/modules/mesh/capabilities.h"

namespace aspen::mesh {
namespace {

Hash record_hash(const NetworkId& network, const Record& record, const Hash& offers) {
  return hash("aspen/peer/2", {network.view(), codec::encode(without_offers(record)), hash_view(offers)});
}

Hash hash_of_hashes(std::string_view domain, const std::vector<Hash>& hashes) {
  Bytes joined;
  joined.reserve(hashes.size() * sizeof(Hash));
  for (const Hash& one : hashes) joined.append(hash_view(one));
  return hash(domain, {joined});
}

}  // namespace

const char* to_string(State state) {
  constexpr const char* kNames[] = {"alive", "suspect", "failed", "left"};
  return kNames[static_cast<size_t>(state)];
}

OfferDigest::OfferDigest(const std::set<Offer>& offers) {
  for (const Offer& offer : offers) toggle(offer);
}

void OfferDigest::toggle(const Offer& offer) {
  const Hash leaf =
      hash("aspen/offer/1", {Bytes(1, static_cast<char>(offer.kind)), offer.name, offer.detail});
  Bucket& bucket = buckets_[leaf[0]];
  bucket.hash.reset();
  const auto place = std::ranges::lower_bound(bucket.leaves, leaf);
  if (place == bucket.leaves.end() || *place != leaf) {
    bucket.leaves.insert(place, leaf);
    offer_bytes_ += encoded_size_max(offer);
  } else {
    bucket.leaves.erase(place);
    offer_bytes_ -= encoded_size_max(offer);
    if (bucket.leaves.empty()) buckets_.erase(leaf[0]);
  }
}

Hash OfferDigest::root() {
  std::vector<Hash> hashes;
  hashes.reserve(buckets_.size());
  for (auto& [first_byte, bucket] : buckets_) {
    if (!bucket.hash) bucket.hash = hash_of_hashes("aspen/offer-bucket/1", bucket.leaves);
    hashes.push_back(*bucket.hash);
  }
  return hash_of_hashes("aspen/offers/1", hashes);
}

Record without_offers(const Record& record) {
  return {record.node,         record.version,   record.session, record.left,
          record.chain,        record.addresses, record.tags,    {},
          record.capabilities, record.reach};
}

Bytes record_signature(const Record& record, const Hash& offers, const NetworkId& network,
                       const crypto::KeyPair& key) {
  const crypto::Signature signature = key.sign(hash_view(record_hash(network, record, offers)));
  return Bytes(as_bytes(signature.data(), signature.size()));
}

Bytes sign_record(const Record& record, const NetworkId& network, const crypto::KeyPair& key) {
  return codec::encode(record) + record_signature(record, OfferDigest(record.offers).root(), network, key);
}

Result<SignedRecord> decode_record(BytesView bytes) {
  if (bytes.size() < crypto::kSignatureBytes) return fail(Code::PROTOCOL, "a peer record has no signature");
  const size_t size = bytes.size() - crypto::kSignatureBytes;
  ASPEN_TRY(Record record, codec::decode<Record>(bytes.substr(0, size), "peer record"));
  return SignedRecord{std::move(record), Bytes(bytes.substr(size))};
}

Result<Peer> verify_record(BytesView bytes, const NetworkId& network, WallNs now, const Peer* known) {
  ASPEN_TRY(SignedRecord given, decode_record(bytes));
  const Hash offers = OfferDigest(given.record.offers).root();
  return verify_record(std::move(given), offers, network, now, known);
}

Result<Peer> verify_record(SignedRecord given, const Hash& offers, const NetworkId& network, WallNs now,
                           const Peer* known, crypto::VerifiedChains* chains) {
  Peer peer;
  peer.record = std::move(given.record);
  if (!crypto::verify(peer.id(), hash_view(record_hash(network, peer.record, offers)), given.signature)) {
    return fail(Code::PROTOCOL, "the record of node {} has a bad signature", peer.id().short_string());
  }
  ASPEN_CHECK(check_tags(peer.record.tags));
  ASPEN_CHECK(check_capabilities(peer.record.capabilities));
  for (const std::string& address : peer.record.addresses) {
    ASPEN_CHECK(module::check_name("address", address));
  }
  const bool verified =
      known != nullptr && known->id() == peer.id() && known->record.chain == peer.record.chain;
  if (verified && (known->membership.not_after == 0 || now < known->membership.not_after)) {
    peer.membership = known->membership;
  } else {
    ASPEN_TRY(peer.membership, crypto::verify_chain(network, peer.record.chain, peer.id(), now, chains));
  }
  ASPEN_CHECK(crypto::check_claim(peer.membership.tags, peer.record.tags));
  peer.state = peer.record.left ? State::left : State::alive;
  return peer;
}

Result<> check_tags(const std::set<std::string>& tags) {
  if (tags.size() > kTagsMax) return fail(Code::LIMIT_EXCEEDED, "{} tags; at most {}", tags.size(), kTagsMax);
  for (const std::string& tag : tags) {
    ASPEN_CHECK(module::check_name("tag", tag));
  }
  return {};
}

module::Process process_of(const Peer& peer) {
  const auto offer = peer.record.offers.lower_bound({OfferKind::process, ""});
  if (offer == peer.record.offers.end() || offer->kind != OfferKind::process) return {};
  const ProcessDetail stated =
      codec::decode<ProcessDetail>(offer->detail, "process").value_or(ProcessDetail{});
  return {stated.host, stated.program, stated.pid};
}

PeerInfo describe(const Peer& peer) {
  const Record& record = peer.record;
  module::Process process = process_of(peer);
  return {.id = peer.id(),
          .state = peer.state,
          .addresses = record.addresses,
          .tags = {record.tags.begin(), record.tags.end()},
          .capabilities = to_json(record.capabilities),
          .relay = record.reach.relay,
          .nat = record.reach.nat,
          .host = std::move(process.host),
          .program = std::move(process.program),
          .pid = process.pid};
}

}  // namespace aspen::mesh
