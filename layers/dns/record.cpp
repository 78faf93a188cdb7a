#include "layers/dns/record.hpp"

#include <algorithm>
#include <array>
#include <aspen/error.hpp>

namespace dns {
namespace {

// `fields` has a letter of field.hpp for each field.
struct Syntax {
  uint16_t type;
  std::string_view name, fields, usage;
};

constexpr size_t kStoredByName = 14;  // the first of kSyntaxes
constexpr auto kSyntaxes = std::to_array<Syntax>({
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
    {39, "DNAME", "n", "NAME"},
    {7, "MB", "n", "HOST"},
    {8, "MG", "n", "MAILBOX"},
    {9, "MR", "n", "MAILBOX"},
    {13, "HINFO", "cc", "CPU SYSTEM"},
    {14, "MINFO", "nn", "MAILBOX MAILBOX"},
    {17, "RP", "nn", "MAILBOX NAME"},
    {18, "AFSDB", "sn", "SUBTYPE HOST"},
    {21, "RT", "sn", "PREFERENCE HOST"},
    {25, "KEY", "sbaB", "FLAGS PROTOCOL ALGORITHM BASE64"},
    {29, "LOC", "L", "LATITUDE LONGITUDE ALTITUDE"},
    {36, "KX", "sn", "PREFERENCE HOST"},
    {37, "CERT", "ksaB", "TYPE TAG ALGORITHM BASE64"},
    {43, "DS", "sabX", "TAG ALGORITHM TYPE HEX"},
    {48, "DNSKEY", "sbaB", "FLAGS PROTOCOL ALGORITHM BASE64"},
    {49, "DHCID", "B", "BASE64"},
    {53, "SMIMEA", "bbbX", "USAGE SELECTOR TYPE HEX"},
    {59, "CDS", "sabX", "TAG ALGORITHM TYPE HEX"},
    {60, "CDNSKEY", "sbaB", "FLAGS PROTOCOL ALGORITHM BASE64"},
    {61, "OPENPGPKEY", "B", "BASE64"},
    {63, "ZONEMD", "lbbX", "SERIAL SCHEME ALGORITHM HEX"},
    {64, "SVCB", "snP", "PRIORITY HOST [KEY=VALUE]..."},
    {65, "HTTPS", "snP", "PRIORITY HOST [KEY=VALUE]..."},
    {99, "SPF", "C", "TEXT"},
    {256, "URI", "ssr", "PRIORITY WEIGHT URI"},
});

const Syntax* syntax_of(Type type) {
  const auto found = std::ranges::find(kSyntaxes, static_cast<uint16_t>(type), &Syntax::type);
  return found == kSyntaxes.end() ? nullptr : &*found;
}

bool is_stored_by_name(Type type) {
  const Syntax* syntax = syntax_of(type);
  return syntax != nullptr && syntax < kSyntaxes.data() + kStoredByName;
}

std::string generic_type_text(Type type) {
  return "TYPE" + std::to_string(static_cast<uint16_t>(type));
}

std::string generic_text(std::string_view data) {
  return "\\# " + std::to_string(data.size()) + (data.empty() ? "" : " ") + hex_text(data);
}

std::string fields_text(const Syntax& syntax, std::string_view data) {
  std::string text;
  for (const char field : syntax.fields) {
    if (field != 'P' || !data.empty()) text += ' ' + field_text(field, data);
  }
  while (!data.empty() && syntax.fields == "C") text += ' ' + field_text('C', data);
  if (!data.empty()) refuse("the data is too long for its type");
  return text.substr(1);
}

}  // namespace

void RecordSet::sort() {
  std::ranges::sort(values);
  values.erase(std::unique(values.begin(), values.end()), values.end());
}

void RecordSet::check() {
  sort();
  if (values.empty()) refuse("give at least one value");
  if (values.size() > 1 && (type == Type::kCname || type == Type::kDname || type == Type::kSoa))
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
    // These would need their own processing: OPT, RRSIG, NSEC, NSEC3, and the types of questions.
    constexpr std::array<uint32_t, 5> kSpecial = {0, 41, 46, 47, 50};
    if (std::ranges::count(kSpecial, number) == 0 && (number < 128 || number > 255))
      return static_cast<Type>(number);
  }
  if (same_word(text, "ALIAS") || same_word(text, "ANAME") || same_word(text, "AWS"))
    refuse("a provider's alias is not supported; write its A and AAAA records, or a CNAME");
  refuse("the type " + cited(text) + " is not supported; write a rare type as `TYPEnnn \\# LENGTH HEX`");
}

std::string type_text(Type type) {
  const Syntax* syntax = syntax_of(type);
  return syntax ? std::string(syntax->name) : generic_type_text(type);
}

std::string stored_type_text(Type type) {
  return is_stored_by_name(type) ? type_text(type) : generic_type_text(type);
}

std::string parse_value(Type type, Words words, Origin origin) {
  const Syntax* syntax = syntax_of(type);
  const bool generic = !words.empty() && words[0].text == "\\#" && !words[0].quoted;  // RFC 3597
  const auto misused = [&] {
    refuse("one " + type_text(type) + " value has the form `" +
           std::string(syntax ? syntax->usage : "\\# LENGTH HEX") + "`");
  };
  if (!syntax || generic) {
    if (!generic || words.size() < 2) misused();
    const std::string data = parse_last_field('X', words.subspan(2));
    if (data.size() != parse_number(words[1].text, UINT16_MAX)) misused();
    return syntax && is_stored_by_name(type) ? parse_value(type, fields_text(*syntax, data)) : data;
  }
  const std::string_view fields = syntax->fields;
  const bool open_ended = lower(fields.back()) != fields.back();
  if (words.size() < fields.size() - (fields.ends_with('P') ? 1 : 0) ||
      (words.size() > fields.size() && !open_ended))
    misused();
  std::string data;
  for (size_t i = 0; i < fields.size(); ++i) {
    data += open_ended && i + 1 == fields.size() ? parse_last_field(fields[i], words.subspan(i))
                                                 : parse_field(fields[i], words[i].text, origin);
  }
  return data;
}

std::string parse_value(Type type, std::string_view text) {
  if ((type == Type::kTxt || (type == Type::kSpf && !text.starts_with("\\#"))) && !text.starts_with('"'))
    return counted_parts(text);
  Tokenizer tokenizer(text);
  const std::vector<Token> words = tokenizer.entry();
  if (!tokenizer.done()) refuse("the value " + cited(text) + " has several lines");
  const char* const end = words.empty() ? text.data() : std::to_address(words.back().text.end());
  if (text.find(';', static_cast<size_t>(end - text.data())) != text.npos)
    refuse("the value " + cited(text) + " has a ; outside quotes");
  if (std::ranges::any_of(words, [](const Token& word) { return word.text == "@" && !word.quoted; }))
    refuse("only a zone file has @; write the whole name");
  return parse_value(type, words, Origin());
}

std::string value_text(Type type, std::string_view data) {
  const Syntax* syntax = syntax_of(type);
  if (!syntax) return generic_text(data);
  try {
    // Data that was given as hexadecimal may not fit its type.
    const std::string text = fields_text(*syntax, data);
    return is_stored_by_name(type) || parse_value(type, text) == data ? text : generic_text(data);
  } catch (const aspen::Error&) {
    return generic_text(data);
  }
}

std::string stored_value_text(Type type, std::string_view data) {
  return is_stored_by_name(type) ? value_text(type, data) : generic_text(data);
}

RecordSet default_soa(NameView zone) {
  const std::string host = name_text(zone);
  const std::string mailbox = zone == kRoot || zone.size() > 240 ? host : "hostmaster." + host;
  return {Type::kSoa, kTtlDefault, {parse_value(Type::kSoa, host + " " + mailbox + " 0 1h 10m 1w 5")}};
}

RecordSet default_servers(const RecordSet& soa) {
  return {Type::kNs, soa.ttl, {Name(leading_name(soa.values.front()))}};
}

NameView host_of(Type type, std::string_view data) {
  if (type == Type::kNs) return data;
  if (type == Type::kMx) return data.substr(2);
  return type == Type::kSrv ? data.substr(6) : NameView();
}

}  // namespace dns
