// Collects unpinned blobs before their day is over, when this member is short of space or slots.
//
// Those that lost their pins first go first, and only as many as are needed. A blob that a reader has open
// stays, and so does one that a running backup needs.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/keeper.h"
#include "core/modules/blob/types.h"
#include "core/rt/mutex.h"

namespace aspen::blob {

class Collector {
 public:
  Collector(Parts& parts, Keeper& keeper) : parts_(parts), keeper_(keeper) {}

  // Keeps the member below kLowWater, as far as it can, until it is cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  // For the next bytes of an upload. Errors: as Files::check_space.
  rt::Task<Result<>> make_room(rt::Cx& cx, uint64_t bytes, uint64_t received = 0);
  // As Blobs::await_shortage.
  rt::Task<Result<Shortage>> await_shortage(rt::Cx& cx);

 private:
  // What has to go so that `bytes` more stay within that share of the space and of the slots.
  Collected excess(double share, uint64_t bytes = 0) const;
  // The bytes of the blob here. Empty if there are none, or a reader has it open.
  std::optional<uint64_t> gain_from(const std::string& digest) const;
  rt::Task<Result<>> list_garbage(rt::Cx& cx);
  // Returns false if no blob has been without a pin for `grace`. If it `waits`, it lets that time pass.
  rt::Task<Result<bool>> collect_next(rt::Cx& cx, DurationNs grace, bool waits);
  rt::Task<Result<>> look(rt::Cx& cx);
  // If collecting all garbage would not be enough.
  void announce_shortage(uint64_t bytes);

  Parts& parts_;
  Keeper& keeper_;
  rt::Mutex listing_{parts_.context.background};
  std::multimap<WallNs, std::string> garbage_;                         // by the end of the last pin
  const std::shared_ptr<void> collecting_ = std::make_shared<char>();  // each collection has a copy
  TimeNs list_after_ = 0;
  Collected shortage_;
  rt::Notify short_;
};

}  // namespace aspen::blob
