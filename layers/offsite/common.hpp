// What all files of this layer use.
#pragma once

#include <atomic>
#include <future>

#include "layers/support/basics.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace offsite {

using aspen::Code;
using layers::Json;
using std::string;
using std::string_view;
using Clock = std::chrono::steady_clock;
using Stop = std::stop_token;

inline constexpr size_t kMiB = size_t{1} << 20U;
inline constexpr size_t kObjectBytesMax = 256 * kMiB;  // also of a backup's file
inline constexpr size_t kTransfersMax = 4;             // at a time

[[noreturn]] inline void fail(Code code, const string& message) {
  throw aspen::Error(code, message);
}

inline void check_stop(const Stop& stop) {
  if (stop.stop_requested()) fail(Code::kCancelled, "interrupted");
}

inline void warn(const string& message) {
  std::fprintf(stderr, "warning: %s\n", layers::safe_message(message).c_str());
}

inline string trimmed(string_view text, string_view unwanted = " \t\r\n") {
  const size_t first = text.find_first_not_of(unwanted);
  return first == string::npos ? "" : string(text.substr(first, text.find_last_not_of(unwanted) + 1 - first));
}

inline string lower_case(string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

// Empty if it is not set.
inline string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? trimmed(value) : "";
}

// Little-endian. Requires: at least 4 bytes.
inline uint32_t load_u32(string_view bytes) {
  uint32_t number = 0;
  for (unsigned i = 0; i < 4; ++i) number |= uint32_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
  return number;
}

// The Unix time of a UTC time that `text` begins with, or -1. `format` is strptime's.
inline int64_t parse_time_ms(const string& text, const char* format) {
  std::tm time{};
  return strptime(text.c_str(), format, &time) != nullptr ? int64_t{timegm(&time)} * 1000 : -1;
}

inline string time_text(int64_t unix_ms, const char* format) {
  const std::time_t seconds = unix_ms / 1000;
  std::tm time{};
  gmtime_r(&seconds, &time);
  string text(64, '\0');
  text.resize(std::strftime(text.data(), text.size(), format, &time));
  return text;
}

// Calls `transfer` with each number below `count`, kTransfersMax at a time, until one call throws.
inline void in_parallel(size_t count, const std::function<void(size_t)>& transfer) {
  std::atomic<size_t> next = 0;
  const auto work = [&] {
    try {
      for (size_t i = next++; i < count; i = next++) transfer(i);
    } catch (...) {
      next = count;
      throw;
    }
  };
  std::vector<std::future<void>> workers(std::min(count, kTransfersMax));
  for (auto& worker : workers) worker = std::async(std::launch::async, work);
  for (auto& worker : workers) worker.get();
}

}  // namespace offsite
