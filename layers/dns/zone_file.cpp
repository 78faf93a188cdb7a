#include "layers/dns/zone_file.hpp"

#include <algorithm>
#include <aspen/error.hpp>
#include <optional>

namespace dns {
namespace {

class ZoneFileReader {
 public:
  explicit ZoneFileReader(NameView zone) : zone_(zone), origin_(zone) {}

  void read(std::span<const Token> words, bool indented) {
    if (words.empty()) return;
    if (words[0].text.starts_with('$')) return directive(words);
    if (!indented) {
      owner_ = parse_name(words[0].text, origin_);
      if (!is_within(owner_, zone_)) refuse(name_text(owner_) + " is outside the zone " + name_text(zone_));
      words = words.subspan(1);
    }
    if (owner_.empty()) refuse("the first record has no name; remove the white space before it");
    record(words);
  }

  Records records;

 private:
  void directive(std::span<const Token> words) {
    const bool origin = same_word(words[0].text, "$ORIGIN");
    if (!origin && !same_word(words[0].text, "$TTL"))
      refuse(cited(words[0].text) + " is not supported; write out its records");
    if (words.size() != 2) refuse(cited(words[0].text) + " takes one value");
    if (origin) {
      origin_ = parse_name(words[1].text, origin_);
    } else {
      default_ttl_ = parse_seconds(words[1].text, kTtlMax);
    }
  }

  void record(std::span<const Token> words) {
    std::optional<uint32_t> own_ttl;
    for (bool has_class = false; !words.empty(); words = words.subspan(1)) {
      const std::string_view word = words[0].text;
      if (!own_ttl && !word.empty() && is_digit(word[0])) {
        own_ttl = last_ttl_ = parse_seconds(word, kTtlMax);
      } else if (same_word(word, "CH") || same_word(word, "HS")) {
        refuse("only the class IN is supported");
      } else if (!same_word(word, "IN") || std::exchange(has_class, true)) {
        break;
      }
    }
    if (words.empty()) refuse("a record has the form `NAME [TTL] [IN] TYPE VALUE`");
    const Type type = parse_type(words[0].text);
    if (type == Type::kSoa && owner_ != zone_) refuse("the SOA is not that of the zone " + name_text(zone_));
    if (type == Type::kCname && owner_ == zone_) refuse("the zone's own name cannot have a CNAME");
    const uint32_t ttl = own_ttl.value_or(default_ttl_.value_or(last_ttl_));
    auto& sets = records[owner_];
    RecordSet& set = sets.try_emplace(type, RecordSet{type, ttl}).first->second;
    set.ttl = std::min(set.ttl, ttl);
    set.values.push_back(parse_value(type, words.subspan(1), origin_));
    if (type == Type::kCname || type == Type::kSoa) set.check();
    check_alias(owner_, sets);
  }

  const NameView zone_;
  Name origin_, owner_;
  std::optional<uint32_t> default_ttl_;
  uint32_t last_ttl_ = kTtlDefault;
};

void append_set(std::string& text, NameView name, const RecordSet& set) {
  const std::string start =
      name_text(name) + ' ' + std::to_string(set.ttl) + " IN " + type_text(set.type) + ' ';
  for (const std::string& value : set.values) text += start + value_text(set.type, value) + '\n';
}

}  // namespace

Records parse_zone_file(std::string_view text, NameView zone) {
  if (text.size() > kZoneFileBytesMax) refuse("a zone file has at most 16 MiB; import it in parts");
  ZoneFileReader reader(zone);
  for (Tokenizer tokenizer(text); !tokenizer.done();) {
    const size_t line = tokenizer.line();
    const bool indented = tokenizer.indented();
    try {
      reader.read(tokenizer.entry(), indented);
    } catch (const aspen::Error& error) {
      refuse("line " + std::to_string(line) + ": " + error.what());
    }
  }
  for (auto& [name, sets] : reader.records) {
    try {
      for (auto& [type, set] : sets) set.check();
    } catch (const aspen::Error& error) {
      refuse(name_text(name) + ": " + error.what());
    }
  }
  return std::move(reader.records);
}

std::string zone_file_text(const Records& records, NameView zone) {
  std::string apex, rest;
  for (const auto& [name, sets] : records) {
    if (sets.contains(Type::kSoa)) append_set(apex, name, sets.at(Type::kSoa));
    for (const auto& [type, set] : sets) {
      if (type != Type::kSoa) append_set(name == zone ? apex : rest, name, set);
    }
  }
  return apex + rest;
}

}  // namespace dns
