#include "layers/sql/value.hpp"

#include <bit>
#include <charconv>
#include <cmath>

#include "layers/support/text.hpp"

namespace sql {
namespace {

constexpr int64_t kJsonIntegerMax = (int64_t{1} << 53U) - 1;

void put_varint(std::string& out, uint64_t number) {
  for (; number >= 0x80; number >>= 7U) out += static_cast<char>(number | 0x80U);
  out += static_cast<char>(number);
}

[[noreturn]] void refuse_rows() {
  throw Error(Code::kProtocol, "the rows are malformed");
}

std::string_view take_bytes(std::string_view& in, uint64_t size) {
  if (size > in.size()) refuse_rows();
  const std::string_view taken = in.substr(0, size);
  in.remove_prefix(size);
  return taken;
}

uint64_t take_varint(std::string_view& in) {
  uint64_t number = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const auto byte = static_cast<uint8_t>(take_bytes(in, 1)[0]);
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  refuse_rows();
}

// Whether every byte is between 1 and 127.
bool is_plain_ascii(std::string_view bytes) {
  unsigned seen = 0;
  for (const char c : bytes) seen |= static_cast<uint8_t>(c) | static_cast<uint8_t>(c - 1);
  return seen < 0x80;
}

template <class Number>
std::string_view append_number(std::string& out, Number number) {
  char digits[32];
  const auto size = static_cast<size_t>(std::to_chars(digits, digits + sizeof digits, number).ptr - digits);
  out.append(digits, size);
  return std::string_view(out).substr(out.size() - size);
}

void append_json_string(std::string& out, std::string_view text) {
  const size_t begin = out.size();
  out.resize(begin + 2 * text.size() + 2);
  char* at = &out[begin];
  *at++ = '"';
  for (const char c : text) {
    if (static_cast<uint8_t>(c) < 0x20) {
      out.resize(begin);
      out += Json(text).dump();
      return;
    }
    if (c == '"' || c == '\\') *at++ = '\\';
    *at++ = c;
  }
  *at++ = '"';
  out.resize(static_cast<size_t>(at - out.data()));
}

std::optional<Value> untagged(const std::string& tag, const std::string& text) {
  const char* end = text.data() + text.size();
  if (tag == "blob") {
    if (const auto bytes = layers::from_base64(text)) return Value(Cell(*bytes, Type::kBlob));
  } else if (int64_t number = 0; tag == "integer") {
    if (const auto read = std::from_chars(text.data(), end, number);
        read.ec == std::errc() && read.ptr == end)
      return Value(number);
  } else if (tag == "real" && (text == "inf" || text == "-inf")) {
    return Value(text == "inf" ? HUGE_VAL : -HUGE_VAL);
  }
  return std::nullopt;
}

}  // namespace

Cell text_or_blob(std::string_view bytes) {
  const bool is_text = is_plain_ascii(bytes) || (bytes.find('\0') == bytes.npos && layers::is_utf8(bytes));
  return {bytes, is_text ? Type::kText : Type::kBlob};
}

std::weak_ordering compare(const Cell& a, const Cell& b) {
  if (a.is_number() && b.is_number()) {
    if (a.number() == b.number()) return std::weak_ordering::equivalent;
    return a.number() < b.number() ? std::weak_ordering::less : std::weak_ordering::greater;
  }
  return a.type != b.type ? a.type <=> b.type : a.bytes <=> b.bytes;
}

void encode(std::string& out, const Cell& cell) {
  out += static_cast<char>(cell.type);
  if (cell.type == Type::kInteger) {
    put_varint(out, (static_cast<uint64_t>(cell.integer) << 1U) ^ (cell.integer < 0 ? UINT64_MAX : 0));
  } else if (cell.type == Type::kReal) {
    for (unsigned shift = 0; shift < 64; shift += 8)
      out += static_cast<char>(std::bit_cast<uint64_t>(cell.real) >> shift);
  } else if (cell.type != Type::kNull) {
    put_varint(out, cell.bytes.size());
    out += cell.bytes;
  }
}

void encode(std::string& out, Cells row) {
  for (const Cell& cell : row) encode(out, cell);
}

Cell decode(std::string_view& in) {
  const auto type = static_cast<Type>(take_bytes(in, 1)[0]);
  if (type == Type::kNull) return {};
  if (type == Type::kText || type == Type::kBlob) return {take_bytes(in, take_varint(in)), type};
  if (type == Type::kInteger) {
    const uint64_t zigzag = take_varint(in);
    return (zigzag >> 1U) ^ (0 - (zigzag & 1U));
  }
  if (type != Type::kReal) refuse_rows();
  uint64_t bits = 0;
  for (const char byte : take_bytes(in, 8))
    bits = (bits >> 8U) | (uint64_t{static_cast<uint8_t>(byte)} << 56U);
  if (std::isnan(std::bit_cast<double>(bits))) refuse_rows();
  return std::bit_cast<double>(bits);
}

void decode(std::string_view& in, std::span<Cell> row) {
  for (Cell& cell : row) cell = decode(in);
}

bool append_json(std::string& out, const Cell& cell) {
  if (cell.type == Type::kNull) {
    out += "null";
  } else if (cell.type == Type::kInteger) {
    if (cell.integer > kJsonIntegerMax || cell.integer < -kJsonIntegerMax) {
      out += R"({"integer":")" + std::to_string(cell.integer) + "\"}";
      return true;
    }
    append_number(out, cell.integer);
  } else if (cell.type == Type::kReal) {
    if (std::isinf(cell.real)) {
      out += cell.real > 0 ? R"({"real":"inf"})" : R"({"real":"-inf"})";
      return true;
    }
    if (append_number(out, cell.real).find_first_of(".e") == std::string::npos) out += ".0";
  } else if (cell.type == Type::kText && (is_plain_ascii(cell.bytes) || layers::is_utf8(cell.bytes))) {
    append_json_string(out, cell.bytes);
  } else {
    out += R"({"blob":")" + layers::to_base64(cell.bytes) + "\"}";
    return true;
  }
  return false;
}

Value value_of(const Json& json) {
  if (json.is_null()) return {};
  if (json.is_boolean()) return Cell(json.get<bool>());
  if (json.is_string()) return Cell(json.get_ref<const std::string&>());
  if (json.is_number_float()) return Cell(json.get<double>());
  if (json.is_number() && (!json.is_number_unsigned() || json.get<uint64_t>() <= INT64_MAX))
    return Cell(json.get<int64_t>());
  if (json.is_object() && json.size() == 1 && json.front().is_string()) {
    if (auto value = untagged(json.begin().key(), json.front().get<std::string>())) return *std::move(value);
  }
  throw aspen::BadRequest("a parameter must be null, an integer of 64 bits, a real, a text or bytes",
                          aspen::Applied::kNo);
}

}  // namespace sql
