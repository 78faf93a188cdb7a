// Tells a read that found damage from one that lacked a resource.
#pragma once

#include <cerrno>

namespace aspen::store {

// For the `errno` of a read. Disks report an unreadable sector so, and file systems a wrong checksum.
constexpr bool is_bad_sector(int number) {
  return number == EIO || number == EBADMSG || number == EUCLEAN;
}

}  // namespace aspen::store
