#include "core/modules/daemon/signing/statements.h"

#include <fmt/ranges.h>

#include "core/base/hash.h"

namespace aspen::daemon {
namespace {

Bytes hash_bytes(std::string_view domain, std::initializer_list<BytesView> parts) {
  return Bytes(hash_view(hash(domain, parts)));
}

// The lower child comes first, so a path needs no directions. The chain fixes the order of the outputs.
Bytes tree_node(BytesView one, BytesView other) {
  return hash_bytes("aspen/daemon-tree/1", {std::min(one, other), std::max(one, other)});
}

template <typename Statement>
Bytes digest_without_signature(std::string_view domain, Statement statement) {
  statement.signature.clear();
  return hash_bytes(domain, {codec::encode(statement)});
}

}  // namespace

std::string hash_text(BytesView hash) {
  return fmt::format("{:02x}", fmt::join(std::vector<uint8_t>(hash.begin(), hash.end()), ""));
}

std::string Subject::identity() const {
  return hash_text(hash_bytes("aspen/daemon-identity/1", {codec::encode(*this)}));
}

Bytes Attestation::digest() const {
  return digest_without_signature("aspen/daemon-attestation/1", *this);
}

bool Attestation::is_authentic() const {
  if (member.empty()) return false;
  const NodeId& signer = member.back().subject;
  const Result<crypto::Membership> ticket = crypto::verify_chain(network, member, signer, time);
  return ticket && ticket->is_member() && crypto::verify(signer, digest(), signature);
}

Bytes Summary::digest() const {
  return digest_without_signature("aspen/daemon-summary/1", *this);
}

Bytes Seal::digest(Bytes output_hash) const {
  Bytes root = std::move(output_hash);
  for (const Bytes& sibling : path) root = tree_node(root, sibling);
  return hash_bytes("aspen/daemon-seal/1", {assignment, root});
}

std::vector<Seal> make_seals(const crypto::KeyPair& host, const Bytes& assignment,
                             std::vector<Bytes> hashes) {
  std::vector<Seal> seals(hashes.size(), Seal{assignment});
  for (unsigned level = 0; hashes.size() > 1; ++level) {
    for (size_t i = 0; i < seals.size(); ++i) {
      if (const size_t sibling = (i >> level) ^ 1U; sibling < hashes.size())
        seals[i].path.push_back(hashes[sibling]);
    }
    for (size_t i = 0; i < hashes.size(); i += 2)
      hashes[i / 2] = i + 1 < hashes.size() ? tree_node(hashes[i], hashes[i + 1]) : hashes[i];
    hashes.resize((hashes.size() + 1) / 2);
  }
  const Bytes signature = sign_digest(host, Seal{assignment}.digest(hashes[0]));
  for (Seal& seal : seals) seal.signature = signature;
  return seals;
}

Bytes sign_digest(const crypto::KeyPair& key, BytesView digest) {
  const crypto::Signature signature = key.sign(digest);
  return Bytes(as_bytes(signature.data(), signature.size()));
}

}  // namespace aspen::daemon
