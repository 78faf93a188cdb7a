#include "tools/support/log.h"

#include <atomic>
#include <climits>
#include <ctime>

#include "tools/support/bytes_text.h"
#include "tools/support/output.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

std::atomic<bool> json_log = false;

std::string utc_now() {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  tm parts{};
  char text[32];
  (void)std::strftime(text, sizeof text, "%FT%T", gmtime_r(&now.tv_sec, &parts));
  return fmt::format("{}.{:03}Z", text, now.tv_nsec / 1'000'000);
}

}  // namespace

void set_json_log(bool json) {
  json_log = json;
}

bool is_json_log() {
  return json_log;
}

void log_event(int32_t level, std::string_view message) {
  constexpr const char* kTitles[] = {"DEBUG", "INFO", "WARN", "ERROR"};
  if (!json_log) return log_line(fmt::format("{} {:<5} {}", utc_now(), kTitles[level], message));
  // Escaping may double it, and log_line must not cut the object.
  const std::string text = escape_controls(safe_message(message).substr(0, PIPE_BUF / 2 - 64));
  log_line(json_text({{"time", utc_now()}, {"level", kLogLevels[level]}, {"message", text}}));
}

}  // namespace aspen::tools
