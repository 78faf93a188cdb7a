#include "tools/support/progress.h"

#include <array>

#include "tools/support/client.h"

namespace aspen::tools {

std::string human_bytes(uint64_t bytes) {
  constexpr std::array kUnits{"KiB", "MiB", "GiB", "TiB"};
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double value = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  return fmt::format("{:.1f} {}", value, kUnits[unit]);
}

Progress::Progress(bool shown, std::optional<uint64_t> total)
    : shown_(shown), total_(total), started_ns_(monotonic_ns()) {}

Progress::~Progress() {
  if (drawn_ns_ == 0) return;
  draw();
  std::fputs("\n", stderr);
}

void Progress::add(uint64_t bytes) {
  constexpr int64_t kPeriodNs = 100'000'000;
  done_ += bytes;
  if (shown_ && monotonic_ns() - drawn_ns_ >= kPeriodNs) draw();
}

void Progress::set_count(uint64_t done, uint64_t total, std::string noun) {
  counted_ = done;
  total_ = total;
  noun_ = std::move(noun);
}

void Progress::draw() {
  constexpr uint64_t kWidth = 24;
  drawn_ns_ = monotonic_ns();
  std::string line = human_bytes(done_);
  const uint64_t part = noun_.empty() ? done_ : counted_;
  if (total_ && *total_ >= part && *total_ > 0) {
    line = noun_.empty() ? fmt::format("{} of {}", line, human_bytes(*total_))
                         : fmt::format("{} of {} {}, {}", part, *total_, noun_, line);
    line = fmt::format("[{:<{}}] {:3}%  {}", std::string(part * kWidth / *total_, '#'), kWidth,
                       part * 100 / *total_, line);
  }
  const double rate = static_cast<double>(done_) * 1e9 / static_cast<double>(drawn_ns_ - started_ns_ + 1);
  fmt::print(stderr, "\r{}  {:<14}", line, human_bytes(static_cast<uint64_t>(rate)) + "/s");
  std::fflush(stderr);
}

}  // namespace aspen::tools
