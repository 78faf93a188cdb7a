// The values of Workflow::now, random and uuid, in the JSON forms that all languages record.
#pragma once

#include <array>
#include <charconv>
#include <chrono>
#include <random>

#include "service.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {
namespace detail {

template <class Number>
Number parse_number(const std::string& text) {
  Number number{};
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// In milliseconds since the Unix epoch.
inline Body time_now() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return json(std::to_string(std::chrono::floor<std::chrono::milliseconds>(since).count()));
}

inline std::chrono::system_clock::time_point parse_time(const Body& recorded) {
  return std::chrono::system_clock::time_point(
      std::chrono::milliseconds(parse_number<int64_t>(recorded.data)));
}

inline Body random_fraction() {
  std::random_device source;
  std::array<char, 32> text{};
  const double fraction = std::uniform_real_distribution<double>()(source);
  return json(std::string(text.data(), std::to_chars(text.data(), text.data() + text.size(), fraction).ptr));
}

inline Body random_uuid() {
  std::random_device source;
  std::string text = "\"xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx\"";
  for (char& digit : text) {
    const std::string_view choices = digit == 'x' ? "0123456789abcdef" : digit == 'y' ? "89ab" : "";
    if (!choices.empty()) digit = choices[source() % choices.size()];
  }
  return json(text);
}

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
