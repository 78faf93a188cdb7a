// Checks and copies the arguments of one C call. The first problem is kept and later arguments are not read,
// so a caller converts all of them and then looks once. Sizes are checked before any byte is touched.
//
// Thread safety: none; lives for one call.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "capi/include/aspen.h"
#include "core/base/error.h"
#include "core/crypto/grant.h"
#include "core/module/headers.h"

namespace aspen::capi {

// Bounds on what one call copies. The modules enforce their own, lower limits.
inline constexpr size_t kArgumentTextBytesMax = size_t{64} << 10;
inline constexpr size_t kArgumentItemsMax = size_t{1} << 22;
inline constexpr size_t kArgumentBytesMax = size_t{1} << 30;  // all arguments together

// `text` with each NUL and each byte that is not UTF-8 replaced by U+FFFD.
std::string repaired_text(std::string_view text);

// A path as the engine keeps it (core/base/paths.h). NULL: empty.
std::string given_path(const char* path);

class Arguments {
 public:
  std::string text(const char* name, const char* text);
  // NULL: empty.
  std::string optional_text(const char* name, const char* text);
  std::string path(const char* name, const char* path);
  std::string optional_path(const char* name, const char* path);
  // Never refused, so that a failure is always reported: repaired, and cut if it is too long.
  static std::string error_text(const char* name, const char* text);
  // NULL or empty: none.
  std::optional<NodeId> node(const char* name, const char* id);
  NodeId required_node(const char* name, const char* id);
  Bytes bytes(const char* name, const void* data, size_t size, size_t size_max = kArgumentBytesMax);
  std::vector<Bytes> bytes_as_list(const char* name, const void* data, size_t size,
                                   size_t size_max = kArgumentBytesMax);
  std::vector<std::string> text_list(const char* name, const char* const* items, size_t count);
  std::vector<Bytes> bytes_list(const char* name, const aspen_bytes_t* items, size_t count,
                                size_t size_max = kArgumentBytesMax);
  std::vector<uint32_t> u32_list(const char* name, const uint32_t* items, size_t count);
  module::Headers headers(const char* name, const aspen_header_t* items, size_t count);
  int64_t duration(const char* name, int64_t value_ns);
  template <typename Enum>
  Enum enumerator(const char* name, int32_t value, Enum first, Enum last) {
    const bool known = check_range(name, value, static_cast<int32_t>(first), static_cast<int32_t>(last));
    return known ? static_cast<Enum>(value) : first;
  }

  const std::optional<Error>& error() const { return error_; }

 protected:
  // A required pointer was NULL or a struct_size is unknown: the call makes no operation.
  bool malformed() const { return malformed_; }
  void set_malformed(const char* name);
  void set_error(const Result<>& checked) {
    if (!checked && !error_) error_ = checked.error();
  }

 private:
  bool refuse(Code code, const std::string& message);
  bool check_range(const char* name, int32_t value, int32_t first, int32_t last);
  bool check_list(const char* name, const void* items, size_t count);
  bool check_bytes(const char* name, const void* data, size_t size, size_t size_max);
  std::string_view checked_text(const char* name, const char* text);

  std::optional<Error> error_;
  std::string_view subject_;  // the last text argument, such as the channel; later errors name it
  size_t total_bytes_ = 0;
  bool malformed_ = false;
};

}  // namespace aspen::capi
