// An allocator for one QUIC connection that counts its bytes. The library keeps whatever arrives out of
// order, up to the connection's window, and reports that amount nowhere.
//
// Thread safety: none.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <cstddef>

namespace aspen::net {

class QuicMemory {
 public:
  QuicMemory();
  QuicMemory(const QuicMemory&) = delete;
  QuicMemory& operator=(const QuicMemory&) = delete;

  const ngtcp2_mem* allocator() const { return &allocator_; }
  size_t bytes() const { return bytes_; }

 private:
  size_t bytes_ = 0;
  ngtcp2_mem allocator_{};
};

}  // namespace aspen::net
