// What a member says of itself outside any connection: its key and its addresses.
//
// It is signed by the member, so nobody can change another's, and encrypted with a key that derives from the
// network id, so it tells outsiders nothing. It proves no membership: only the handshake does.
#pragma once

#include "core/base/hash.h"
#include "core/crypto/key.h"
#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/discovery/limits.h"

namespace aspen::discovery {

struct Announcement {
  static constexpr uint64_t kKind = 1;
  NodeId node;
  uint64_t time_unix_ms = 0;  // the later one replaces the earlier
  std::vector<std::string> addresses = {};

  bool operator==(const Announcement&) const = default;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("time_unix_ms", self.time_unix_ms);
    field("addresses", self.addresses, {.max = module::kNameBytesMax, .count = kAddressesMax, .text = true});
  }
};

// Leaves out the last addresses if they would exceed a limit.
Bytes seal(Announcement announcement, const NetworkId& network, const crypto::KeyPair& key);
// Errors: LIMIT_EXCEEDED; PROTOCOL (forged or malformed); INVALID_ARGUMENT (an address).
Result<Announcement> unseal(BytesView sealed, const NetworkId& network);

// Errors: INVALID_ARGUMENT unless it is host:port, with a port above 0 and no spaces or control characters.
Result<> check_address(std::string_view address);

// Public names that reveal neither id: 16 characters of base32.
std::string network_label(const NetworkId& network);
std::string node_label(const NetworkId& network, const NodeId& node);

}  // namespace aspen::discovery
