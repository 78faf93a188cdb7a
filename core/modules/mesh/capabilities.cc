#include "core/modules/mesh/capabilities.h"

#include <bit>
#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>

#include "core/base/utf8.h"

namespace aspen::mesh {
namespace {

using Json = nlohmann::json;
using Type = Capability::Type;

constexpr size_t kChangeBytesMax = 64u << 10;
constexpr double kExactMax = 9007199254740992.0;  // 2^53
constexpr const char* kTypeNames[] = {"true or false", "a number", "text", "a list of texts"};

constexpr std::pair<std::string_view, Type> kKnownTypes[] = {
    {"arch", Type::text},      {"cpus", Type::number},       {"gpu.count", Type::number},
    {"gpu.model", Type::text}, {"gpu.vendor", Type::text},   {"gpu.vram_gib", Type::number},
    {"load", Type::number},    {"memory_gib", Type::number}, {"models", Type::list},
    {"os", Type::text},        {"tools", Type::list}};

double number_of(const Capability& capability) {
  return std::bit_cast<double>(capability.bits);
}

Result<> check_name(std::string_view name) {
  const auto letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; };
  const auto allowed = [&](char c) { return letter(c) || (c >= '0' && c <= '9') || c == '.' || c == '-'; };
  if (name.empty() || name.size() > module::kNameBytesMax || !letter(name[0]) ||
      !std::ranges::all_of(name, allowed)) {
    return fail(Code::INVALID_ARGUMENT,
                "the capability name {} is not valid; use a letter, and then letters, digits, _, - and ., at "
                "most {} in all",
                aspen::quoted(name, 64), module::kNameBytesMax);
  }
  if (!is_scope(name)) return {};
  return fail(Code::INVALID_ARGUMENT, "{0} is not a capability; give the node the tag {0}=NAME", name);
}

Result<> check_known_type(const Capability& capability) {
  const auto* known =
      std::ranges::find(kKnownTypes, capability.name, [](const auto& one) { return one.first; });
  if (known == std::end(kKnownTypes)) return {};
  if (known->second != capability.type) {
    return fail(Code::INVALID_ARGUMENT, "capability {} is {}; it must be {}", capability.name,
                kTypeNames[std::to_underlying(capability.type)],
                kTypeNames[std::to_underlying(known->second)]);
  }
  const double number = number_of(capability);
  if (capability.name == "load" && (number < 0 || number > 1))
    return fail(Code::INVALID_ARGUMENT, "capability load is {}; it must be from 0 (idle) to 1 (full)",
                number);
  if (number >= 0) return {};
  return fail(Code::INVALID_ARGUMENT, "capability {} is {}; it must not be negative", capability.name,
              number);
}

Result<Capability> convert(const std::string& name, const Json& value) {
  if (value.is_boolean()) return Capability{name, Type::boolean, value.get<bool>() ? 1u : 0u};
  if (value.is_number()) {
    const double number = value.get<double>();
    if (std::abs(number) < kExactMax)
      return Capability{name, Type::number, number == 0 ? 0 : std::bit_cast<uint64_t>(number)};
    return fail(Code::LIMIT_EXCEEDED, "capability {} is 2^53 or more; pass it as text", name);
  }
  Capability capability{name, value.is_array() ? Type::list : Type::text};
  if (value.size() > kCapabilityItemsMax) {
    return fail(Code::LIMIT_EXCEEDED, "capability {} has {} items; at most {}", name, value.size(),
                kCapabilityItemsMax);
  }
  for (const Json& item : value) {  // a string iterates over itself
    if (!item.is_string())
      return fail(Code::INVALID_ARGUMENT, "capability {} lists a {}; a list holds only texts", name,
                  item.type_name());
    const std::string& text = capability.texts.emplace_back(item.get<std::string>());
    if (text.size() > module::kNameBytesMax) {
      return fail(Code::LIMIT_EXCEEDED, "capability {} has a text of {} bytes; at most {}", name, text.size(),
                  module::kNameBytesMax);
    }
    if (text.contains('\0') || !is_utf8(text))
      return fail(Code::INVALID_ARGUMENT, "capability {} must be UTF-8 text without NUL", name);
  }
  return capability;
}

// The length of a name bounds the recursion.
Result<> assign(Capabilities& all, const std::string& name, const Json& value) {
  ASPEN_CHECK(check_name(name));
  if (value.is_object()) {
    for (auto item = value.begin(); item != value.end(); ++item)
      ASPEN_CHECK(assign(all, name + "." + item.key(), item.value()));
    return {};
  }
  std::erase_if(all, [&](const Capability& one) {
    return one.name == name || (value.is_null() && one.name.starts_with(name + "."));
  });
  if (value.is_null()) return {};
  ASPEN_TRY(Capability capability, convert(name, value));
  ASPEN_CHECK(check_known_type(capability));
  all.insert(std::ranges::lower_bound(all, name, {}, &Capability::name), std::move(capability));
  return {};
}

bool is_canonical(const Capability& one) {
  switch (one.type) {
    case Type::boolean:
      return one.bits <= 1 && one.texts.empty();
    case Type::number:
      return std::abs(number_of(one)) < kExactMax && (number_of(one) != 0 || one.bits == 0) &&
             one.texts.empty();
    case Type::text:
      return one.bits == 0 && one.texts.size() == 1;
    case Type::list:
      return one.bits == 0;
  }
  return false;
}

}  // namespace

Result<Capabilities> merge_capabilities(Capabilities capabilities, std::string_view change) {
  if (change.size() > kChangeBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the capabilities are {} bytes of text; at most {}", change.size(),
                kChangeBytesMax);
  }
  const Json object = Json::parse(change, nullptr, false);
  const size_t equals = change.find('=');
  if (object.is_object()) {
    for (auto item = object.begin(); item != object.end(); ++item)
      ASPEN_CHECK(assign(capabilities, item.key(), item.value()));
  } else if (equals != std::string_view::npos && !change.starts_with('{')) {
    const std::string_view text = change.substr(equals + 1);
    Json value = Json::parse(text, nullptr, false);
    if (value.is_discarded() && text.find_first_of("[{\"") == 0) {
      return fail(Code::INVALID_ARGUMENT, R"(the value in {} is not JSON; write a list as ["a","b"])",
                  aspen::quoted(change, 64));
    }
    if (value.is_discarded()) value = std::string(text);
    ASPEN_CHECK(assign(capabilities, std::string(change.substr(0, equals)), value));
  } else {
    return fail(Code::INVALID_ARGUMENT, "{} is not a capability; use NAME=VALUE or a JSON object",
                aspen::quoted(change, 64));
  }
  ASPEN_CHECK(check_capabilities(capabilities));
  return capabilities;
}

Result<> check_capabilities(const Capabilities& capabilities) {
  size_t bytes = 0;
  std::string_view before;
  for (const Capability& one : capabilities) {
    ASPEN_CHECK(check_name(one.name));
    if (one.name <= std::exchange(before, one.name) || !is_canonical(one))
      return fail(Code::PROTOCOL, "capability {} is malformed or out of order", one.name);
    bytes += one.name.size() + sizeof one.bits;
    for (const std::string& text : one.texts) bytes += text.size() + 1;
  }
  if (capabilities.size() <= kCapabilitiesMax && bytes <= kCapabilitiesBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "{} capabilities in {} bytes; at most {} in {} bytes",
              capabilities.size(), bytes, kCapabilitiesMax, kCapabilitiesBytesMax);
}

std::string to_json(const Capabilities& capabilities) {
  Json object = Json::object();
  for (const Capability& one : capabilities) {
    Json& value = object[one.name];
    const double number = number_of(one);
    if (one.type == Type::boolean) {
      value = one.bits != 0;
    } else if (one.type == Type::number) {
      value = number == std::trunc(number) ? Json(static_cast<int64_t>(number)) : Json(number);
    } else {
      value = one.type == Type::list ? Json(one.texts) : Json(one.texts.front());
    }
  }
  return object.dump();
}

double load_of(const Capabilities& capabilities) {
  const auto load = std::ranges::find(capabilities, "load", &Capability::name);
  return load != capabilities.end() && load->type == Type::number ? std::clamp(number_of(*load), 0.0, 1.0)
                                                                  : 0;
}

std::optional<double> parse_number(std::string_view text) {
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || !std::isfinite(number)) return std::nullopt;
  return number;
}

std::vector<Scalar> values_of(const Capability& capability) {
  if (capability.type == Type::boolean) return {Scalar(capability.bits != 0)};
  if (capability.type == Type::number) return {Scalar(number_of(capability))};
  return {capability.texts.begin(), capability.texts.end()};
}

std::string_view name_of_tag(std::string_view tag) {
  return tag.substr(0, tag.find('='));
}

std::vector<Scalar> values_of_tag(std::string_view tag) {
  if (!tag.contains('=')) return {Scalar(true)};
  const std::string_view text = tag.substr(tag.find('=') + 1);
  std::vector<Scalar> values{Scalar(std::string(text))};
  if (const std::optional<double> number = parse_number(text)) values.emplace_back(*number);
  return values;
}

}  // namespace aspen::mesh
