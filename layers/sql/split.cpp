#include "layers/sql/split.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <span>

#include "layers/sql/tokens.hpp"

namespace sql {
namespace {

constexpr size_t kSplitTokensMax = 2048;

bool is_table_column(const std::string& word) {
  return is_one_of(word, {"key", "value", "create_revision", "mod_revision", "version", "lease", "log",
                          "offset", "time_ms", "data"});
}

bool prevents_split(const Token& token) {
  if (token.kind != Token::Kind::kWord) return token.kind == Token::Kind::kQuotedName;
  return is_one_of(token.text,
                   {"select", "distinct", "all", "over", "filter", "collate", "window", "union", "intersect",
                    "except", "values", "join", "group_concat", "string_agg", "median"}) ||
         token.text.starts_with("percentile") || token.text.find("_group_") != std::string::npos;
}

std::string comma_list(const std::vector<std::string>& items) {
  std::string text;
  for (const std::string& item : items) text += (text.empty() ? "" : ", ") + item;
  return text;
}

std::vector<Tokens> items_of(Tokens list) {
  std::vector<Tokens> items;
  for (size_t begin = 0, i = 0; i <= list.size() && !list.empty(); ++i) {
    if (i < list.size() && (list[i].text != "," || list[i].depth != list[0].depth)) continue;
    items.push_back(list.subspan(begin, i - begin));
    begin = i + 1;
  }
  return items;
}

// By their first words. The `by` of two clauses is left out.
std::map<std::string, Tokens> clauses_of(Tokens tokens) {
  std::map<std::string, Tokens> clauses;
  for (size_t end = tokens.size(), i = end; i-- > 0;) {
    const std::string& word = tokens[i].text;
    if (tokens[i].depth != 0 ||
        !is_one_of(word, {"select", "from", "where", "group", "having", "order", "limit"}))
      continue;
    const size_t begin = std::min(end, i + (word == "group" || word == "order" ? 2 : 1));
    clauses[word] = tokens.subspan(begin, end - begin);
    end = i;
  }
  return clauses;
}

class Splitter {
 public:
  std::optional<Split> run(Tokens tokens, const std::vector<std::string>& names) {
    std::map<std::string, Tokens> clauses = clauses_of(tokens);
    const Tokens from = clauses["from"];
    if (from.empty() || !is_one_of(from[0].text, {"kv", "records"}) || items_of(from).size() != 1 ||
        !read_results(clauses["select"], names) || !read_groups(clauses["group"])) {
      return std::nullopt;
    }
    std::vector<std::string> results, ordinals, groups, order;
    for (const Result& result : results_) results.push_back(merged(result.expression));
    for (size_t i = 0; i < groups_; ++i) {
      ordinals.push_back(std::to_string(i + 1));
      groups.push_back("_" + std::to_string(i));
    }
    for (const Tokens term : items_of(clauses["order"])) order.push_back(merged_order(term));
    const auto clause = [](const char* name, const std::string& text) {
      return text.empty() ? "" : name + text;
    };
    const std::string merge =
        "select " + comma_list(results) + " from aspen_partial" + clause(" group by ", comma_list(groups)) +
        clause(" having ", with_merged_calls(clauses["having"], true)) +
        clause(" order by ", comma_list(order)) + clause(" limit ", text_of(clauses["limit"]));
    if (partial_.empty() || partial_.size() > kPartialColumnsMax || builds_json(tokenize(merge)))
      return std::nullopt;
    return Split{"select " + comma_list(partial_) + " from " + text_of(from) +
                     clause(" where ", text_of(clauses["where"])) +
                     clause(" group by ", comma_list(ordinals)),
                 merge};
  }

 private:
  struct Result {
    Tokens expression;
    std::string alias;
  };

  bool read_results(Tokens list, const std::vector<std::string>& names) {
    const std::vector<Tokens> items = items_of(list);
    if (items.size() != names.size()) return false;
    for (size_t i = 0; i < items.size(); ++i) {
      const Tokens item = items[i];
      if (item.empty() || item.back().text == "*") return false;
      const std::string name = lower_case(names[i]),
                        before = item.size() > 1 ? item[item.size() - 2].text : ".";
      const size_t alias_size = before == "as" ? 2 : before != "." && item.back().text == name ? 1 : 0;
      results_.push_back({item.first(item.size() - alias_size), alias_size != 0 ? name : ""});
    }
    return true;
  }

  bool read_groups(Tokens list) {
    for (Tokens term : items_of(list)) {
      size_t ordinal = 0;
      if (term.size() == 1) {
        const std::string& word = term[0].text;
        std::from_chars(word.data(), word.data() + word.size(), ordinal);
        if (word != std::to_string(ordinal)) ordinal = is_table_column(word) ? 0 : ordinal_of_alias(word);
      }
      if (ordinal != 0 && ordinal <= results_.size()) term = results_[ordinal - 1].expression;
      if (std::ranges::none_of(term, is_table_column, &Token::text)) return false;
      partial_.push_back(text_of(term));
    }
    groups_ = partial_.size();
    return true;
  }

  // 0 if there is none.
  size_t ordinal_of_alias(const std::string& word) const {
    const auto found = std::ranges::find(results_, word, &Result::alias);
    return found == results_.end() ? 0 : static_cast<size_t>(found - results_.begin()) + 1;
  }

  std::string column_for(const std::string& expression) {
    const auto index = static_cast<size_t>(std::ranges::find(partial_, expression) - partial_.begin());
    if (index == partial_.size()) partial_.push_back(expression);
    return "_" + std::to_string(index);
  }

  // A group's column has lost its affinity, so it may only stand for a whole expression.
  std::string merged(Tokens expression, bool aliases = false) {
    const std::string text = text_of(expression);
    for (size_t i = 0; i < groups_; ++i) {
      if (partial_[i] == text) return column_for(text);
    }
    return with_merged_calls(expression, aliases);
  }

  std::string merged_order(Tokens term) {
    size_t size = term.size();
    if (size > 2 && term[size - 2].text == "nulls") size -= 2;
    if (size > 1 && is_one_of(term[size - 1].text, {"asc", "desc"})) --size;
    const size_t ordinal = size == 1 ? ordinal_of_alias(term[0].text) : 0;
    return (ordinal != 0 ? std::to_string(ordinal) : merged(term.first(size), true)) +
           (size < term.size() ? " " + text_of(term.subspan(size)) : "");
  }

  std::string merged_call(const std::string& function, const std::string& argument) {
    const auto part = [&](const std::string& of) { return column_for(of + "(" + argument + ")"); };
    if (function == "count") return "coalesce(sum(" + part("count") + "), 0)";
    if (function != "avg") return function + "(" + part(function) + ")";
    const std::string total = part("total");
    return "(total(" + total + ") / sum(" + part("count") + "))";
  }

  std::string with_merged_calls(Tokens expression, bool aliases) {
    std::vector<Token> out;
    for (size_t i = 0; i < expression.size(); ++i) {
      const Token& token = out.emplace_back(expression[i]);
      const bool is_call = i + 1 < expression.size() && expression[i + 1].text == "(";
      if (is_call && is_one_of(token.text, {"count", "sum", "total", "avg", "min", "max"})) {
        size_t close = i + 2;
        while (close < expression.size() && expression[close].depth > token.depth) ++close;
        const Tokens arguments = expression.subspan(i + 2, close - i - 2);
        if (items_of(arguments).size() > 1) continue;  // the scalar min or max
        out.back().text = merged_call(token.text, text_of(arguments));
        i = close;
      } else if (aliases && !is_call && token.kind == Token::Kind::kWord && !is_table_column(token.text)) {
        if (const size_t ordinal = ordinal_of_alias(token.text))
          out.back().text = "(" + with_merged_calls(results_[ordinal - 1].expression, false) + ")";
      }
    }
    return text_of(out);
  }

  std::vector<Result> results_;
  std::vector<std::string> partial_;  // its columns; the groups come first
  size_t groups_ = 0;
};

}  // namespace

std::optional<Split> split(std::string_view text, const std::vector<std::string>& names) {
  std::vector<Token> tokens = tokenize(text, kSplitTokensMax);
  if (tokens.size() == kSplitTokensMax) return std::nullopt;
  while (!tokens.empty() && tokens.back().text == ";") tokens.pop_back();
  if (tokens.empty() || tokens[0].text != "select" ||
      std::ranges::any_of(Tokens(tokens).subspan(1), prevents_split))
    return std::nullopt;
  return Splitter().run(tokens, names);
}

}  // namespace sql
