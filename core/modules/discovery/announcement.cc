#include "core/modules/discovery/announcement.h"

#include <sodium.h>

#include "core/base/base32.h"
#include "core/net/address.h"

namespace aspen::discovery {
namespace {

constexpr size_t kNonceBytes = crypto_aead_chacha20poly1305_ietf_NPUBBYTES;
constexpr size_t kTagBytes = crypto_aead_chacha20poly1305_ietf_ABYTES;
constexpr size_t kOverheadBytes = kNonceBytes + crypto::kSignatureBytes + kTagBytes;
constexpr size_t kLabelBytes = 10;

Hash sealing_key(const NetworkId& network) {
  return hash("aspen/announcement-key/1", {network.view()});
}

Hash signed_part(const NetworkId& network, BytesView message) {
  return hash("aspen/announcement/1", {network.view(), message});
}

const uint8_t* octets(BytesView bytes) {
  return reinterpret_cast<const uint8_t*>(bytes.data());
}

}  // namespace

Bytes seal(Announcement announcement, const NetworkId& network, const crypto::KeyPair& key) {
  while (announcement.addresses.size() > kAddressesMax ||
         codec::encode(announcement).size() + kOverheadBytes > kAnnouncementBytesMax) {
    announcement.addresses.pop_back();
  }
  Bytes plain = codec::encode(announcement);
  const crypto::Signature signature = key.sign(hash_view(signed_part(network, plain)));
  plain += as_bytes(signature.data(), signature.size());
  // All members share the key. A nonce that derives from the text repeats only with the text.
  const Hash nonce = hash("aspen/announcement-nonce/1", {plain});
  Bytes sealed(hash_view(nonce).substr(0, kNonceBytes));
  sealed.resize(kNonceBytes + plain.size() + kTagBytes);
  crypto_aead_chacha20poly1305_ietf_encrypt(reinterpret_cast<uint8_t*>(sealed.data()) + kNonceBytes, nullptr,
                                            octets(plain), plain.size(), nullptr, 0, nullptr, nonce.data(),
                                            sealing_key(network).data());
  return sealed;
}

Result<Announcement> unseal(BytesView sealed, const NetworkId& network) {
  if (sealed.size() > kAnnouncementBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the announcement is {} bytes; at most {}", sealed.size(),
                kAnnouncementBytesMax);
  }
  if (sealed.size() < kOverheadBytes) return fail(Code::PROTOCOL, "the announcement is truncated");
  Bytes plain(sealed.size() - kNonceBytes - kTagBytes, '\0');
  if (crypto_aead_chacha20poly1305_ietf_decrypt(
          reinterpret_cast<uint8_t*>(plain.data()), nullptr, nullptr, octets(sealed) + kNonceBytes,
          sealed.size() - kNonceBytes, nullptr, 0, octets(sealed), sealing_key(network).data()) != 0) {
    return fail(Code::PROTOCOL, "the announcement is not of this network");
  }
  const BytesView message = BytesView(plain).substr(0, plain.size() - crypto::kSignatureBytes);
  ASPEN_TRY(Announcement announcement, codec::decode<Announcement>(message, "announcement"));
  if (!crypto::verify(announcement.node, hash_view(signed_part(network, message)),
                      BytesView(plain).substr(message.size()))) {
    return fail(Code::PROTOCOL, "the announcement is not signed by its node");
  }
  for (const std::string& address : announcement.addresses) ASPEN_CHECK(check_address(address));
  return announcement;
}

Result<> check_address(std::string_view address) {
  ASPEN_CHECK(module::check_name("address", address));
  ASPEN_TRY(const auto host_port, net::split_host_port(address));
  if (host_port.second.find_first_not_of('0') != std::string::npos) return {};
  return fail(Code::INVALID_ARGUMENT, "nobody can dial port 0 of {}", address);
}

std::string network_label(const NetworkId& network) {
  return base32_encode(hash_view(hash("aspen/network-label/1", {network.view()})).substr(0, kLabelBytes));
}

std::string node_label(const NetworkId& network, const NodeId& node) {
  return base32_encode(
      hash_view(hash("aspen/node-label/1", {network.view(), node.view()})).substr(0, kLabelBytes));
}

}  // namespace aspen::discovery
