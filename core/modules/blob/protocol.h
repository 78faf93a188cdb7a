// The messages of the blob subprotocol (docs/reference/wire.md). A stream carries one request to a member and
// its reply. Chunks travel as frames of their own, without a header.
#pragma once

#include "core/modules/blob/entry.h"

namespace aspen::blob {

// The version of the subprotocol from which Found may have `links`.
inline constexpr uint32_t kLinksVersion = 2;
// Likewise for everything about erasure codes.
inline constexpr uint32_t kCodesVersion = 3;
// From this one on, a member keeps blobs spread over failure domains.
inline constexpr uint32_t kDomainsVersion = 4;
inline constexpr uint32_t kMoveOutsideVersion = 4;
// From this one on, the end of an Upload may be answered by Done. A sender that still waits repeats the end.
inline constexpr uint32_t kConfirmVersion = 4;

// Answered by Found.
struct Lookup {
  static constexpr uint64_t kKind = 1;
  std::string digest;
  bool with_index = false;
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("with_index", self.with_index);
  }
};

// Answered by Done and a frame of bytes, which the asker verifies.
struct Read {
  static constexpr uint64_t kKind = 2;
  std::string digest;
  uint64_t offset = 0;
  uint64_t length = 0;
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("offset", self.offset, {.max = kBlobBytesMax});
    field("length", self.length, {.max = kChunkBytes});
  }
};

// Answered by Done, as is each chunk that follows. An empty frame ends the blob, and is answered by Found.
struct Upload {
  static constexpr uint64_t kKind = 3;
  uint32_t replicas = 0;
  uint32_t majority = 0;  // the copies that the sender will wait for
  std::string pin = {};
  DurationNs ttl = 0;
  static void fields(auto& self, auto& field) {
    field("replicas", self.replicas, {.min = 1, .max = kReplicasMax});
    field("majority", self.majority, {.max = kReplicasMax});
    field("pin", self.pin, {.max = module::kNameBytesMax, .text = true});
    field("ttl", self.ttl);
  }
};

// Answered by Page.
struct ListBlobs {
  static constexpr uint64_t kKind = 4;
  std::string after;
  static void fields(auto& self, auto& field) {
    field("after", self.after, {.max = kDigestSize, .text = true});
  }
};

// Answered by Found.
struct SetPin {
  static constexpr uint64_t kKind = 5;
  std::string digest;
  std::string pin = {};
  DurationNs ttl = 0;
  bool remove = false;
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("pin", self.pin, {.max = module::kNameBytesMax, .text = true});
    field("ttl", self.ttl);
    field("remove", self.remove);
  }
};

// Answered by Freed.
struct Collect {
  static constexpr uint64_t kKind = 6;
  DurationNs grace = 0;
  static void fields(auto& self, auto& field) { field("grace", self.grace, {.max = kTtlMax}); }
};

// Answered by Found.
struct LinkOutside {
  static constexpr uint64_t kKind = 7;
  std::string location;
  std::string pin = {};
  DurationNs ttl = 0;
  static void fields(auto& self, auto& field) {
    field("location", self.location, {.max = kLocationBytesMax, .text = true});
    field("pin", self.pin, {.max = module::kNameBytesMax, .text = true});
    field("ttl", self.ttl);
  }
};

// What a member is asked to do about its copy. Any reader may report damage; the rest is between members.
enum class Chore : uint8_t {
  damaged = 1,  // verify it soon
  review = 2,   // the entry has changed: look at it soon
  discard = 3,  // delete it now if the blob has no entry
  confirm = 4,  // verify and repair it now; NOT_FOUND if there is none
  copy = 5,     // likewise, and fetch it if there is none
  accept = 6,   // likewise, but fetch it only below the low-water mark
};

// Answered by Done.
struct Tend {
  static constexpr uint64_t kKind = 8;
  std::string digest;
  Chore chore = Chore::damaged;
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("chore", self.chore, {.min = 1, .max = 6});
  }
};

// Answered like Read, from a shard's file.
struct ReadShard {
  static constexpr uint64_t kKind = 9;
  std::string digest;
  Shard shard = {};
  uint64_t offset = 0;
  uint64_t length = 0;
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("shard", self.shard);
    field("offset", self.offset, {.max = kBlobBytesMax});
    field("length", self.length, {.max = kChunkBytes});
  }
};

// Answered by Done if the members can hold the code now.
struct CheckCode {
  static constexpr uint64_t kKind = 10;
  ErasureCode code;
  static void fields(auto& self, auto& field) { field("code", self.code); }
};

// Answered by Found.
struct Convert {
  static constexpr uint64_t kKind = 11;
  std::string digest;
  std::optional<ErasureCode> code = {};
  uint32_t replicas = 0;  // without a code
  bool for_put = false;   // a blob that survives as many failures already keeps its form
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("code", self.code);
    field("replicas", self.replicas, {.max = kReplicasMax});
    field("for_put", self.for_put);
  }
};

// Answered by Found, once the object has been read back.
struct MoveOutside {
  static constexpr uint64_t kKind = 15;
  std::string digest;
  std::string store;
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("store", self.store, {.max = module::kNameBytesMax, .text = true});
  }
};

// Between members: make the shard, or verify and repair it. Answered by Done once it is synced and listed.
struct HoldShard {
  static constexpr uint64_t kKind = 12;
  std::string digest;
  Shard shard = {};
  std::optional<NodeId> replaces = {};      // who is listed for it, as far as the sender knows
  codec::Added<bool> below_low_water = {};  // as Chore::accept; from kDomainsVersion on
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("shard", self.shard);
    field("replaces", self.replaces);
    field("below_low_water", self.below_low_water);
  }
};

// Between members: delete the full copy if these shards are still listed. Answered by Done.
struct DropCopy {
  static constexpr uint64_t kKind = 13;
  std::string digest;
  Coding verified = {};
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("verified", self.verified);
  }
};

// Answered by SharedDomains.
struct ListDomains {
  static constexpr uint64_t kKind = 14;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Done {
  static constexpr uint64_t kKind = 16;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Failed {
  static constexpr uint64_t kKind = 17;
  Error error{Code::INTERNAL, ""};
  static void fields(auto& self, auto& field) { field("error", self.error); }
};

struct Found {
  static constexpr uint64_t kKind = 18;
  Entry entry;
  Bytes index = {};
  static void fields(auto& self, auto& field) {
    field("entry", self.entry);
    field("index", self.index, {.max = kChunksMax * kHashBytes});
    field("links", self.entry.links, {.count = kLinksMax});
    field("coding", self.entry.coding);
  }
};

struct Page {
  static constexpr uint64_t kKind = 19;
  std::vector<Entry> entries;
  std::string next = {};  // the `after` of the following page; empty at the end
  codec::Added<std::vector<std::optional<Coding>>> codings = {};  // of the entries, if any has one
  static void fields(auto& self, auto& field) {
    field("entries", self.entries, {.count = kPageEntriesMax});
    field("next", self.next, {.max = kDigestSize, .text = true});
    field("codings", self.codings, {.count = kPageEntriesMax});
  }
};

struct Freed {
  static constexpr uint64_t kKind = 20;
  uint64_t blobs = 0;
  uint64_t bytes = 0;
  static void fields(auto& self, auto& field) {
    field("blobs", self.blobs);
    field("bytes", self.bytes);
  }
};

// As Domains::shared().
struct SharedDomains {
  struct Domain {
    std::set<NodeId> members;
    static void fields(auto& self, auto& field) {
      field("members", self.members, {.count = kListedMembersMax});
    }
  };

  static constexpr uint64_t kKind = 21;
  std::vector<Domain> domains = {};
  static void fields(auto& self, auto& field) {
    field("domains", self.domains, {.count = kListedMembersMax});
  }
};

using Request = std::variant<Lookup, Read, Upload, ListBlobs, SetPin, Collect, LinkOutside, Tend, ReadShard,
                             CheckCode, Convert, HoldShard, DropCopy, ListDomains, MoveOutside>;
using Reply = std::variant<Done, Failed, Found, Page, Freed, SharedDomains>;

// A record of a backup: one chunk, or an empty blob. A blob's chunks follow each other.
struct Saved {
  static constexpr uint64_t kKind = 1;
  std::string digest;
  uint64_t size = 0;
  uint64_t offset = 0;
  BytesView data = {};
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("size", self.size, {.max = kBlobBytesMax});
    field("offset", self.offset, {.max = kBlobBytesMax});
    field("data", self.data, {.max = kChunkBytes});
  }
};

// Errors: the one in a Failed; PROTOCOL.
template <typename T>
Result<T> decode_reply(BytesView frame) {
  ASPEN_TRY(Reply reply, codec::decode<Reply>(frame, "blob reply"));
  if (T* wanted = std::get_if<T>(&reply)) return std::move(*wanted);
  if (const Failed* failed = std::get_if<Failed>(&reply)) return std::unexpected(failed->error);
  return fail(Code::PROTOCOL, "a member sent the wrong kind of blob reply");
}

}  // namespace aspen::blob
