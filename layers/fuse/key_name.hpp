// File names for the parts of keys between slashes. A part is its own name, unless no file can have that name
// or it starts with `%`. Then the name is `%` and the part, with `%25` for `%` and `%00` for NUL.
#pragma once

#include <optional>
#include <string>

namespace layers::fuse {

struct KeyPart {
  std::string bytes;
  bool beside_directory{};  // the key `a` when there is also `a/b`; its name is `%a%`
};

inline std::string name_of(const KeyPart& part) {
  const std::string& bytes = part.bytes;
  if (!part.beside_directory && !bytes.empty() && bytes != "." && bytes != ".." && !bytes.starts_with('%') &&
      bytes.find('\0') == std::string::npos)
    return bytes;
  std::string name = "%";
  for (const char c : bytes) name += c == '%' ? "%25" : c == '\0' ? "%00" : std::string(1, c);
  return part.beside_directory ? name + '%' : name;
}

// Nothing if name_of never gives this name.
inline std::optional<KeyPart> part_of(std::string_view name) {
  if (!name.starts_with('%')) return KeyPart{std::string(name)};
  KeyPart part{{}, name.size() > 1 && name.ends_with('%')};
  for (std::string_view rest = name.substr(1, name.size() - (part.beside_directory ? 2 : 1));
       !rest.empty();) {
    part.bytes += rest.starts_with("%00") ? '\0' : rest[0];
    rest.remove_prefix(rest.starts_with("%00") || rest.starts_with("%25") ? 3 : 1);
  }
  if (name_of(part) != name) return std::nullopt;
  return part;
}

}  // namespace layers::fuse
