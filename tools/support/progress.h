// A progress bar on standard error, redrawn at most ten times a second.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace aspen::tools {

// "1.5 MiB"
std::string human_bytes(uint64_t bytes);

class Progress {
 public:
  // Counts bytes. Without `total` it shows only the bytes and the rate.
  Progress(bool shown, std::optional<uint64_t> total);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  void add(uint64_t bytes);
  // Makes the bar measure `done` of `total` things, named by the plural `noun`, instead of the bytes.
  void set_count(uint64_t done, uint64_t total, std::string noun);

 private:
  void draw();

  bool shown_;
  std::optional<uint64_t> total_;
  uint64_t done_ = 0;
  uint64_t counted_ = 0;
  std::string noun_;  // empty while the bar measures bytes
  int64_t started_ns_;
  int64_t drawn_ns_ = 0;
};

}  // namespace aspen::tools
