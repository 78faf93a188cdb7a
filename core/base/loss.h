// Tells a program that data was lost, or that work was put aside. Unlike other log lines, these go to
// standard error until the program chooses a destination.
#pragma once

#include <fmt/format.h>

#include <string_view>

namespace aspen {

// In each period, a process writes this many lines of one topic. The next line counts those left out.
inline constexpr int kLossLinesMax = 5;
inline constexpr int kLossPeriodSeconds = 10;

// `topic` must stay valid for the life of the process. May be called from any thread, and never blocks.
void report_loss_line(std::string_view topic, std::string_view line);

// The line names the object, the count and the remedy. Its format is its topic.
template <typename... Args>
void report_loss(fmt::format_string<Args...> format, Args&&... args) {
  const fmt::string_view topic = format;
  report_loss_line({topic.data(), topic.size()}, fmt::format(format, std::forward<Args>(args)...));
}

}  // namespace aspen
