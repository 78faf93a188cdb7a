// Domain names. In memory a name has its wire form in lower case, without compression: "\3www\7example\0".
// Equal names are then equal strings, and each ancestor is a suffix.
#pragma once

#include <optional>

#include "layers/dns/tokens.hpp"

namespace dns {

using Name = std::string;
using NameView = std::string_view;
using Origin = std::optional<NameView>;  // none outside zone files

inline constexpr size_t kNameBytesMax = 255;
inline constexpr size_t kLabelBytesMax = 63;
inline constexpr NameView kRoot("\0", 1);

// A name without a final dot is relative to `origin`, and @ is `origin` itself. Without an origin, unusual
// characters need an escape.
Name parse_name(std::string_view text, Origin origin = {});
// With a final dot. Everything but letters, digits and -_* is escaped.
std::string name_text(NameView name);

inline std::string_view first_label(NameView name) {
  return name.substr(1, static_cast<uint8_t>(name[0]));
}
// Requires: `name` is not the root.
inline NameView parent(NameView name) {
  return name.substr(1 + static_cast<uint8_t>(name[0]));
}
// Whether `name` is `ancestor` or lies below it.
inline bool is_within(NameView name, NameView ancestor) {
  while (name.size() > ancestor.size()) name = parent(name);
  return name == ancestor;
}
// The name that `bytes` begin with. Requires: they do.
NameView leading_name(std::string_view bytes);

}  // namespace dns
