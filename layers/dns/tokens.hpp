// The words of zone files and of record values (RFC 1035, section 5.1).
//
// Every parser of text in this layer throws aspen::Error with kInvalidArgument.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace dns {

[[noreturn]] void refuse(const std::string& message);
// For messages: in backticks, shortened, and with only printable ASCII.
std::string cited(std::string_view text);

struct Token {
  std::string_view text;  // without its quotes; escapes are not decoded
  bool quoted = false;
};

class Tokenizer {
 public:
  explicit Tokenizer(std::string_view text) : text_(text) {}

  bool done() const { return at_ == text_.size(); }
  // Whether the next entry begins with white space, and so has the owner of the one before.
  bool indented() const { return !done() && (text_[at_] == ' ' || text_[at_] == '\t'); }
  size_t line() const { return line_; }
  // The words up to the next line end outside parentheses, without comments.
  std::vector<Token> entry();

 private:
  Token word();

  std::string_view text_;
  size_t at_ = 0;
  size_t line_ = 1;
};

// Decodes the escape \X or \DDD at `at`, and moves past it.
char take_escape(std::string_view text, size_t& at);
std::string unescaped(std::string_view text);
// Appends \DDD.
void append_escape(std::string& text, char byte);

uint32_t parse_number(std::string_view text, uint32_t max);
// Seconds, or a sum of units such as 1h30m.
uint32_t parse_seconds(std::string_view text, uint32_t max);

constexpr bool is_digit(char letter) {
  return letter >= '0' && letter <= '9';
}
constexpr char lower(char letter) {
  return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter + ('a' - 'A')) : letter;
}
bool same_word(std::string_view one, std::string_view other);

}  // namespace dns
