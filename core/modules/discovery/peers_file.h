// The file in which a node remembers its peers across restarts (docs/reference/wire.md, "Discovery").
//
// It is a cache: it is not synced, and a line that cannot be read is skipped. The functions block on the
// disk.
#pragma once

#include "core/crypto/ticket.h"

namespace aspen::discovery {

struct RememberedPeer {
  crypto::TicketPeer peer;
  bool member = false;
  bool operator==(const RememberedPeer&) const = default;
};
using RememberedPeers = std::vector<RememberedPeer>;

std::string format_peers(const RememberedPeers& peers, const NetworkId& network);
// Empty for the file of another network. Nothing if the text is not a peers file.
std::optional<RememberedPeers> parse_peers(std::string_view text, const NetworkId& network);

// Empty if there is no file yet. Errors: INVALID_ARGUMENT (it is something else), IO.
Result<RememberedPeers> read_peers(const std::string& path, const NetworkId& network);
// Replaces the file atomically. Errors: IO.
Result<> write_peers(const std::string& path, std::string_view text);

}  // namespace aspen::discovery
