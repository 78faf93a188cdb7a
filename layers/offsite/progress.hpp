// Progress on standard error: one line that changes on a terminal, and otherwise a line every 5 s.
#pragma once

#include <unistd.h>

#include "layers/offsite/common.hpp"

namespace offsite {

inline string mib_text(uint64_t bytes) {
  return std::to_string(bytes / kMiB) + '.' + std::to_string(bytes % kMiB * 10 / kMiB) + " MiB";
}

class Progress {
 public:
  Progress() = default;
  Progress(const Progress&) = delete;
  ~Progress() { clear(); }

  void show(const string& text) {
    if (Clock::now() - shown_ < std::chrono::milliseconds(terminal_ ? 200 : 5000)) return;
    shown_ = Clock::now();
    std::fprintf(stderr, terminal_ ? "%s\033[K\r" : "%s\n", text.c_str());
  }
  void clear() const {
    if (terminal_) std::fputs("\033[K", stderr);
  }

 private:
  const bool terminal_ = ::isatty(STDERR_FILENO) == 1;
  Clock::time_point shown_ = Clock::now();
};

}  // namespace offsite
