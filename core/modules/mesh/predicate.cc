#include "core/modules/mesh/predicate.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "core/base/utf8.h"
#include "core/modules/mesh/record.h"
#include "core/modules/mesh/term.h"

namespace aspen::mesh {
namespace {

using Kind = Term::Kind;

constexpr size_t kReasonsMax = 8;
constexpr size_t kValuesShown = 4;
constexpr size_t kShownBytes = 64;

// Ordered so that `and` is the minimum and `or` the maximum.
enum class Truth : uint8_t { no = 0, unknown = 1, yes = 2 };

struct Facts {
  const std::set<std::string>& tags;
  const Capabilities* capabilities;  // null: unknown
};

// Those of the capability that `term` names, or if there is none, of the tags.
std::vector<Scalar> values_for(const Term& term, const Facts& facts) {
  const std::string& name = term.name;
  std::vector<Scalar> values;
  const auto add = [&values](const std::vector<Scalar>& some) {
    values.insert(values.end(), some.begin(), some.end());
  };
  if (!is_scope(name)) {
    const Capabilities& all = *facts.capabilities;
    auto one = std::ranges::lower_bound(all, name, {}, &Capability::name);
    if (one != all.end() && one->name == name) return values_of(*one);
    for (; term.kind == Kind::truth && one != all.end() && one->name.starts_with(name); ++one) {
      if (one->name[name.size()] == '.') add(values_of(*one));
    }
  }
  for (auto tag = facts.tags.lower_bound(name); tag != facts.tags.end() && tag->starts_with(name); ++tag) {
    if (name_of_tag(*tag) == name) add(values_of_tag(*tag));
  }
  return values;
}

// `*` stands for any text.
bool fits(std::string_view text, std::string_view pattern) {
  size_t star = pattern.find('*');
  if (star == std::string_view::npos) return text == pattern;
  if (!text.starts_with(pattern.substr(0, star))) return false;
  for (text.remove_prefix(star);;) {
    pattern.remove_prefix(star + 1);
    star = pattern.find('*');
    if (star == std::string_view::npos) return text.ends_with(pattern);
    const size_t found = text.find(pattern.substr(0, star));
    if (found == std::string_view::npos) return false;
    text.remove_prefix(found + star);
  }
}

// Runs of digits compare as numbers, so that "12.10" is above "12.9" and "1.02" equals "1.2".
std::strong_ordering compare_versions(std::string_view a, std::string_view b) {
  const auto digits = [](std::string_view text) {
    return std::min(text.find_first_not_of("0123456789"), text.size());
  };
  const auto take_number = [&](std::string_view& text) {
    std::string_view number = text.substr(0, digits(text));
    text.remove_prefix(number.size());
    number.remove_prefix(std::min(number.find_first_not_of('0'), number.size()));
    return std::pair(number.size(), number);
  };
  while (!a.empty() && !b.empty()) {
    if (digits(a) > 0 && digits(b) > 0) {
      if (const auto order = take_number(a) <=> take_number(b); order != 0) return order;
    } else if (a[0] != b[0]) {
      break;
    } else {
      a.remove_prefix(1);
      b.remove_prefix(1);
    }
  }
  return a <=> b;
}

bool passes(const Term& term, const Scalar& value) {
  const std::string* text = std::get_if<std::string>(&value);
  if (term.kind == Kind::truth) return text ? !text->empty() : value != Scalar(false) && value != Scalar(0.0);
  if (term.kind == Kind::equal || term.kind == Kind::unequal)
    return std::ranges::count(term.values, value) > 0;
  const Scalar& wanted = term.values.front();
  if (value.index() != wanted.index()) return false;
  if (term.kind == Kind::pattern) return fits(*text, std::get<std::string>(wanted));
  const std::partial_ordering order = text ? compare_versions(*text, std::get<std::string>(wanted))
                                           : std::get<double>(value) <=> std::get<double>(wanted);
  if (order == 0) return term.kind == Kind::at_most || term.kind == Kind::at_least;
  return (order < 0) == (term.kind == Kind::less || term.kind == Kind::at_most);
}

Truth evaluate(const Term& term, const Facts& facts) {
  if (term.kind == Kind::negation)
    return static_cast<Truth>(2 - std::to_underlying(evaluate(term.children.front(), facts)));
  if (term.kind == Kind::all || term.kind == Kind::any) {
    const Truth decisive = term.kind == Kind::all ? Truth::no : Truth::yes;
    Truth outcome = term.kind == Kind::all ? Truth::yes : Truth::no;
    for (const Term& child : term.children) {
      const Truth one = evaluate(child, facts);
      if (one == decisive) return one;
      if (one == Truth::unknown) outcome = one;
    }
    return outcome;
  }
  if (term.kind == Kind::tag) return facts.tags.contains(term.name) ? Truth::yes : Truth::no;
  if (facts.capabilities == nullptr && !is_scope(term.name)) return Truth::unknown;
  const std::vector<Scalar> values = values_for(term, facts);
  const bool some = std::ranges::any_of(values, [&](const Scalar& value) { return passes(term, value); });
  return (term.kind == Kind::unequal ? !some && !values.empty() : some) ? Truth::yes : Truth::no;
}

std::string describe_values(const Term& term, const Facts& facts) {
  const std::vector<Scalar> values = values_for(term, facts);
  if (values.empty()) return "is not set";
  std::vector<std::string> shown;
  for (const Scalar& value : values) {
    if (shown.size() == kValuesShown) {
      shown.emplace_back("...");
      break;
    }
    const std::string* text = std::get_if<std::string>(&value);
    const double* number = std::get_if<double>(&value);
    shown.push_back(text     ? quoted(*text, kShownBytes)
                    : number ? fmt::format("{}", *number)
                             : fmt::format("{}", std::get<bool>(value)));
  }
  const bool comparable = term.values.empty() || std::ranges::any_of(values, [&](const Scalar& value) {
                            return value.index() == term.values.front().index();
                          });
  return fmt::format("is {}{}", fmt::join(shown, ", "), comparable ? "" : ", which has another type");
}

// Adds the tests that keep `term` from being `wanted`.
void blame(const Term& term, bool wanted, const Facts& facts, std::vector<std::string>& reasons) {
  if (reasons.size() == kReasonsMax || (evaluate(term, facts) == Truth::yes) == wanted) return;
  for (const Term& child : term.children)
    blame(child, wanted != (term.kind == Kind::negation), facts, reasons);
  if (term.kind == Kind::tag) {
    reasons.push_back(fmt::format("{} the tag {}", wanted ? "lacks" : "has", quoted(term.name, kShownBytes)));
  } else if (!term.text.empty()) {
    reasons.push_back(
        fmt::format("`{}` is {}: {} {}", term.text, !wanted, term.name, describe_values(term, facts)));
  }
}

// A node without the tag serves every tenant, or every region.
Result<> add_scope(Term& all, const char* name, const std::string& value) {
  if (value.empty()) return {};
  ASPEN_CHECK(module::check_name(name, value));
  const Term inside{
      Kind::equal, name, {Scalar(value)}, fmt::format("{} == {}", name, quoted(value, kShownBytes))};
  const Term unscoped{.kind = Kind::negation, .children = {Term{Kind::truth, name}}};
  all.children.push_back({.kind = Kind::any, .children = {inside, unscoped}});
  return {};
}

}  // namespace

Result<Predicate> Predicate::parse(std::string_view text) {
  if (text.size() > kPredicateBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the predicate is {} bytes; at most {}", text.size(),
                kPredicateBytesMax);
  Predicate predicate;
  if (text.empty()) return predicate;
  ASPEN_TRY(Term root, parse_term(text));
  predicate.root_ = std::make_shared<Term>(std::move(root));
  return predicate;
}

Result<Predicate> Predicate::of(const std::vector<std::string>& tags, const FindOptions& options) {
  ASPEN_CHECK(check_tags({tags.begin(), tags.end()}));
  ASPEN_TRY(Predicate predicate, parse(options.where));
  Term all;
  for (const std::string& tag : tags) all.children.push_back({Kind::tag, tag});
  ASPEN_CHECK(add_scope(all, "tenant", options.tenant));
  ASPEN_CHECK(add_scope(all, "region", options.region));
  if (all.children.empty()) return predicate;
  if (predicate.root_) all.children.push_back(*predicate.root_);
  predicate.root_ = std::make_shared<Term>(std::move(all));
  return predicate;
}

bool Predicate::matches(const std::set<std::string>& tags, const Capabilities& capabilities) const {
  return !root_ || evaluate(*root_, {tags, &capabilities}) == Truth::yes;
}

bool Predicate::could_match(const std::set<std::string>& tags) const {
  return !root_ || evaluate(*root_, {tags, nullptr}) != Truth::no;
}

std::string Predicate::explain(const std::set<std::string>& tags, const Capabilities& capabilities) const {
  std::vector<std::string> reasons;
  if (root_) blame(*root_, true, {tags, &capabilities}, reasons);
  return fmt::format("{}", fmt::join(reasons, "; "));
}

}  // namespace aspen::mesh
