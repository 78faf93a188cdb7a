// A step of a store transaction that adds or removes a pin (docs/guides/blobs.md).
//
// Its key is that of the blob's entry, which it rewrites in the transaction's revision. The collector erases
// an entry only if it is unchanged since it was read, so either the pin keeps the blob or the step finds
// none.
//
// Members of two releases apply the same log: never change the effect of the step, Entry::pin or
// Entry::unpin. Thread safety: none; values.
#pragma once

#include "core/kv/extension.h"
#include "core/module/area.h"
#include "core/modules/blob/entry.h"

namespace aspen::blob {

struct PinStep {
  static constexpr uint64_t kKind = 32;
  std::string pin;
  DurationNs ttl = 0;
  bool remove = false;
  // The caller's blob-read prefixes, set by the leader. The right to pin depends on the blob's other pins,
  // which are known only when the step is applied.
  std::vector<Bytes> readable = {};
  Pinner pinner = {};  // likewise

  static void fields(auto& self, auto& field) {
    field("pin", self.pin, {.max = module::kNameBytesMax, .text = true});
    field("ttl", self.ttl);
    field("remove", self.remove);
    field("readable", self.readable, {.count = crypto::kAllowEntriesMax});
    field("pinner", self.pinner);
  }
};

// An empty pin name is the default one. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<kv::Op> pin_op(std::string digest, const PinStep& step);
// Errors: PROTOCOL, INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED, LIMIT_EXCEEDED.
extern const module::RowStep kPinStep;
// For the area's rule: of a step, or of a put of an entry.
uint32_t blob_op_version(const kv::Op& op);
// For steps: its error is the store's, and not a refusal.
Result<kv::Found> find_row(kv::StepContext& context, BytesView key);

}  // namespace aspen::blob
