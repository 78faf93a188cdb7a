#include "layers/dns/record.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

namespace dns {
namespace {

constexpr size_t kStringBytesMax = 255;
constexpr std::string_view kHexDigits = "0123456789abcdef";

// `fields` has a letter for each field:
//   4, 6     an address            b, s, l  a number of 1, 2 or 4 bytes    t  seconds, in 4 bytes
//   n        a name                c, w     a string with its length, quoted or not
//   r        a string to the end   C, X     all further words, as strings or as hexadecimal
struct Syntax {
  uint16_t type;
  std::string_view name, fields, usage;
};

constexpr std::array<Syntax, 13> kSyntaxes = {{
    {1, "A", "4", "ADDRESS"},
    {2, "NS", "n", "HOST"},
    {5, "CNAME", "n", "NAME"},
    {6, "SOA", "nnltttt", "HOST MAILBOX SERIAL REFRESH RETRY EXPIRE MINIMUM"},
    {12, "PTR", "n", "NAME"},
    {15, "MX", "sn", "PREFERENCE HOST"},
    {16, "TXT", "C", "TEXT"},
    {28, "AAAA", "6", "ADDRESS"},
    {33, "SRV", "sssn", "PRIORITY WEIGHT PORT HOST"},
    {35, "NAPTR", "sscccn", "ORDER PREFERENCE FLAGS SERVICE REGEXP NAME"},
    {44, "SSHFP", "bbX", "ALGORITHM TYPE HEX"},
    {52, "TLSA", "bbbX", "USAGE SELECTOR TYPE HEX"},
    {257, "CAA", "bwr", "FLAGS TAG VALUE"},
}};

const Syntax* syntax_of(Type type) {
  const auto found = std::ranges::find(kSyntaxes, static_cast<uint16_t>(type), &Syntax::type);
  return found == kSyntaxes.end() ? nullptr : &*found;
}

size_t number_size(char field) {
  return field == 'b' ? 1 : field == 's' ? 2 : 4;
}

std::string counted(std::string_view bytes) {
  if (bytes.size() > kStringBytesMax) refuse("a string has more than 255 bytes; split it into several");
  return static_cast<char>(bytes.size()) + std::string(bytes);
}

std::string parse_hex(std::span<const Token> words) {
  std::string bytes;
  bool half = false;
  for (const Token& word : words) {
    if (word.text.empty()) refuse("an empty string is not hexadecimal");
    for (const char letter : word.text) {
      const size_t digit = kHexDigits.find(lower(letter));
      if (digit == kHexDigits.npos) refuse(cited(word.text) + " is not hexadecimal");
      if (!half) bytes += '\0';
      bytes.back() = static_cast<char>(static_cast<uint8_t>(bytes.back()) * 16U + digit);
      half = !half;
    }
  }
  if (half) refuse("the number of hexadecimal digits is odd");
  return bytes;
}

std::string parse_field(char field, std::string_view text, NameView origin) {
  switch (field) {
    case '4':
    case '6': {
      std::string address(field == '4' ? 4 : 16, 0);
      if (text.find('\0') != text.npos ||
          inet_pton(field == '4' ? AF_INET : AF_INET6, std::string(text).c_str(), address.data()) != 1)
        refuse(cited(text) + " is not an IPv" + field + " address");
      return address;
    }
    case 'n':
      return parse_name(text, origin);
    case 't':
      return number_bytes(parse_seconds(text, UINT32_MAX), 4);
    case 'w':
      if (text.empty() || !std::ranges::all_of(text, [](char c) {
            return is_digit(c) || (lower(c) >= 'a' && lower(c) <= 'z');
          }))
        refuse("the tag " + cited(text) + " must have only letters and digits");
      return counted(text);
    case 'c':
    case 'C':
      return counted(unescaped(text));
    case 'r':
      return unescaped(text);
    default:
      return number_bytes(parse_number(text, UINT32_MAX >> (32 - 8 * number_size(field))),
                          number_size(field));
  }
}

std::string in_quotes(std::string_view bytes) {
  std::string text = "\"";
  for (const char byte : bytes) {
    if (byte == '"' || byte == '\\') text += '\\';
    if (byte >= ' ' && byte <= '~') {
      text += byte;
    } else {
      append_escape(text, byte);
    }
  }
  return text + '"';
}

// Removes the field from `data`.
std::string field_text(char field, std::string_view& data) {
  const auto take = [&](size_t size) {
    const std::string_view taken = data.substr(0, size);
    data.remove_prefix(size);
    return taken;
  };
  switch (field) {
    case '4':
    case '6': {
      std::array<char, INET6_ADDRSTRLEN> text{};
      return inet_ntop(field == '4' ? AF_INET : AF_INET6, take(data.size()).data(), text.data(), text.size());
    }
    case 'n':
      return name_text(take(leading_name(data).size()));
    case 'w':
      return std::string(take(read_number(take(1))));
    case 'c':
    case 'C':
      return in_quotes(take(read_number(take(1))));
    case 'r':
      return in_quotes(take(data.size()));
    case 'X':
      return hex_text(take(data.size()));
    default:
      return std::to_string(read_number(take(number_size(field))));
  }
}

}  // namespace

void RecordSet::sort() {
  std::ranges::sort(values);
  values.erase(std::unique(values.begin(), values.end()), values.end());
}

void RecordSet::check() {
  sort();
  if (values.empty()) refuse("give at least one value");
  if (values.size() > 1 && (type == Type::kCname || type == Type::kSoa))
    refuse("a name can have only one " + type_text(type));
  size_t bytes = 0;
  for (const std::string& value : values) bytes += kRecordOverheadBytes + value.size();
  if (bytes > kSetBytesMax) {
    refuse("the " + type_text(type) + " records of one name come to " + std::to_string(bytes) +
           " bytes; at most " + std::to_string(kSetBytesMax));
  }
}

void check_alias(NameView name, const std::map<Type, RecordSet>& sets) {
  if (sets.size() > 1 && sets.contains(Type::kCname))
    refuse(name_text(name) + " cannot have both a CNAME and other records; delete one of them");
}

Type parse_type(std::string_view text) {
  for (const Syntax& syntax : kSyntaxes) {
    if (same_word(text, syntax.name)) return Type{syntax.type};
  }
  if (text.size() > 4 && same_word(text.substr(0, 4), "TYPE")) {
    const uint32_t number = parse_number(text.substr(4), UINT16_MAX);
    // These would need their own processing: DNAME, OPT, RRSIG, NSEC, NSEC3, and the types of questions.
    constexpr std::array<uint32_t, 6> kSpecial = {0, 39, 41, 46, 47, 50};
    if (std::ranges::count(kSpecial, number) == 0 && (number < 128 || number > 255))
      return static_cast<Type>(number);
  }
  std::string known;
  for (const Syntax& syntax : kSyntaxes) known += std::string(syntax.name) + ", ";
  refuse("the type " + cited(text) + " is not supported; use " + known + "or TYPEnnn");
}

std::string type_text(Type type) {
  const Syntax* syntax = syntax_of(type);
  return syntax ? std::string(syntax->name) : "TYPE" + std::to_string(static_cast<uint16_t>(type));
}

std::string parse_value(Type type, std::span<const Token> words, NameView origin) {
  const Syntax* syntax = syntax_of(type);
  const bool generic = !words.empty() && words[0].text == "\\#" && !words[0].quoted;  // RFC 3597
  const auto misused = [&] {
    refuse("one " + type_text(type) + " value has the form `" +
           std::string(syntax ? syntax->usage : "\\# LENGTH HEX") + "`");
  };
  if (!syntax) {
    if (!generic || words.size() < 2) misused();
    std::string data = parse_hex(words.subspan(2));
    if (data.size() != parse_number(words[1].text, UINT16_MAX)) misused();
    return data;
  }
  const std::string_view fields = syntax->fields;
  const bool open_ended = fields.ends_with('C') || fields.ends_with('X');
  if (generic || words.size() < fields.size() || (words.size() > fields.size() && !open_ended)) misused();
  std::string data;
  for (size_t i = 0; i < words.size(); ++i) {
    const char field = fields[std::min(i, fields.size() - 1)];
    if (field == 'X') return data + parse_hex(words.subspan(i));
    data += parse_field(field, words[i].text, origin);
  }
  return data;
}

std::string parse_value(Type type, std::string_view text) {
  if (type == Type::kTxt && !text.starts_with('"')) {
    std::string data;
    for (size_t at = 0; at == 0 || at < text.size(); at += kStringBytesMax)
      data += counted(text.substr(at, kStringBytesMax));
    return data;
  }
  Tokenizer tokenizer(text);
  const std::vector<Token> words = tokenizer.entry();
  if (!tokenizer.done()) refuse("the value " + cited(text) + " has several lines");
  const char* const end = words.empty() ? text.data() : std::to_address(words.back().text.end());
  if (text.find(';', static_cast<size_t>(end - text.data())) != text.npos)
    refuse("the value " + cited(text) + " has a ; outside quotes");
  if (std::ranges::any_of(words, [](const Token& word) { return word.text == "@" && !word.quoted; }))
    refuse("only a zone file has @; write the whole name");
  return parse_value(type, words, kRoot);
}

std::string value_text(Type type, std::string_view data) {
  const Syntax* syntax = syntax_of(type);
  if (!syntax) return "\\# " + std::to_string(data.size()) + (data.empty() ? "" : " ") + hex_text(data);
  std::string text;
  for (const char field : syntax->fields) text += ' ' + field_text(field, data);
  while (!data.empty()) text += ' ' + field_text('C', data);
  return text.substr(1);
}

RecordSet default_soa(NameView zone) {
  const std::string host = name_text(zone);
  const std::string mailbox = zone == kRoot || zone.size() > 240 ? host : "hostmaster." + host;
  return {Type::kSoa, kTtlDefault, {parse_value(Type::kSoa, host + " " + mailbox + " 0 1h 10m 1w 5")}};
}

NameView host_of(Type type, std::string_view data) {
  if (type == Type::kNs) return data;
  if (type == Type::kMx) return data.substr(2);
  return type == Type::kSrv ? data.substr(6) : NameView();
}

std::string hex_text(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    text += kHexDigits[static_cast<uint8_t>(byte) / 16];
    text += kHexDigits[static_cast<uint8_t>(byte) % 16];
  }
  return text;
}

}  // namespace dns
