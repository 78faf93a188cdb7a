// JSON requests, replies and rows.
#pragma once

#include <aspen/plugin.hpp>
#include <nlohmann/json.hpp>

namespace layers {

using Json = nlohmann::json;

// Refuses more than 256 levels and repeated members. Throws aspen::BadRequest with the line and column.
Json parse_json(std::string_view text);
// The call's request, which must be an object; an empty request is an empty object.
Json request_of(const aspen::PluginCall& call);

// On one line. Control characters are escaped, and invalid UTF-8 becomes U+FFFD.
std::string json_text(const Json& document);
inline aspen::Body json_reply(const Json& document) {
  return aspen::json(json_text(document));
}
// One line on standard output, flushed.
void print_json(const Json& document);

// A member of a request. Throws aspen::BadRequest if it is missing or has another type.
template <class T>
T field(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  if (found == object.end()) throw aspen::BadRequest("`" + name + "` is missing", aspen::Applied::kNo);
  // get() would convert a negative or fractional number silently.
  constexpr bool kWhole = std::is_integral_v<T> && !std::is_same_v<T, bool>;
  try {
    T value = found->template get<T>();
    if constexpr (kWhole) {
      if (found->is_number_unsigned()
              ? std::in_range<T>(found->template get<uint64_t>())
              : found->is_number_integer() && std::in_range<T>(found->template get<int64_t>()))
        return value;
    } else {
      return value;
    }
  } catch (const Json::exception&) {
  }
  throw aspen::BadRequest("`" + name + "` has the wrong type, or is out of range", aspen::Applied::kNo);
}

// The same with a default, which null also selects.
template <class T>
T field(const Json& object, const std::string& name, T by_default) {
  const auto found = object.find(name);
  return found == object.end() || found->is_null() ? std::move(by_default) : field<T>(object, name);
}

}  // namespace layers
