// The tokens of SQL text, as SQLite reads them. Malformed text gives some tokens too; SQLite reports the
// error.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace sql {

struct Token {
  enum class Kind { kWord, kQuotedName, kLiteral, kParameter, kOperator };
  Kind kind;
  std::string text;  // a word in lower case; a parameter as ?NUMBER
  size_t end;        // the offset after it
  int depth;         // of parentheses; a pair has the depth of its surroundings
};
using Tokens = std::span<const Token>;

std::vector<Token> tokenize(std::string_view text, size_t count_max = SIZE_MAX);
std::string lower_case(std::string_view text);
std::string text_of(Tokens tokens);
bool is_one_of(const std::string& word, std::initializer_list<std::string_view> words);
bool has_any(Tokens tokens, std::initializer_list<std::string_view> words);
bool extracts_fields(Tokens tokens);
// Whether they have `(a, b) in ...` with a part that may be a bare column.
bool has_row_list(Tokens tokens);
// Whether a function tells JSON from text. SQLite forgets that difference when it stores a value.
bool builds_json(Tokens tokens);

}  // namespace sql
