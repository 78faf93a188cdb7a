// The catalog of blobs in the system keyspace: an Entry and an index of chunk hashes for each digest.
//
// Only members add entries, and only hashes that they have computed, so a client cannot bind a digest to
// other bytes. A member lists itself as a holder after its file is durable, and unlists itself before
// deleting it.
//
// Each call takes at most kStoreTime per use of the store.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/system_store.h"
#include "core/modules/blob/protocol.h"

namespace aspen::blob {

Bytes entry_key(std::string_view digest);
Bytes index_key(std::string_view digest);
Result<Entry> decode_entry(BytesView row);
Bytes encode_entry(Entry entry);
// For the area's rule. A blob counts once, whatever its replicas, for each quota under which it has a pin.
uint32_t entry_version(const kv::Op& put);
void charge_entry(BytesView key, BytesView row, std::vector<kv::Charge>& charges);

class Catalog {
 public:
  enum class From : uint8_t { quorum, replica };  // a replica may be stale
  explicit Catalog(module::SystemStore& store) : store_(store) {}

  rt::Task<Result<std::optional<Entry>>> find(rt::Cx& cx, std::string digest, From from);
  rt::Task<Result<Layout>> layout(rt::Cx& cx, const Entry& entry);
  rt::Task<Result<Page>> page(rt::Cx& cx, std::string after, From from);
  // Errors: UNSUPPORTED while the cluster version has no erasure codes.
  rt::Task<Result<>> require_codes(rt::Cx& cx);

  // Changes the entry atomically, calling `edit` again after a conflict; if it returns false, the entry is
  // erased. A missing entry is made from `fresh`, or without that is NOT_FOUND. Writes even if nothing
  // changed, so that an earlier change whose outcome is unknown cannot take effect later.
  using Edit = std::function<Result<bool>(Entry&)>;
  rt::Task<Result<Entry>> update(rt::Cx& cx, std::string digest, Edit edit, const Layout* fresh = nullptr);

 private:
  rt::Task<Result<kv::RangeReply>> range(rt::Cx& cx, kv::RangeRequest request, From from);
  rt::Task<Result<std::optional<kv::Record>>> row(rt::Cx& cx, Bytes key, From from);

  module::SystemStore& store_;
  bool has_codes_ = false;
};

}  // namespace aspen::blob
