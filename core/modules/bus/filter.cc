#include "core/modules/bus/filter.h"

#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

#include "core/base/utf8.h"
#include "core/modules/bus/limits.h"

namespace aspen::bus {

struct Filter::Condition {
  enum class Kind : uint8_t { all, any, negation, eq, ne, gt, gte, lt, lte, in, exists };

  Kind kind = Kind::all;
  std::vector<Condition> children = {};
  std::vector<std::string> path = {};
  nlohmann::json operand = {};
};

namespace {

using Json = nlohmann::json;
using Condition = Filter::Condition;
using Kind = Condition::Kind;

constexpr size_t kShownBytes = 64;
constexpr std::pair<std::string_view, Kind> kComparisons[] = {
    {"$eq", Kind::eq}, {"$ne", Kind::ne},   {"$gt", Kind::gt}, {"$gte", Kind::gte},
    {"$lt", Kind::lt}, {"$lte", Kind::lte}, {"$in", Kind::in}, {"$exists", Kind::exists},
};

std::unexpected<Error> bad_filter(std::string_view name, std::string_view problem) {
  return fail(Code::INVALID_ARGUMENT, "the filter is not valid: {} {}", quoted(name, kShownBytes), problem);
}

Result<std::vector<std::string>> split_path(std::string_view field) {
  std::vector<std::string> path(1);
  for (const char c : field) c == '.' ? void(path.emplace_back()) : path.back().push_back(c);
  if (std::ranges::none_of(path, &std::string::empty)) return path;
  return bad_filter(field, "is not a path; join field names with single dots");
}

Result<> add_comparisons(const std::string& field, const Json& test, std::vector<Condition>& conditions) {
  ASPEN_TRY(const auto path, split_path(field));
  bool operators = false;
  for (auto it = test.begin(); test.is_object() && it != test.end(); ++it)
    operators = operators || it.key().starts_with('$');
  if (!operators) conditions.push_back({Kind::eq, {}, path, test});
  for (auto it = test.begin(); operators && it != test.end(); ++it) {
    const auto* known = std::ranges::find_if(kComparisons, [&](auto& row) { return row.first == it.key(); });
    if (known == std::end(kComparisons))
      return bad_filter(it.key(), "is not an operator; use $eq, $ne, $gt, $gte, $lt, $lte, $in or $exists");
    const Kind kind = known->second;
    if (kind == Kind::in && !it->is_array()) return bad_filter(it.key(), "takes an array");
    if (kind == Kind::exists && !it->is_boolean()) return bad_filter(it.key(), "takes true or false");
    if (kind >= Kind::gt && kind <= Kind::lte && !it->is_number() && !it->is_string())
      return bad_filter(it.key(), "takes a number or a string");
    conditions.push_back({kind, {}, path, *it});
  }
  return {};
}

Result<Condition> parse_condition(const Json& filter) {
  if (!filter.is_object())
    return fail(Code::INVALID_ARGUMENT, R"(a filter is a JSON object, such as {{"type": "order"}})");
  Condition all;
  for (auto it = filter.begin(); it != filter.end(); ++it) {
    const std::string& name = it.key();
    if (name == "$and" || name == "$or") {
      if (!it->is_array() || it->empty()) return bad_filter(name, "takes an array of one or more filters");
      Condition& group = all.children.emplace_back(Condition{name == "$or" ? Kind::any : Kind::all});
      for (const Json& part : *it) {
        ASPEN_TRY(group.children.emplace_back(), parse_condition(part));
      }
    } else if (name == "$not") {
      ASPEN_TRY(Condition negated, parse_condition(*it));
      negated.kind = Kind::negation;
      all.children.push_back(std::move(negated));
    } else if (name.starts_with('$')) {
      return bad_filter(name, "is not allowed here; use a field's path, $and, $or or $not");
    } else {
      ASPEN_CHECK(add_comparisons(name, *it, all.children));
    }
  }
  return all;
}

const Json* find_field(const Json* value, const std::vector<std::string>& path) {
  for (const std::string& name : path) {
    if (value->is_array()) {
      size_t index = 0;
      const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), index);
      if (error != std::errc() || end != name.data() + name.size() || index >= value->size()) return nullptr;
      value = &(*value)[index];
    } else if (const auto found = value->find(name); found != value->end()) {
      value = &*found;
    } else {
      return nullptr;
    }
  }
  return value;
}

// A long double holds every 64-bit integer exactly, so large ids compare correctly.
std::partial_ordering compare(const Json* value, const Json& operand) {
  if (value == nullptr) return std::partial_ordering::unordered;
  if (value->is_number() && operand.is_number())
    return value->get<long double>() <=> operand.get<long double>();
  if (value->is_string() && operand.is_string())
    return value->get_ref<const std::string&>() <=> operand.get_ref<const std::string&>();
  return *value == operand ? std::partial_ordering::equivalent : std::partial_ordering::unordered;
}

bool holds(const Condition& condition, const Json& event) {
  const auto child_holds = [&event](const Condition& child) { return holds(child, event); };
  const Json* value = find_field(&event, condition.path);
  const Json& operand = condition.operand;
  switch (condition.kind) {
    case Kind::all:
      return std::ranges::all_of(condition.children, child_holds);
    case Kind::any:
      return std::ranges::any_of(condition.children, child_holds);
    case Kind::negation:
      return !std::ranges::all_of(condition.children, child_holds);
    case Kind::eq:
      return compare(value, operand) == 0;
    case Kind::ne:
      return compare(value, operand) != 0;
    case Kind::gt:
      return compare(value, operand) > 0;
    case Kind::gte:
      return compare(value, operand) >= 0;
    case Kind::lt:
      return compare(value, operand) < 0;
    case Kind::lte:
      return compare(value, operand) <= 0;
    case Kind::in:
      return std::any_of(operand.begin(), operand.end(), [=](auto& one) { return compare(value, one) == 0; });
    case Kind::exists:
      return (value != nullptr) == operand.get<bool>();
  }
  return false;
}

}  // namespace

Result<Filter> Filter::parse(std::string_view text) {
  if (text.empty()) return Filter();
  if (text.size() > kFilterBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the filter is {} bytes; at most {}", text.size(), kFilterBytesMax);
  int depth_max = 0;
  std::vector<std::set<std::string>> names;  // of each open object
  std::optional<std::string> repeated;
  const auto inspect = [&](int depth, Json::parse_event_t event, Json& parsed) {
    depth_max = std::max(depth_max, depth);
    if (event == Json::parse_event_t::object_start) names.emplace_back();
    if (event == Json::parse_event_t::object_end) names.pop_back();
    if (event == Json::parse_event_t::key && !names.back().insert(parsed.get<std::string>()).second)
      repeated = parsed.get<std::string>();
    return true;
  };
  const Json document = Json::parse(text, inspect, false);
  if (document.is_discarded())
    return fail(Code::INVALID_ARGUMENT, R"(the filter {} is not JSON; an example is {{"type": "order"}})",
                quoted(text, kShownBytes));
  if (depth_max > kFilterDepthMax)
    return fail(Code::LIMIT_EXCEEDED, "the filter is {} levels deep; at most {}", depth_max, kFilterDepthMax);
  if (repeated) return bad_filter(*repeated, "is given twice; combine the tests in one object, or use $and");
  ASPEN_TRY(Condition root, parse_condition(document));
  Filter filter;
  if (!root.children.empty()) filter.root_ = std::make_shared<Condition>(std::move(root));
  return filter;
}

bool Filter::matches(BytesView event) const {
  if (matches_all()) return true;
  const Json document = Json::parse(event, nullptr, false);
  return !document.is_discarded() && holds(*root_, document);
}

bool is_json(BytesView text) {
  // The library skips a byte order mark, and takes a NUL for the end.
  return !text.starts_with("\xef\xbb\xbf") && !text.contains('\0') && Json::accept(text);
}

}  // namespace aspen::bus
