// Keys that the files of a store were recently found not to have.
//
// A search for a missing key asks every file. Some settings are usually missing, and are searched for each
// batch of writes.
//
// `version` names a state of the files. An entry says nothing about any other version.
// Thread safety: none.
#pragma once

#include <array>

#include "core/base/bytes.h"

namespace aspen::store {

class AbsentKeys {
 public:
  // May replace another key.
  void add(BytesView key, uint64_t version) {
    if (key.size() > kKeyBytesMax) return;
    Slot& slot = slots_[place_of(key)];
    slot.key = key;
    slot.version = version;
  }
  bool contains(BytesView key, uint64_t version) const {
    const Slot& slot = slots_[place_of(key)];
    return slot.version == version && slot.key == key;
  }

 private:
  static constexpr size_t kSlots = 256;
  static constexpr size_t kKeyBytesMax = 256;

  struct Slot {
    Bytes key;
    uint64_t version = UINT64_MAX;
  };

  static size_t place_of(BytesView key) { return std::hash<BytesView>()(key) % kSlots; }

  std::array<Slot, kSlots> slots_;
};

}  // namespace aspen::store
