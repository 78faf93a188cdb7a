#include "core/modules/rpc/stack.h"

#include <fmt/format.h>

#include "core/base/limits.h"
#include "core/modules/rpc/limits.h"

namespace aspen::rpc {
namespace {

// The first character boundary from `at` on.
size_t next_character(std::string_view text, size_t at) {
  while (at < text.size() && (static_cast<uint8_t>(text[at]) & 0xc0) == 0x80) ++at;
  return at;
}

std::string without_middle(std::string_view text, size_t bytes_max) {
  if (text.size() <= bytes_max) return std::string(text);
  constexpr std::string_view kGap = " [...] ";
  constexpr size_t kCharacterBytesMax = 4;
  const size_t half = (bytes_max - kGap.size() - kCharacterBytesMax) / 2;
  return fmt::format("{}{}{}", text.substr(0, next_character(text, half)), kGap,
                     text.substr(next_character(text, text.size() - half)));
}

}  // namespace

std::string without_stack(std::string_view text) {
  return std::string(text.substr(0, text.find(kStackHeading)));
}

std::string with_stack(std::string_view message, std::string_view stack) {
  if (stack.empty()) return std::string(message);
  const std::string head = without_middle(message, kMessageBeforeStackBytesMax).append(kStackHeading);
  return head + without_middle(stack, limits::kErrorMessageBytesMax - head.size());
}

}  // namespace aspen::rpc
