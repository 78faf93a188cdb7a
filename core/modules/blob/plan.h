// What a member has to do about one blob. Every member decides for itself, from the catalog and its own view.
//
// A wrong view only wastes work: keeper.cc checks each deletion against the other copies and the catalog.
#pragma once

#include "core/modules/blob/domains.h"
#include "core/modules/blob/entry.h"

namespace aspen::blob {

// What a member knows for spreading blobs over failure domains.
struct Topology {
  Domains domains = {};
  std::set<NodeId> unknown = {};  // the members whose records have not arrived
  // Those that are up, known and staying, and whose release keeps a blob spread. Another release may drop the
  // very copy that has just moved.
  std::set<NodeId> ready = {};
  bool operator==(const Topology&) const = default;
};

struct View {
  NodeId self;
  std::set<NodeId> available;  // the members, including this one, except those that failed long ago
  WallNs now = 0;
  bool has_file = false;
  bool hot = false;  // this node's programs read it often
  // This member is being removed, and `available` has only the others that are up and stay.
  bool leaving = false;
  bool confirmed = false;  // since then, another holder has verified its copy
  bool leads = false;      // a caller waits for this member to convert the blob
  // For coded blobs.
  std::vector<Shard> shards = {};  // this member's files
  std::set<NodeId> staying = {};   // of the available members, those that are not being removed
  size_t members = 0;              // that are not being removed, whether up or down
  Topology topology = {};
  std::map<NodeId, uint64_t> full = {};  // the members that have refused a move, and its bytes
};

enum class Step : uint8_t {
  none,
  discard,  // delete the file of a blob that has no entry
  collect,  // erase the entry
  hold,     // make the file and the entry agree
  attract,  // fetch a copy for this node's readers
  spread,   // have another member fetch a copy
  leave,    // drop a surplus copy
  move,     // have a member of another failure domain take this member's copy or shard
  confirm,  // have another holder verify its copy, before this member is removed
  tidy,     // make this member's shards and the entry agree
  encode,   // have the missing shards made, and then the full copies dropped
  retire,   // drop the shards of a code that is no longer wanted
  vacate,   // drop this member's files of a blob that has moved to outside storage
};

struct Move {
  NodeId from;
  std::vector<NodeId> to;  // any of them; the best comes first
  uint64_t bytes = 0;
  std::optional<Shard> shard = {};  // or else a full copy
};

// What would spread a pinned blob better. A blob that is being repaired or converted does not move.
std::optional<Move> next_move(const Entry& entry, const View& view);
Step next_step(const std::optional<Entry>& entry, const View& view);
// This member's shard that is listed without a file, or has a file that can be listed or deleted.
std::optional<Shard> untidy_shard(const Entry& entry, const View& view);
// The full copies that can take the place of a blob's shards.
size_t copies_wanted(const Entry& entry, const View& view);
// Fills the gaps in `holders` with those of `members` that have no shard, each time from the domain with the
// fewest shards.
Holders place_shards(const std::string& digest, Holders holders, const std::set<NodeId>& members,
                     const Domains& domains);

}  // namespace aspen::blob
