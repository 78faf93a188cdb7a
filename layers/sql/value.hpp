// SQL values, and their two encodings: a compact one for servers, caches and memos, and JSON for callers.
#pragma once

#include <span>

#include "layers/support/json.hpp"

namespace sql {

using aspen::Code;
using aspen::Error;
using aspen::Strings;
using layers::Json;

enum class Type : uint8_t { kNull, kInteger, kReal, kText, kBlob };

// A value whose bytes belong to something else. Text may hold any bytes, as in SQLite.
struct Cell {
  Cell() = default;
  Cell(std::integral auto number) : type(Type::kInteger), integer(static_cast<int64_t>(number)) {}
  Cell(double number) : type(Type::kReal), real(number) {}
  Cell(std::string_view data, Type as = Type::kText) : type(as), bytes(data) {}
  Cell(const std::string& text) : Cell(std::string_view(text)) {}
  Cell(const char* text) : Cell(std::string_view(text)) {}

  bool is_number() const { return type == Type::kInteger || type == Type::kReal; }
  long double number() const { return type == Type::kInteger ? static_cast<long double>(integer) : real; }

  Type type = Type::kNull;
  int64_t integer = 0;
  double real = 0;
  std::string_view bytes;
};
using Cells = std::span<const Cell>;

// A Cell that owns its bytes.
class Value {
 public:
  Value(const Cell& cell = {}) : cell_(cell), bytes_(cell.bytes) {}
  Cell cell() const {
    Cell cell = cell_;
    cell.bytes = bytes_;
    return cell;
  }

 private:
  Cell cell_;
  std::string bytes_;
};

// Text if the bytes are UTF-8 without NUL, and otherwise a blob.
Cell text_or_blob(std::string_view bytes);
// SQLite's order: NULL, numbers, text, blobs.
std::weak_ordering compare(const Cell& a, const Cell& b);

// A type byte, then 8 bytes for a real, a zigzag varint for an integer, or a varint size and the bytes.
void encode(std::string& out, const Cell& cell);
void encode(std::string& out, Cells row);
// Takes one cell from the front. Throws kProtocol.
Cell decode(std::string_view& in);
void decode(std::string_view& in, std::span<Cell> row);

// Returns true if it needed a tag: {"blob": BASE64}, {"integer": DIGITS} or {"real": "inf"}.
bool append_json(std::string& out, const Cell& cell);
// The reverse. Booleans become 0 and 1. Throws aspen::BadRequest.
Value value_of(const Json& json);

}  // namespace sql
