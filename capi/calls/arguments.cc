#include "capi/calls/arguments.h"

#include <cstring>
#include <span>

#include "capi/process/simulated.h"
#include "core/base/paths.h"
#include "core/base/utf8.h"

namespace aspen::capi {

std::string repaired_text(std::string_view text) {
  std::string repaired;
  for (size_t at = 0; at < text.size();) {
    const size_t size = text[at] == '\0' ? 0 : utf8_character_size(text, at);
    repaired += size > 0 ? text.substr(at, size) : "\uFFFD";
    at += std::max<size_t>(size, 1);
  }
  return repaired;
}

bool Arguments::refuse(Code code, const std::string& message) {
  constexpr size_t kShownBytesMax = 255;
  if (error_) return false;
  error_.emplace(
      code, Applied::NO,
      subject_.empty() ? message : fmt::format("{}: {}", aspen::quoted(subject_, kShownBytesMax), message));
  return false;
}

void Arguments::set_malformed(const char* name) {
  malformed_ = true;
  refuse(Code::INVALID_ARGUMENT, fmt::format("`{}` is NULL or malformed", name));
}

bool Arguments::check_range(const char* name, int32_t value, int32_t first, int32_t last) {
  if (value >= first && value <= last) return true;
  return refuse(Code::INVALID_ARGUMENT,
                fmt::format("`{}` is {}; expected {} to {}", name, value, first, last));
}

bool Arguments::check_list(const char* name, const void* items, size_t count) {
  if (items == nullptr && count > 0) set_malformed(name);
  if (count <= kArgumentItemsMax) return !error_;
  return refuse(Code::LIMIT_EXCEEDED,
                fmt::format("`{}` has {} items; one call takes at most {}", name, count, kArgumentItemsMax));
}

bool Arguments::check_bytes(const char* name, const void* data, size_t size, size_t size_max) {
  if (data == nullptr && size > 0) set_malformed(name);
  if (size > size_max) {
    return refuse(Code::LIMIT_EXCEEDED,
                  fmt::format("`{}` is too large: {} bytes; at most {}", name, size, size_max));
  }
  total_bytes_ += size;
  if (total_bytes_ <= kArgumentBytesMax) return !error_;
  return refuse(Code::LIMIT_EXCEEDED,
                fmt::format("`{}` is too large: one call takes at most {} bytes", name, kArgumentBytesMax));
}

std::string_view Arguments::checked_text(const char* name, const char* text) {
  if (text == nullptr) {
    set_malformed(name);
    return {};
  }
  const std::string_view view(text, strnlen(text, kArgumentTextBytesMax + 1));
  if (view.size() > kArgumentTextBytesMax) {
    refuse(Code::LIMIT_EXCEEDED, fmt::format("`{}` is too long: over {} bytes", name, kArgumentTextBytesMax));
  } else if (!is_utf8(view)) {
    refuse(Code::INVALID_ARGUMENT, fmt::format("`{}` is not valid UTF-8", name));
  }
  return check_bytes(name, text, view.size(), kArgumentBytesMax) ? view : std::string_view();
}

std::string Arguments::text(const char* name, const char* text) {
  subject_ = checked_text(name, text);
  return std::string(subject_);
}

std::string Arguments::optional_text(const char* name, const char* text) {
  return text != nullptr ? std::string(checked_text(name, text)) : std::string();
}

// A simulation's disk has no working directory.
std::string given_path(const char* path) {
  if (path == nullptr) return {};
  return simulated != nullptr || *path == '\0' ? path : resolve_path(path);
}

std::string Arguments::path(const char* name, const char* path) {
  return given_path(text(name, path).c_str());
}

std::string Arguments::optional_path(const char* name, const char* path) {
  return given_path(optional_text(name, path).c_str());
}

std::string Arguments::error_text(const char* /*name*/, const char* text) {
  return text != nullptr ? repaired_text({text, strnlen(text, kArgumentTextBytesMax)}) : "";
}

std::optional<NodeId> Arguments::node(const char* name, const char* id) {
  if (id == nullptr || *id == '\0') return std::nullopt;
  const std::string_view text = checked_text(name, id);
  if (auto parsed = NodeId::parse(text)) return *parsed;
  refuse(Code::INVALID_ARGUMENT, fmt::format("`{}` is {}; expected a node id of {} characters", name,
                                             aspen::quoted(text, 2 * NodeId::kTextSize), NodeId::kTextSize));
  return std::nullopt;
}

NodeId Arguments::required_node(const char* name, const char* id) {
  if (id == nullptr || *id == '\0') {
    refuse(Code::INVALID_ARGUMENT,
           fmt::format("`{}` is empty; expected a node id of {} characters", name, NodeId::kTextSize));
  }
  return node(name, id).value_or(NodeId());
}

Bytes Arguments::bytes(const char* name, const void* data, size_t size, size_t size_max) {
  if (!check_bytes(name, data, size, size_max) || size == 0) return {};
  return {static_cast<const char*>(data), size};
}

std::vector<Bytes> Arguments::bytes_as_list(const char* name, const void* data, size_t size,
                                            size_t size_max) {
  const aspen_bytes_t item{data, size};
  return bytes_list(name, &item, 1, size_max);
}

std::vector<std::string> Arguments::text_list(const char* name, const char* const* items, size_t count) {
  std::vector<std::string> list;
  if (!check_list(name, items, count)) return list;
  for (size_t i = 0; i < count && !error_; ++i) list.emplace_back(checked_text(name, items[i]));
  return list;
}

std::vector<Bytes> Arguments::bytes_list(const char* name, const aspen_bytes_t* items, size_t count,
                                         size_t size_max) {
  if (!check_list(name, items, count)) return {};
  for (const aspen_bytes_t& item : std::span(items, count)) {
    if (!check_bytes(name, item.data, item.size, size_max)) return {};
  }
  std::vector<Bytes> list(count);
  for (size_t i = 0; i < count; ++i) {
    if (items[i].size > 0) list[i].assign(static_cast<const char*>(items[i].data), items[i].size);
  }
  return list;
}

std::vector<uint32_t> Arguments::u32_list(const char* name, const uint32_t* items, size_t count) {
  if (!check_list(name, items, count)) return {};
  return {items, items + count};
}

module::Headers Arguments::headers(const char* name, const aspen_header_t* items, size_t count) {
  module::Headers list;
  if (!check_list(name, items, count)) return list;
  for (size_t i = 0; i < count && !error_; ++i) {
    list.push_back(
        {std::string(checked_text(name, items[i].name)), std::string(checked_text(name, items[i].value))});
  }
  return list;
}

int64_t Arguments::duration(const char* name, int64_t value_ns) {
  if (value_ns < 0)
    refuse(Code::INVALID_ARGUMENT, fmt::format("`{}` is {}; it must not be negative", name, value_ns));
  return value_ns;
}

}  // namespace aspen::capi
