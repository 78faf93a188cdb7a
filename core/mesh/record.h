// Signed peer records. Any node may pass one on; only its subject can make or change it.
#pragma once

#include "core/mesh/types.h"

namespace aspen::mesh {

// The encoded record followed by its signature. Requires: `key` is record.node's.
Bytes sign_record(const Record& record, const NetworkId& network, const crypto::KeyPair& key);

// Checks the encoding, the signature and the membership chain. `known` is the node's previous record, if any:
// an unchanged chain is not verified again. Errors: PROTOCOL, NOT_A_MEMBER, GRANT_EXPIRED, INVALID_ARGUMENT.
Result<Peer> verify_record(BytesView bytes, const NetworkId& network, WallNs now,
                           const Peer* known = nullptr);

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_tags(const std::set<std::string>& tags);

PeerInfo describe(const Peer& peer);

}  // namespace aspen::mesh
