#include "core/base/json_field.h"

#include <algorithm>
#include <vector>

#include "core/base/utf8.h"

namespace aspen {

size_t json_string_end(BytesView json, size_t start) {
  size_t at = start + 1;
  while (at < json.size() && json[at] != '"') at += json[at] == '\\' ? 2u : 1u;
  return std::min(at + 1, json.size());
}

std::string json_field_at(BytesView json, size_t offset) {
  constexpr size_t kPathBytesMax = 200;
  struct Level {
    bool list = false;
    size_t index = 0;
    BytesView key;
  };
  std::vector<Level> levels;
  json = json.substr(0, offset);
  BytesView text;
  for (size_t at = 0; at < json.size();) {
    const char next = json[at];
    const size_t end = next == '"' ? json_string_end(json, at) : at + 1;
    if (next == '"') text = json.substr(at + 1, std::max(end - at, size_t{2}) - 2);
    if (next == '[' || next == '{') levels.push_back({next == '[', 0, {}});
    at = end;
    if (levels.empty()) continue;
    if (next == ':') levels.back().key = text;
    if (next == ',') ++levels.back().index;
    if (next == ']' || next == '}') levels.pop_back();
  }
  std::string path;
  for (const Level& level : levels) {
    if (path.size() > kPathBytesMax) break;
    if (level.list) {
      path += "[" + std::to_string(level.index) + "]";
    } else {
      path.append(path.empty() ? "" : ".").append(level.key);
    }
  }
  return path.empty() ? "the value" : "field " + aspen::quoted(path, kPathBytesMax);
}

Result<> check_json_depth(std::string_view what, BytesView json) {
  size_t depth = 0;
  // A shorter text cannot open that many levels.
  for (size_t at = 0; json.size() > kReadableJsonDepthMax && at < json.size();) {
    const char next = json[at];
    if ((next == '[' || next == '{') && ++depth > kReadableJsonDepthMax)
      return fail(Code::LIMIT_EXCEEDED, "{} is nested too deeply; at most {} levels", what,
                  kReadableJsonDepthMax);
    if (next == ']' || next == '}') depth -= std::min(depth, size_t{1});
    at = next == '"' ? json_string_end(json, at) : at + 1;
  }
  return {};
}

}  // namespace aspen
