// The command's log on stderr: one line per event, with its time and level, as text or JSON.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string_view>

namespace aspen::tools {

// By ASPEN_LOG_* value.
inline constexpr std::string_view kLogLevels[] = {"debug", "info", "warn", "error", "off"};

void set_json_log(bool json);
bool is_json_log();
// --log filters only the engine's lines, before they get here.
void log_event(int32_t level, std::string_view message);

}  // namespace aspen::tools
