#include "core/module/disk.h"

#include "core/base/reason.h"
#include "core/store/reserve.h"

namespace aspen::module {

uint64_t Disk::available_bytes() const {
  const uint64_t size = disk_bytes();
  if (size == 0) return UINT64_MAX;
  const uint64_t free = free_bytes();
  return free - std::min(free, store::reserve_bytes(size));
}

Result<> Disk::check_space(uint64_t bytes) const {
  if (bytes < available_bytes()) return {};
  return fail(
      Code::OVERLOADED,
      "the disk is full: {} MiB are free, and {} MiB are reserved for the store; trim or delete logs, "
      "unpin and collect blobs, or free disk space",
      free_bytes() >> 20U, store::reserve_bytes(disk_bytes()) >> 20U);
}

bool is_disk_full(const Error& error) {
  return error.code == Code::OVERLOADED && error.reason() == Reason::disk_full;
}

}  // namespace aspen::module
