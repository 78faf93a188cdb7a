// Names and small functions that all parts of the layer use.
#pragma once

#include <aspen/plugin.hpp>

#include "layers/support/basics.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace ci {

using aspen::Code;
using aspen::Duration;
using aspen::Error;
using aspen::Headers;
using aspen::Strings;
using layers::Json;
using std::string;
using std::string_view;
using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

// Sorts as text in the order of the numbers.
inline string padded(uint64_t number) {
  const string digits = std::to_string(number);
  return string(20 - digits.size(), '0') + digits;
}

// Letters, digits and `others`, starting with a letter, a digit or an underscore.
inline bool is_name(string_view text, string_view others, size_t size_max) {
  const auto plain = [](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_'; };
  return !text.empty() && text.size() <= size_max && plain(text[0]) &&
         std::ranges::all_of(text, [&](char c) { return plain(c) || others.find(c) != others.npos; });
}

inline string backquoted(string_view text) {
  return "`" + layers::display(text, 100) + "`";
}

inline void warn(const string& message) {
  std::fprintf(stderr, "aspen ci: %s\n", layers::safe_message(message).c_str());
}

// Repeats `action` through outages and full disks, until `stop`. Reports the first failure.
template <class Action>
auto patiently(const std::stop_token& stop, const std::function<void(const string&)>& report, Action action) {
  for (bool first = true;; first = false) {
    try {
      return action();
    } catch (const Error& error) {
      if (!layers::is_transient(error)) throw;
      if (first) report(string("waiting for the cluster: ") + error.what());
      if (aspen::Cancellable(stop).wait_cancelled(1s)) throw;
    }
  }
}

}  // namespace ci
