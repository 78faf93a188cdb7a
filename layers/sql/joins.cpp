#include "layers/sql/joins.hpp"

#include <algorithm>
#include <map>
#include <optional>

#include "layers/sql/tokens.hpp"

namespace sql {
namespace {

constexpr size_t kKeyTokensMax = 40, kKeyConcatenationsMax = 2;

using Insertions = std::map<size_t, std::string>;  // by offset

std::string with_insertions(std::string_view text, const Insertions& insertions) {
  std::string result;
  size_t copied = 0;
  for (const auto& [offset, added] : insertions) {
    result.append(text.substr(copied, offset - copied)).append(added);
    copied = offset;
  }
  return result.append(text.substr(copied));
}

// The tokens before the first of `words` outside parentheses, or before an unmatched parenthesis.
Tokens up_to(Tokens tokens, std::initializer_list<std::string_view> words) {
  const auto ends = [&](const Token& token) {
    return token.depth < tokens[0].depth || (token.depth == tokens[0].depth && is_one_of(token.text, words));
  };
  return {tokens.begin(), std::ranges::find_if(tokens, ends)};
}

bool has_outermost(Tokens tokens, std::initializer_list<std::string_view> words) {
  return up_to(tokens, words).size() < tokens.size();
}

// The column that starts the tokens, with its table's name, or nothing.
Tokens column_at(Tokens tokens) {
  const size_t size = tokens.size() > 2 && tokens[1].text == "." ? 3 : 1;
  return is_one_of(tokens[size - 1].text, {"key", "value", "data"}) ? tokens.first(size) : Tokens();
}

struct JoinKey {
  std::string column, expression;
};

// Only for a cheap function of one column, because keys are computed outside the query's budgets.
std::optional<JoinKey> join_key_of(Tokens side) {
  if (side.size() > kKeyTokensMax ||
      static_cast<size_t>(std::ranges::count(side, "||", &Token::text)) > kKeyConcatenationsMax)
    return std::nullopt;
  JoinKey key;
  for (size_t i = 0; i < side.size(); ++i) {
    if (const Tokens column = column_at(side.subspan(i)); !column.empty()) {
      if (!key.column.empty() && key.column != text_of(column)) return std::nullopt;
      key.column = text_of(column);
      key.expression += " ?1";
      i += column.size() - 1;
    } else if (side[i].text == "collate") {
      ++i;  // the hash suits every collation
    } else if (side[i].kind == Token::Kind::kLiteral ||
               is_one_of(side[i].text, {"(",          ")",      ",",
                                        "->",         "->>",    "||",
                                        "+",          "-",      "json_extract",
                                        "json_valid", "iif",    "coalesce",
                                        "ifnull",     "null",   "lower",
                                        "upper",      "substr", "cast",
                                        "as",         "int",    "integer",
                                        "real",       "text",   "*",
                                        "/",          "%",      "abs",
                                        "round",      "length", "nullif"})) {
      key.expression += ' ' + side[i].text;
    } else {
      return std::nullopt;
    }
  }
  return key.column.empty() ? std::nullopt : std::optional(key);
}

// A hint is evaluated earlier than its equality, perhaps before the condition that excludes what is not JSON.
std::string guarded_side(Tokens side) {
  std::string guard = "1";
  for (size_t i = 0; i < side.size(); ++i) {
    const Tokens column = column_at(side.subspan(i));
    if (column.empty()) continue;
    if (column.back().text != "key") guard += " and json_valid(coalesce(" + text_of(column) + ", 0))";
    i += column.size() - 1;
  }
  return extracts_fields(side) ? "iif(" + guard + ", " + text_of(side) + ", x'')" : text_of(side);
}

class Hinter {
 public:
  HintedJoins run(std::string_view text, Tokens tokens) {
    std::map<int, bool> is_left_join;  // the last at each depth
    const bool has_right_join = has_any(tokens, {"right", "full"});
    for (size_t i = 1; i < tokens.size(); ++i) {
      const Token &token = tokens[i], &before = tokens[i - 1];
      if (token.text == "join")
        is_left_join[token.depth] = has_right_join || is_one_of(before.text, {"left", "outer", "natural"});
      if (token.text != "on" && (token.text != "where" || has_right_join)) continue;
      only_table_ = token.text == "on" && is_left_join[token.depth] ? before.text + " ." : "";
      read_condition(up_to(tokens.subspan(i + 1),
                           {",", ";", "join", "left", "right", "full", "inner", "cross", "natural", "where",
                            "group", "having", "window", "order", "limit", "union", "intersect", "except"}));
    }
    return {with_insertions(text, hints_), keys_};
  }

 private:
  void read_condition(Tokens rest) {
    if (has_outermost(rest, {"case", "select", "values", ","})) return;
    for (bool is_bound = false; !rest.empty();) {
      const Tokens term = up_to(rest, {"and", "or"});
      if (!is_bound) read_term(term);
      is_bound = has_outermost(term, {"between"});
      rest = rest.subspan(std::min(rest.size(), term.size() + 1));
    }
  }

  void read_term(Tokens term) {
    if (term.size() > 2 && term[0].text == "(" && up_to(term, {")"}).size() == term.size() - 1)
      return read_condition(term.subspan(1, term.size() - 2));
    const Tokens left = up_to(term, {"=", "==", "is"}),
                 right = term.subspan(std::min(term.size(), left.size() + 1));
    if (right.empty() || !extracts_fields(term) || has_any(term, {"select", "random", "randomblob"}) ||
        has_outermost(right, {"=", "==", "is"}) ||
        has_outermost(term, {"not", "distinct", "in", "like", "glob", "regexp", "match", "between", "isnull",
                             "notnull", "!=", "<>"}))
      return;
    const bool matches_null = term[left.size()].text == "is";
    hints_[term.back().end] += hint_for(left, right, matches_null);
    hints_[term.back().end] += hint_for(right, left, matches_null);
  }

  std::string hint_for(Tokens side, Tokens other, bool matches_null) {
    const std::optional<JoinKey> key = join_key_of(side);
    if (!key || !key->column.starts_with(only_table_) || keys_.size() == kJoinKeysMax ||
        !has_any(other, {".", "key", "value", "data"}))
      return "";
    keys_.push_back(key->expression);
    // Any rare value keeps the rows that lack the field from being paired with each other.
    const std::string wanted =
        matches_null ? guarded_side(other) : "ifnull(" + guarded_side(other) + ", 'no field')";
    return " and " + std::string(kJoinHint) + std::to_string(keys_.size() - 1) + '(' + key->column + ", " +
           wanted + ") ";
  }

  std::string only_table_;  // the ON of an outer join removes no row of the other tables
  Insertions hints_;
  std::vector<std::string> keys_;
};

}  // namespace

HintedJoins hint_joins(std::string_view text) {
  const std::vector<Token> tokens = tokenize(text);
  return Hinter().run(text, tokens);
}

std::string materialize_subqueries(std::string_view text) {
  const std::vector<Token> tokens = tokenize(text);
  if (builds_json(tokens) || has_any(tokens, {"collate"})) return std::string(text);
  Insertions fences;
  for (size_t i = 2; i < tokens.size(); ++i) {
    if (tokens[i].text != "select" || tokens[i - 1].text != "(" ||
        !is_one_of(tokens[i - 2].text, {"as", "from", "join", ","}))
      continue;
    const Tokens body = up_to(Tokens(tokens).subspan(i), {});
    // Rule 14 of sqlite.org/optoverview.html#flattening.
    if (extracts_fields(up_to(body, {"from"})) && !has_outermost(body, {"limit", "union"}))
      fences[body.back().end] = " limit -1 offset 0";
  }
  return with_insertions(text, fences);
}

}  // namespace sql
