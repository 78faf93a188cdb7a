// Checks messages that are described with core/module/codec.h against a fixture.
//
// A fixture has the rows "valid": {form, name, hex, value} and "invalid": {form, name, hex, reason}. A value
// has a member for each field, and a message also "message", its kind. Numbers are decimal strings; bytes,
// node ids and grant chains are hexadecimal; an error is {code, maybe_applied, message}.
#pragma once

#include <gtest/gtest.h>

#include "core/module/codec.h"
#include "cross_lang_tests/fixture.h"

namespace aspen {

struct FieldsToJson {
  Json object = Json::object();

  template <typename T>
  void operator()(const char* name, const T& value, codec::Bounds bounds = {}) {
    if constexpr (codec::kIs<T, codec::Added>) {
      if (value) (*this)(name, *value, bounds);
    } else {
      object[name] = convert(value, bounds.text, true);
    }
  }

  // A struct that is a field is written without its kind, unless it is in a variant.
  template <typename T>
  static Json convert(const T& value, bool text, bool is_field = false) {
    if constexpr (std::is_same_v<T, bool>) {
      return value;
    } else if constexpr (codec::Number<T>) {
      return std::to_string(static_cast<uint64_t>(value));
    } else if constexpr (codec::String<T>) {
      return text ? std::string(value) : hex(value);
    } else if constexpr (std::is_same_v<T, NodeId> || std::is_same_v<T, crypto::GrantChain>) {
      codec::Encoder encoder;
      encoder("", value);
      return hex(encoder.out.view());
    } else if constexpr (std::is_same_v<T, Error>) {
      return {{"code", convert(value.code, false)},
              {"maybe_applied", value.applied == Applied::MAYBE},
              {"message", value.message}};
    } else if constexpr (codec::kIs<T, std::optional>) {
      return value ? convert(*value, text, is_field) : Json();
    } else if constexpr (codec::List<T>) {
      Json items = Json::array();
      for (const auto& item : value) items.push_back(convert(item, text, is_field));
      return items;
    } else if constexpr (codec::kIs<T, std::variant>) {
      return std::visit([](const auto& one) { return convert(one, false); }, value);
    } else {
      FieldsToJson fields;
      if constexpr (requires { T::kKind; }) {
        if (!is_field) fields("message", T::kKind);
      }
      T::fields(value, fields);
      return fields.object;
    }
  }
};

// The rows of `form` in fixtures/NAME.json are messages of type T.
template <typename T>
void check_message_fixture(const std::string& name, const std::string& form) {
  size_t checked = 0;
  for (const char* list : {"valid", "invalid"}) {
    for (const Json& row : fixture(name).at(list)) {
      if (str(row["form"]) != form) continue;
      SCOPED_TRACE(str(row["name"]));
      ++checked;
      const Bytes bytes = unhex(row["hex"]);
      const Result<T> message = codec::decode<T>(bytes, "fixture");
      ASSERT_EQ(message.has_value(), row.contains("value")) << (message ? "" : message.error().message);
      if (!message) continue;
      EXPECT_EQ(FieldsToJson::convert(*message, false).dump(), row["value"].dump());
      EXPECT_EQ(hex(codec::encode(*message)), str(row["hex"]));
    }
  }
  EXPECT_GT(checked, 0u);
}

}  // namespace aspen
