// The end of every precompiled header: uses of common templates, which are then instantiated once, there.
// Nothing calls these functions, so they add no code.
#pragma once

#include <fmt/format.h>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace aspen::instantiations {

template <typename T>
void use_value(T& value) {
  T copy = value;
  T moved = std::move(copy);
  copy = value;
  value = std::move(moved);
}

template <typename T>
void use_containers(T& item) {
  std::vector<T> list{item};
  list.push_back(item);
  list.push_back(std::move(list.back()));
  list.insert(list.erase(list.begin()), list.begin(), list.end());
  list.resize(list.size());
  std::set<T> set;
  set.insert(item);
  set.erase(item);
  std::map<T, T> map;
  map[item] = map.find(item)->second;
  std::optional<T> optional = item;
  use_value(list), use_value(set), use_value(map), use_value(optional);
}

inline void use(std::string text, std::string_view view, uint64_t number, std::function<void()> function) {
  use_containers(text), use_containers(number), use_value(function);
  text = text + text + "" + fmt::format("{}{}{}{}{}{}{}{}", text, view, "", number, 1, 1u, 1L, 1.0);
#ifdef INCLUDE_NLOHMANN_JSON_HPP_
  auto use_json = [&](auto json) {
    json = {{"", text}, {"", number}, {"", true}, decltype(json)::parse(view), decltype(json)::parse(text)};
    text = json[""] == "" ? json.dump() : json.at("").template get<std::string>();
  };
#ifndef CLI11_VERSION
  use_json(nlohmann::json());
#endif
  use_json(nlohmann::ordered_json());
#endif
#ifdef EXPECT_EQ
  EXPECT_EQ(text, text) << text << view << number;
  EXPECT_EQ(number, number);
  EXPECT_EQ(number, 1u);
  EXPECT_EQ(1, 1);
#endif
}

}  // namespace aspen::instantiations
