// A blob's row in the catalog, and the rules for its pins and permissions.
//
// Thread safety: none; values.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/blob/erasure.h"

namespace aspen::blob {

struct Pin {
  std::string name;
  WallNs expires = 0;  // 0: never

  bool live(WallNs now) const { return expires == 0 || expires > now; }
  static void fields(auto& self, auto& field) {
    field("name", self.name, {.max = module::kNameBytesMax, .text = true});
    field("expires", self.expires);
  }
};

// Where a team keeps the blob's bytes outside the cluster.
struct Link {
  std::string
      prefix;  // the blob-write prefix of the ticket that linked it; the link serves the pins under it
  std::string location;

  static void fields(auto& self, auto& field) {
    field("prefix", self.prefix, {.max = module::kNameBytesMax});
    field("location", self.location, {.max = kLocationBytesMax, .text = true});
  }
};

// Whose share of a blob's pins and links a new one counts against.
struct Pinner {
  Share share = kMembersShare;
  std::vector<Bytes> prefixes = {};

  static Pinner of(const crypto::Membership& who) {
    return {who.share, who.share_prefixes(crypto::Permission::blob_write)};
  }
  static void fields(auto& self, auto& field) {
    field("share", self.share);
    field("prefixes", self.prefixes, {.count = crypto::kAllowEntriesMax});
  }
};

using Holders = std::vector<std::optional<NodeId>>;  // of each shard, by its number

// The erasure code of a blob. The blob also has full copies during a conversion, and while the cluster has
// fewer members than the code has shards.
struct Coding {
  ErasureCode code;
  bool wanted = true;  // false while it is converted to full copies
  Holders holders = {};

  bool valid() const { return code.valid() && holders.size() == code.shards(); }
  std::optional<Shard> shard_of(const NodeId& node) const;
  std::set<NodeId> nodes() const;
  // The shards on those nodes.
  size_t count(const std::set<NodeId>& among) const;

  bool operator==(const Coding&) const = default;
  static void fields(auto& self, auto& field) {
    field("code", self.code);
    field("wanted", self.wanted);
    field("holders", self.holders, {.count = kShardsMax});
  }
};

struct Entry {
  static constexpr uint64_t kKind = 1;
  std::string digest;
  uint64_t size = 0;
  uint64_t chunk_bytes = kChunkBytes;
  uint32_t replicas = 0;  // 0 for a blob that is only in outside storage
  std::set<NodeId> holders = {};
  std::vector<Pin> pins = {};
  WallNs released = 0;        // when the last pin that is no longer listed ended
  std::string location = {};  // with `links`, that of the first
  codec::Added<std::vector<Link>> links =
      {};                            // not a field, because messages hold entries inline (catalog.cc)
  codec::Added<Coding> coding = {};  // likewise; it follows `links`, so encoding it needs spell_links()
  // Only in the catalog: where members have moved the blob (objects.h). It then has no replicas and no code,
  // and `holders` are those that still have to drop their copies.
  std::string object = {};

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("size", self.size, {.max = kBlobBytesMax});
    field("chunk_bytes", self.chunk_bytes, {.min = 1, .max = kChunkBytes});
    field("replicas", self.replicas, {.max = kReplicasMax});
    field("holders", self.holders, {.count = kHoldersMax});
    field("pins", self.pins, {.count = kPinsMax});
    field("released", self.released);
    field("location", self.location, {.max = kLocationBytesMax, .text = true});
  }

  Layout layout(Bytes index = {}) const { return {digest, size, chunk_bytes, std::move(index)}; }
  // The holders of copies and of shards.
  std::set<NodeId> nodes() const;
  // Unlists the holders that are not among `members`.
  void keep_holders(const std::vector<NodeId>& members);
  // Sets `links` if only `location` says what they are.
  void spell_links();
  // An existing pin of that name is only ever extended. A `ttl` of 0 is for ever. Errors: LIMIT_EXCEEDED.
  Result<> pin(const std::string& name, DurationNs ttl, WallNs now, const Pinner& pinner = {});
  // The last pin stays listed, as expired, so that the blob counts against its quotas until it is collected.
  void unpin(const std::string& name, WallNs now);
  // Replaces the link of the prefix. Errors: LIMIT_EXCEEDED.
  Result<> link(Link link, const Pinner& pinner);
  // In the order in which to try them.
  std::vector<std::string> locations() const;
  bool pinned(WallNs now) const {
    return std::ranges::any_of(pins, [now](const Pin& one) { return one.live(now); });
  }
  bool collectable(WallNs now, DurationNs grace) const;
  Result<> authorize_read(const crypto::Membership& who, WallNs now) const;
  // Removes the pins that have expired or that `who` may not see, and the links of other teams.
  void hide_pins(const crypto::Membership& who, WallNs now);
};

bool reads_all_blobs(const crypto::Membership& who);
std::string default_pin(const crypto::Membership& who);
// Checks the arguments of a pin, and gives an empty name its default.
Result<std::string> authorize_pin(const crypto::Membership& who, std::string name, DurationNs ttl);
// An administrator may remove any pin.
Result<std::string> authorize_unpin(const crypto::Membership& who, std::string name);
std::unexpected<Error> no_such_blob(const std::string& digest);

}  // namespace aspen::blob
