#include "core/base/loss.h"

#include <gtest/gtest.h>

#include "core/base/log.h"

namespace aspen {
namespace {

TEST(Losses, AreLimitedByTopicAndHiddenOnlyByOff) {
  static std::vector<std::string> lines;
  const LogSink keep = [](LogLevel, std::string_view line, void*) { lines.emplace_back(line); };
  set_log_sink(keep, nullptr, LogLevel::error);
  for (int i = 0; i < 100; ++i) report_loss("lost {}", i);
  report_loss("another {}", "kind");
  set_log_sink(keep, nullptr, LogLevel::off);
  report_loss("a third kind");
  EXPECT_EQ(std::exchange(lines, {}),
            (std::vector<std::string>{"lost 0", "lost 1", "lost 2", "lost 3",
                                      "lost 4 (no more such lines for 10 s)", "another kind"}));
}

}  // namespace
}  // namespace aspen
