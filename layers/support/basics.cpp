#include "layers/support/basics.hpp"

#include <sys/random.h>

#include <cstring>
#include <random>
#include <thread>

#include "layers/support/text.hpp"

namespace layers {

int64_t unix_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

int64_t unix_seconds() {
  return unix_ms() / 1000;
}

std::string random_bytes(size_t count) {
  std::string bytes(count, '\0');
  for (size_t filled = 0; filled < count;) {
    const ssize_t got = getrandom(bytes.data() + filled, count - filled, 0);
    if (got < 0 && errno != EINTR)
      throw aspen::Error(aspen::Code::kIo, std::string("cannot get random bytes: ") + std::strerror(errno));
    filled += static_cast<size_t>(std::max<ssize_t>(got, 0));
  }
  return bytes;
}

std::string random_hex(size_t bytes) {
  return to_hex(random_bytes(bytes));
}

void sleep_randomly(std::chrono::microseconds time_max) {
  std::this_thread::sleep_for(std::chrono::microseconds(std::random_device()() % (time_max.count() + 1)));
}

std::string prefix_end(std::string prefix) {
  while (prefix.ends_with('\xff')) prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

bool is_transient(const aspen::Error& error) {
  return aspen_error_retryable(static_cast<int32_t>(error.code)) != 0 ||
         error.code == aspen::Code::kQuotaExceeded || error.code == aspen::Code::kCompacted;
}

}  // namespace layers
