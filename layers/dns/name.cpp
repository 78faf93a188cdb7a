#include "layers/dns/name.hpp"

namespace dns {
namespace {

bool is_plain(char letter) {
  return (letter >= 'a' && letter <= 'z') || is_digit(letter) || letter == '-' || letter == '_' ||
         letter == '*';
}

}  // namespace

Name parse_name(std::string_view text, Origin origin) {
  if (text == "@") return Name(origin.value_or(kRoot));
  if (origin && text.ends_with(".@") && !text.ends_with("\\.@"))
    text.remove_suffix(2);  // as GoDaddy writes it
  if (text == ".") return Name(kRoot);
  const auto bad = [&](const std::string& why) { refuse("the name " + cited(text) + " " + why); };
  Name name;
  for (size_t at = 0;; ++at) {
    std::string label;
    while (at < text.size() && text[at] != '.') {
      const char letter = lower(text[at]);
      if (static_cast<uint8_t>(letter) > 127) bad("is not ASCII; write it in Punycode (xn--)");
      if (!is_plain(letter) && letter != '\\' && letter != '/' && letter != '+' && (!origin || letter <= ' '))
        bad("has the character " + cited({&letter, 1}) + "; use letters, digits, - and _, or an escape");
      label += lower(letter == '\\' ? take_escape(text, at) : text[at++]);
    }
    if (label.empty()) bad("has an empty label");
    if (label.size() > kLabelBytesMax) bad("has a label of more than 63 bytes");
    name += static_cast<char>(label.size()) + label;
    if (at + 1 < text.size()) continue;
    name += at == text.size() ? origin.value_or(kRoot) : kRoot;
    if (name.size() > kNameBytesMax) bad("has more than 255 bytes");
    return name;
  }
}

std::string name_text(NameView name) {
  std::string text;
  for (; name != kRoot; name = parent(name)) {
    for (const char byte : first_label(name)) {
      if (is_plain(byte)) {
        text += byte;
      } else {
        append_escape(text, byte);
      }
    }
    text += '.';
  }
  return text.empty() ? "." : text;
}

NameView leading_name(std::string_view bytes) {
  size_t size = 0;
  while (bytes[size] != 0) size += 1 + static_cast<uint8_t>(bytes[size]);
  return bytes.substr(0, size + 1);
}

}  // namespace dns
