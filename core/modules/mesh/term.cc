// A recursive-descent parser:
//
//   any   = all {"or" all}
//   all   = unary {"and" unary}
//   unary = "not" unary | "(" any ")" | "tag" "(" value ")" | NAME [operator value | "in" "[" values "]"]
#include "core/modules/mesh/term.h"

#include <algorithm>

#include "core/base/utf8.h"

namespace aspen::mesh {
namespace {

using Kind = Term::Kind;

// The longer of two with the same beginning comes first.
constexpr std::pair<std::string_view, Kind> kOperators[] = {
    {"==", Kind::equal},    {"!=", Kind::unequal},     {"<=", Kind::at_most},
    {">=", Kind::at_least}, {"<", Kind::less},         {">", Kind::greater},
    {"=", Kind::equal},     {"contains", Kind::equal}, {"matches", Kind::pattern}};
constexpr std::string_view kKeywords[] = {"and", "or", "not", "in", "contains", "matches"};

bool is_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

bool in_word(char c) {
  return is_letter(c) || (c >= '0' && c <= '9') || std::string_view(".-/:*+").contains(c);
}

bool is_space(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

std::string lowered(std::string_view word) {
  std::string lower(word);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

bool is_keyword(std::string_view word) {
  return std::ranges::count(kKeywords, lowered(word)) > 0;
}

class Parser {
 public:
  explicit Parser(std::string_view text) : text_(text) { advance(0); }

  Result<Term> whole() {
    ASPEN_TRY(Term term, chain(Kind::any, 0));
    if (at_ < text_.size()) return expected("`and`, `or`, an operator or the end");
    return term;
  }

 private:
  void advance(size_t bytes) {
    end_ = at_ += bytes;
    while (at_ < text_.size() && is_space(text_[at_])) ++at_;
  }

  std::string_view word() const {
    const std::string_view rest = text_.substr(at_);
    return {rest.begin(), std::ranges::find_if_not(rest, in_word)};
  }

  bool accept(std::string_view token) {
    const bool found = is_letter(token[0]) ? lowered(word()) == token : text_.substr(at_).starts_with(token);
    if (found) advance(token.size());
    return found;
  }

  // Positions count characters from 1.
  std::unexpected<Error> error(size_t at, std::string_view what, Code code = Code::INVALID_ARGUMENT) const {
    const auto before = std::ranges::count_if(text_.substr(0, at), [](char c) { return (c & 0xc0) != 0x80; });
    return fail(code, "the predicate is not valid at position {}: {}", before + 1, what);
  }

  std::unexpected<Error> expected(std::string_view what) const {
    if (at_ == text_.size()) return error(at_, fmt::format("expected {}, found the end", what));
    const size_t size = std::max({word().size(), utf8_character_size(text_, at_), size_t{1}});
    return error(at_, fmt::format("expected {}, found {}", what, quoted(text_.substr(at_, size), 32)));
  }

  Result<Term> chain(Kind kind, size_t depth) {
    Term joined{kind};
    do {
      ASPEN_TRY(Term part, kind == Kind::any ? chain(Kind::all, depth) : unary(depth));
      joined.children.push_back(std::move(part));
    } while (kind == Kind::any ? accept("or") || accept("||") : accept("and") || accept("&&"));
    if (joined.children.size() == 1) return std::move(joined.children.front());
    return joined;
  }

  Result<Term> unary(size_t depth) {
    const size_t start = at_;
    const bool negated = accept("not") || accept("!");
    if (!negated && !accept("(")) {
      ASPEN_TRY(Term term, test());
      term.text = text_.substr(start, end_ - start);
      std::ranges::replace_if(term.text, is_space, ' ');
      return term;
    }
    if (depth == kPredicateDepthMax) {
      return error(start, fmt::format("`(` and `not` nest more than {} deep", kPredicateDepthMax),
                   Code::LIMIT_EXCEEDED);
    }
    ASPEN_TRY(Term inner, negated ? unary(depth + 1) : chain(Kind::any, depth + 1));
    if (negated) {
      Term negation{Kind::negation};
      negation.children.push_back(std::move(inner));
      return negation;
    }
    if (!accept(")")) return expected("`)`");
    return inner;
  }

  Result<Term> test() {
    Term term{Kind::truth, std::string(word())};
    if (term.name.empty() || !is_letter(term.name[0]) || term.name.contains('*') || is_keyword(term.name))
      return expected("a name, `not` or `(`");
    advance(term.name.size());
    if (term.name == "tag" && accept("(")) {
      ASPEN_TRY(std::string tag, text_value("a tag in quotes"));
      if (!accept(")")) return expected("`)`");
      return Term{Kind::tag, std::move(tag)};
    }
    if (accept("in")) {
      if (!accept("[")) return expected("a list such as [\"a\", \"b\"]");
      term.kind = Kind::equal;
      do {
        ASPEN_TRY(term.values.emplace_back(), value(term.kind));
      } while (accept(","));
      if (!accept("]")) return expected("`,` or `]`");
      return term;
    }
    for (const auto& [token, kind] : kOperators) {
      if (!accept(token)) continue;
      term.kind = kind;
      ASPEN_TRY(term.values.emplace_back(), value(kind));
      break;
    }
    return term;
  }

  Result<Scalar> value(Kind kind) {
    const std::string_view bare = word();
    if (kind != Kind::pattern) {
      if (const std::optional<double> number = parse_number(bare)) {
        advance(bare.size());
        return Scalar(*number);
      }
      if (kind == Kind::equal || kind == Kind::unequal) {
        if (accept("true")) return Scalar(true);
        if (accept("false")) return Scalar(false);
      } else if (!at_quote()) {
        return expected("a number, or a version in quotes");
      }
    }
    ASPEN_TRY(std::string text, text_value("a value"));
    return Scalar(std::move(text));
  }

  bool at_quote() const { return at_ < text_.size() && (text_[at_] == '"' || text_[at_] == '\''); }

  Result<std::string> text_value(std::string_view what) {
    std::string text(word());
    if (!at_quote()) {
      if (text.empty() || is_keyword(text)) return expected(what);
      advance(text.size());
      return text;
    }
    for (size_t i = at_ + 1; i < text_.size();) {
      if (text_[i] == text_[at_]) {
        advance(i + 1 - at_);
        return text;
      }
      if (text_[i] == '\\' && i + 1 < text_.size() && !std::string_view("\\\"'").contains(text_[++i]))
        return error(i - 1, "a backslash escapes only a quote or a backslash");
      const size_t size = utf8_character_size(text_, i);
      if (size == 0 || static_cast<uint8_t>(text_[i]) < ' ' || text_[i] == 0x7f)
        return error(i, "a text must be UTF-8 without control characters");
      text += text_.substr(i, size);
      i += size;
    }
    return error(at_, "this quote is not closed");
  }

  std::string_view text_;
  size_t at_ = 0;   // of the next token
  size_t end_ = 0;  // of the last token
};

}  // namespace

Result<Term> parse_term(std::string_view text) {
  return Parser(text).whole();
}

}  // namespace aspen::mesh
