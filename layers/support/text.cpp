#include "layers/support/text.hpp"

#include <aspen/plugin.hpp>

#include "layers/support/command_text.hpp"
#include "tools/support/bytes_text.h"
#include "tools/support/json_input.h"
#include "tools/support/quantity.h"

namespace layers {
namespace {

namespace tools = aspen::tools;

template <class T>
T or_throw(tools::Result<T> result) {
  if (result) return *std::move(result);
  const tools::Failure& failure = result.error();
  if (failure.code == tools::kUsage) throw aspen::UsageError(failure.message);
  throw aspen::Error(static_cast<aspen::Code>(failure.code), failure.message);
}

std::optional<std::string> decoded(std::string_view text, tools::Encoding encoding) {
  tools::Result<std::string> bytes = tools::decode(text, encoding);
  return bytes ? std::optional(*std::move(bytes)) : std::nullopt;
}

}  // namespace

uint64_t parse_count(std::string_view text) {
  return or_throw(tools::parse_count(text));
}
uint64_t parse_size(std::string_view text) {
  return or_throw(tools::parse_size(text));
}
std::chrono::nanoseconds parse_duration(std::string_view text) {
  return std::chrono::nanoseconds(or_throw(tools::parse_duration(text, true)));
}

std::string read_value(const std::string& argument, size_t bytes_max) {
  return or_throw(tools::read_value(argument, bytes_max));
}
std::string read_file(const std::string& path, size_t bytes_max) {
  return or_throw(tools::read_file(path, bytes_max));
}
std::string decode_text_file(std::string_view bytes) {
  return or_throw(tools::decode_text_file(bytes));
}

bool is_utf8(std::string_view bytes) {
  return tools::is_utf8(bytes);
}
std::string display(std::string_view bytes, size_t width) {
  return tools::display(bytes, width);
}
std::string safe_message(std::string_view text) {
  return tools::safe_message(text);
}

std::string to_hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  text.reserve(2 * bytes.size());
  for (const unsigned char byte : bytes) text.append({kDigits[byte >> 4U], kDigits[byte & 15U]});
  return text;
}
std::string to_base64(std::string_view bytes) {
  return tools::to_base64(bytes);
}
std::optional<std::string> from_hex(std::string_view text) {
  return decoded(text, tools::Encoding::HEX);
}
std::optional<std::string> from_base64(std::string_view text) {
  return decoded(text, tools::Encoding::BASE64);
}

void print_table(std::vector<std::string> head, const std::vector<std::vector<std::string>>& rows) {
  for (std::string& name : head) name = display(name);
  tools::Table table(std::move(head));
  for (std::vector<std::string> row : rows) {
    for (std::string& cell : row) cell = display(cell);
    table.add(std::move(row));
  }
  table.print(stdout);
}

std::string detail::json_problem(std::string_view text) {
  const tools::Result<> checked = tools::check_json(text);
  return checked ? std::string() : checked.error().message;
}
std::string detail::json_line(std::string_view json) {
  return tools::json_line(json);
}

}  // namespace layers
