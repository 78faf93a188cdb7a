// A producer's identity across restarts: a random nonce in a file, as one line of base32 after "aspennonce1".
#pragma once

#include <memory>

#include "core/base/error.h"

namespace aspen::bus {

// Thread safety: any thread.
std::string random_nonce();
// In place of a file on a simulated host: the same after each restart, and another on each host.
std::string simulated_nonce(std::string_view host, std::string_view path);

// Locked while it lives: two producers with one nonce would take each other's events for duplicates.
class NonceFile {
 public:
  // Creates the file, durably, if it is absent or empty. Blocks. Errors: IN_USE, INVALID_ARGUMENT, IO.
  static Result<std::unique_ptr<NonceFile>> open(const std::string& path);
  ~NonceFile();
  NonceFile(const NonceFile&) = delete;
  NonceFile& operator=(const NonceFile&) = delete;

  const std::string& nonce() const { return nonce_; }

 private:
  explicit NonceFile(int fd) : fd_(fd) {}

  int fd_;
  std::string nonce_;
};

}  // namespace aspen::bus
