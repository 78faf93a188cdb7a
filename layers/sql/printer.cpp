#include <unistd.h>

#include <iostream>

#include "layers/sql/command.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

constexpr size_t kTableRowsMax = 10'000;  // are aligned together

std::string cell_text(const Cell& cell) {
  if (cell.type == Type::kText) return std::string(cell.bytes);
  if (cell.type == Type::kBlob) return "x'" + layers::to_hex(cell.bytes) + "'";
  if (cell.type == Type::kInteger) return std::to_string(cell.integer);
  if (cell.type == Type::kNull) return "NULL";
  std::string text;
  return append_json(text, cell) ? (cell.real > 0 ? "Inf" : "-Inf") : text;
}

// Such as -118.4 or +15550100, which a spreadsheet reads as a number.
bool is_signed_number(std::string_view text) {
  return text.size() > 1 && (text[0] == '-' || text[0] == '+') &&
         text.find_first_not_of("0123456789.", 1) == text.npos;
}

// A spreadsheet evaluates a field that starts with = + - or @, even in quotes or after spaces. Some split
// fields at semicolons or tabs instead of commas, so the same holds after those, and after a line end.
std::string csv_text(std::string_view text) {
  if (is_signed_number(text)) return std::string(text);
  std::string field;
  bool at_start = true;
  for (size_t i = 0; i < text.size(); ++i) {
    const std::string_view rest = text.substr(i);
    const char c = rest[0];
    const bool formula = c == '=' || c == '+' || c == '-' || c == '@' || rest.starts_with("＝") ||
                         rest.starts_with("＋") || rest.starts_with("－") || rest.starts_with("＠");
    if ((at_start && formula) || (i == 0 && (c == '\t' || c == '\r'))) field += '\'';
    field.append(c == '"' ? 2 : 1, c);
    at_start = c == ';' || c == '\t' || c == '\r' || c == '\n' || (at_start && (c == ' ' || c == '"'));
  }
  return !field.empty() && field.find_first_of(",;\" \t\r\n") == field.npos ? field : '"' + field + '"';
}

}  // namespace

Printer::Printer(std::string format, Strings columns)
    : format_(std::move(format)), terminal_(isatty(STDOUT_FILENO) != 0), columns_(std::move(columns)) {
  if (format_ == "csv") row(columns_);
  if (format_ != "json") return;
  for (auto name = columns_.begin(); name != columns_.end(); ++name) {
    const std::string own = *name;
    for (int number = 2; std::find(columns_.begin(), name, *name) != name; ++number)
      *name = own + ":" + std::to_string(number);
  }
  for (std::string& name : columns_) name = layers::json_text(name);
}

void Printer::row(const Json& cells) {
  if (format_ == "table") {
    Strings& texts = table_.emplace_back();
    for (const Json& cell : cells) texts.push_back(cell_text(value_of(cell).cell()));
    if (table_.size() == kTableRowsMax) finish();
    return;
  }
  std::string line = format_ == "json" ? "{" : "";
  for (size_t i = 0; i < cells.size(); ++i) {
    const Json& cell = cells[i];
    if (i != 0) line += ',';
    if (format_ == "json") {
      line += columns_[i] + ':' +
              (cell.contains("integer") ? cell["integer"].get<std::string>() : layers::json_text(cell));
    } else if (cell.is_string()) {
      const auto& text = cell.get_ref<const std::string&>();
      line += csv_text(terminal_ ? layers::display(text) : text);
    } else if (!cell.is_null()) {
      line += cell_text(value_of(cell).cell());
    }
  }
  std::cout << line << (format_ == "json" ? "}\n" : "\n");
}

void Printer::flush() {
  if (!std::cout.flush()) throw Error(Code::kIo, "cannot write to standard output");
}

void Printer::finish() {
  if (format_ == "table" && (!table_.empty() || !printed_table_)) layers::print_table(columns_, table_);
  printed_table_ = true;
  table_.clear();
  flush();
}

}  // namespace sql
