#include "core/base/printable.h"

#include <gtest/gtest.h>

#include "core/base/log.h"
#include "core/base/utf8.h"

namespace aspen {
namespace {

TEST(Printable, EscapesControlCharacters) {
  EXPECT_EQ(printable_message("\x1b[2J\x7f\xc2\x9b\xff\n grün"), R"(\x1b[2J\x7f\xc2\x9b\xff\x0a grün)");
  EXPECT_EQ(printable_message("a\r\n", "\n"), "a\\x0d\n");
}

TEST(Printable, RedactsTicketsButNotNodeIds) {
  const std::string line = "abcdefghijklmnopqrstuvwxyz234567";
  const std::string id = (line + line).substr(0, 52);
  EXPECT_EQ(printable_message("no aspen1" + line + " " + line + " at " + id),
            "no <ticket> <ticket> at " + id);
  EXPECT_EQ(printable_message(line + line), "<ticket>");
  EXPECT_EQ(printable_message("aspen1.example.org"), "aspen1.example.org");
  EXPECT_EQ(aspen::quoted("aspen1" + line + "\n", 100), "<ticket>");
}

TEST(Printable, AppliesToLogLines) {
  std::string logged;
  set_log_sink([](LogLevel, std::string_view line, void* to) { *static_cast<std::string*>(to) = line; },
               &logged, LogLevel::info);
  log_line(LogLevel::warn, "a\n\x1b");
  set_log_sink(nullptr, nullptr, LogLevel::off);
  EXPECT_EQ(logged, R"(a\x0a\x1b)");
}

}  // namespace
}  // namespace aspen
