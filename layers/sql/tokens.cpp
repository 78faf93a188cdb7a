#include "layers/sql/tokens.hpp"

#include <algorithm>
#include <charconv>
#include <map>

namespace sql {
namespace {

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

bool is_word_part(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '$' ||
         static_cast<unsigned char>(c) >= 0x80;
}

size_t size_through(std::string_view text, std::string_view closer, size_t from) {
  const size_t found = text.find(closer, from);
  return found == text.npos ? text.size() : found + closer.size();
}

size_t space_size(std::string_view text) {
  if (text.starts_with("--")) return size_through(text, "\n", 2);
  if (text.starts_with("/*")) return size_through(text, "*/", 2);
  if (text.starts_with("\xef\xbb\xbf")) return 3;
  return std::string_view(" \t\n\f\r").find(text[0]) != text.npos ? 1 : 0;
}

size_t quoted_size(std::string_view text, size_t quote) {
  size_t size = quote;
  while (size < text.size() && text[size] == text[quote])
    size = size_through(text, text.substr(quote, 1), size + 1);
  return size;
}

size_t number_size(std::string_view text) {
  const bool hexadecimal = text.starts_with("0x") || text.starts_with("0X");
  size_t size = 1;
  for (; size < text.size(); ++size) {
    const char c = text[size], before = text[size - 1];
    const bool sign = !hexadecimal && (c == '+' || c == '-') && (before == 'e' || before == 'E');
    if (!is_word_part(c) && c != '.' && !sign) break;
  }
  return size;
}

std::pair<Token::Kind, size_t> first_token(std::string_view text) {
  using enum Token::Kind;
  const char c = text[0], next = text.size() > 1 ? text[1] : ' ';
  const auto run = [&](auto belongs) {
    return static_cast<size_t>(std::find_if_not(text.begin() + 1, text.end(), belongs) - text.begin());
  };
  if (c == '\'') return {kLiteral, quoted_size(text, 0)};
  if ((c == 'x' || c == 'X') && next == '\'') return {kLiteral, quoted_size(text, 1)};
  if (c == '"' || c == '`') return {kQuotedName, quoted_size(text, 0)};
  if (c == '[') return {kQuotedName, size_through(text, "]", 1)};
  if (is_digit(c) || (c == '.' && is_digit(next))) return {kLiteral, number_size(text)};
  if (c == '?') return {kParameter, run(is_digit)};
  if (c == ':' || c == '@' || c == '$' || c == '#') return {kParameter, run(is_word_part)};
  if (is_word_part(c)) return {kWord, run(is_word_part)};
  for (const std::string_view op : {"->>", "->", "||", "<=", ">=", "<>", "!=", "==", "<<", ">>"}) {
    if (text.starts_with(op)) return {kOperator, op.size()};
  }
  return {kOperator, 1};
}

}  // namespace

bool is_one_of(const std::string& word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

std::string text_of(Tokens tokens) {
  std::string text;
  bool attach = true;
  for (const Token& token : tokens) {
    if (!attach && token.text != ")" && token.text != "," && token.text != "(") text += ' ';
    text += token.text;
    attach = token.text == "(";
  }
  return text;
}

bool has_any(Tokens tokens, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(tokens, [&](const Token& token) { return is_one_of(token.text, words); });
}

bool extracts_fields(Tokens tokens) {
  return has_any(tokens, {"->>", "->", "json_extract"});
}

bool has_row_list(Tokens tokens) {
  struct Group {
    bool is_call = false, has_comma = false, has_column = false;
  };
  std::vector<Group> open;
  for (size_t i = 1; i + 1 < tokens.size(); ++i) {
    const Token &before = tokens[i - 1], &token = tokens[i], &next = tokens[i + 1];
    if (token.text == "(") {
      open.push_back(
          {before.kind == Token::Kind::kWord &&
           !is_one_of(before.text, {"where", "on", "having", "and", "or", "select", "distinct", "all"})});
    }
    if (open.empty()) continue;
    if (token.text == "(" || token.text == ",") {
      open.back().has_comma |= token.text == ",";
      open.back().has_column |= next.text != "+" && next.kind != Token::Kind::kLiteral;
    } else if (token.text == ")") {
      const Group closed = open.back();
      open.pop_back();
      if (closed.is_call || !closed.has_comma || !closed.has_column) continue;
      if (next.text == "in") return true;
      if (next.text == ")" && !open.empty()) open.back().has_comma = true;
    }
  }
  return false;
}

bool builds_json(Tokens tokens) {
  return std::ranges::any_of(tokens, [](const Token& token) {
    return token.text.starts_with("json") &&
           !is_one_of(token.text, {"json_extract", "json_valid", "json_type", "json_array_length",
                                   "json_each", "json_tree"});
  });
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

std::vector<Token> tokenize(std::string_view text, size_t count_max) {
  std::vector<Token> tokens;
  std::map<std::string_view, uint32_t> named;
  uint32_t parameters = 0;
  int depth = 0;
  for (size_t at = 0; at < text.size() && tokens.size() < count_max;) {
    if (const size_t space = space_size(text.substr(at))) {
      at += space;
      continue;
    }
    const auto [kind, size] = first_token(text.substr(at));
    const std::string_view own = text.substr(at, size);
    at += size;
    if (own == ")") --depth;
    tokens.push_back({kind, kind == Token::Kind::kWord ? lower_case(own) : std::string(own), at, depth});
    if (own == "(") ++depth;
    if (kind != Token::Kind::kParameter) continue;
    uint32_t number = parameters + 1;
    if (own[0] == '?') {
      std::from_chars(own.data() + 1, own.data() + own.size(), number);
    } else {
      number = named.try_emplace(own, number).first->second;
    }
    parameters = std::max(parameters, number);
    tokens.back().text = "?" + std::to_string(number);
  }
  return tokens;
}

}  // namespace sql
