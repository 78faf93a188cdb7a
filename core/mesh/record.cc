#include "core/mesh/record.h"

#include "core/base/hash.h"
#include "core/module/codec.h"

namespace aspen::mesh {
namespace {

Hash record_hash(const NetworkId& network, BytesView encoded) {
  return hash("aspen/peer/1", {network.view(), encoded});
}

}  // namespace

const char* to_string(State state) {
  constexpr const char* kNames[] = {"alive", "suspect", "failed", "left"};
  return kNames[static_cast<size_t>(state)];
}

Bytes sign_record(const Record& record, const NetworkId& network, const crypto::KeyPair& key) {
  Bytes bytes = codec::encode(record);
  const crypto::Signature signature = key.sign(hash_view(record_hash(network, bytes)));
  bytes.append(as_bytes(signature.data(), signature.size()));
  return bytes;
}

Result<Peer> verify_record(BytesView bytes, const NetworkId& network, WallNs now, const Peer* known) {
  if (bytes.size() < crypto::kSignatureBytes) return fail(Code::PROTOCOL, "a peer record has no signature");
  const BytesView encoded = bytes.substr(0, bytes.size() - crypto::kSignatureBytes);
  Peer peer;
  ASPEN_TRY(peer.record, codec::decode<Record>(encoded, "peer record"));
  if (!crypto::verify(peer.id(), hash_view(record_hash(network, encoded)), bytes.substr(encoded.size()))) {
    return fail(Code::PROTOCOL, "the record of node {} has a bad signature", peer.id().short_string());
  }
  ASPEN_CHECK(check_tags(peer.record.tags));
  for (const std::string& address : peer.record.addresses) {
    ASPEN_CHECK(module::check_name("address", address));
  }
  const bool verified =
      known != nullptr && known->id() == peer.id() && known->record.chain == peer.record.chain;
  if (verified && (known->membership.not_after == 0 || now < known->membership.not_after)) {
    peer.membership = known->membership;
  } else {
    ASPEN_TRY(peer.membership, crypto::verify_chain(network, peer.record.chain, peer.id(), now));
  }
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

PeerInfo describe(const Peer& peer) {
  return {peer.id(), peer.state, peer.record.addresses, {peer.record.tags.begin(), peer.record.tags.end()}};
}

}  // namespace aspen::mesh
