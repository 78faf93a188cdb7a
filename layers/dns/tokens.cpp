#include "layers/dns/tokens.hpp"

#include <algorithm>
#include <array>
#include <aspen/error.hpp>
#include <charconv>

namespace dns {
namespace {

constexpr size_t kEntryWordsMax = 65536;

bool is_line_end(char letter) {
  return letter == '\n' || letter == '\r';
}

}  // namespace

void refuse(const std::string& message) {
  throw aspen::Error(aspen::Code::kInvalidArgument, message);
}

std::string cited(std::string_view text) {
  constexpr size_t kShownMax = 80;
  std::string shown = "`";
  for (const char byte : text.substr(0, kShownMax)) {
    if (byte >= ' ' && byte <= '~') {
      shown += byte;
    } else {
      append_escape(shown, byte);
    }
  }
  return shown + (text.size() > kShownMax ? "...`" : "`");
}

std::vector<Token> Tokenizer::entry() {
  std::vector<Token> words;
  int open = 0;
  while (!done()) {
    const char letter = text_[at_];
    if (is_line_end(letter)) {
      at_ += text_.substr(at_).starts_with("\r\n") ? 2 : 1;
      ++line_;
      if (open == 0) break;
    } else if (letter == ' ' || letter == '\t') {
      ++at_;
    } else if (letter == ';') {
      while (!done() && !is_line_end(text_[at_])) ++at_;
    } else if (letter == '(' || letter == ')') {
      open += letter == '(' ? 1 : -1;
      if (open < 0) refuse("the parentheses do not match");
      ++at_;
    } else {
      if (words.size() == kEntryWordsMax) refuse("a record has too many words");
      words.push_back(word());
    }
  }
  if (open > 0) refuse("a `(` is never closed");
  return words;
}

Token Tokenizer::word() {
  const bool quoted = text_[at_] == '"';
  const std::string_view ends = quoted ? "\"\r\n" : " \t\r\n;()\"";
  const size_t start = at_ += quoted ? 1 : 0;
  for (; !done() && ends.find(text_[at_]) == ends.npos; ++at_) {
    if (text_[at_] == '\\' && at_ + 1 < text_.size() && !is_line_end(text_[at_ + 1])) ++at_;
  }
  const Token token{text_.substr(start, at_ - start), quoted};
  if (quoted && (done() || text_[at_++] != '"')) refuse("a quote is not closed on its line");
  return token;
}

char take_escape(std::string_view text, size_t& at) {
  if (++at == text.size()) refuse(cited(text) + " ends in a backslash");
  if (!is_digit(text[at])) return text[at++];
  const std::string_view digits = text.substr(at, 3);
  if (digits.size() < 3 || !std::ranges::all_of(digits, is_digit) || digits > "255")
    refuse(cited(text) + " has a bad escape; write \\000 to \\255");
  at += 3;
  return static_cast<char>(parse_number(digits, 255));
}

std::string unescaped(std::string_view text) {
  std::string bytes;
  for (size_t at = 0; at < text.size();) bytes += text[at] == '\\' ? take_escape(text, at) : text[at++];
  return bytes;
}

void append_escape(std::string& text, char byte) {
  text += '\\' + std::to_string(1000 + static_cast<uint8_t>(byte)).substr(1);
}

uint32_t parse_number(std::string_view text, uint32_t max) {
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number > max)
    refuse(cited(text) + " is not a number from 0 to " + std::to_string(max));
  return number;
}

uint32_t parse_seconds(std::string_view text, uint32_t max) {
  constexpr std::string_view kUnits = "smhdw";
  constexpr std::array<uint64_t, 5> kSeconds = {1, 60, 3600, 86400, 604800};
  uint64_t total = 0;
  const char* const last = text.data() + text.size();
  const char* at = text.data();
  do {
    uint32_t number = 0;
    const auto [end, error] = std::from_chars(at, last, number);
    const size_t unit = end == last ? 0 : kUnits.find(lower(*end));
    if (error != std::errc() || unit == kUnits.npos || (total += number * kSeconds[unit]) > max)
      refuse(cited(text) + " is not a time such as 300 or 1h30m, of at most " + std::to_string(max) + " s");
    at = end == last ? last : end + 1;
  } while (at != last);
  return static_cast<uint32_t>(total);
}

bool same_word(std::string_view one, std::string_view other) {
  return std::ranges::equal(one, other, {}, lower, lower);
}

}  // namespace dns
