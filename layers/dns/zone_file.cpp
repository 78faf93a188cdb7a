#include "layers/dns/zone_file.hpp"

#include <algorithm>
#include <aspen/error.hpp>
#include <optional>

namespace dns {
namespace {

constexpr size_t kFileWarningsMax = 16;

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(words, [&](std::string_view one) { return same_word(one, word); });
}

// Removes the text up to the separator, and that too.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

// `format` is the OFFSET[,WIDTH[,BASE]] of $GENERATE.
std::string counter_text(int64_t counter, std::string_view format) {
  const bool negative = format.starts_with('-');
  format.remove_prefix(negative || format.starts_with('+') ? 1 : 0);
  counter += (negative ? -1 : 1) * int64_t{parse_number(take_until(format, ','), INT32_MAX)};
  const size_t width = format.empty() ? 0 : parse_number(take_until(format, ','), kNameBytesMax);
  if (counter < 0 || !is_among(format, {"", "d", "o", "x"}))
    refuse("$GENERATE needs numbers from 0 on, and the base d, o, x or X");
  const int base = same_word(format, "x") ? 16 : same_word(format, "o") ? 8 : 10;
  std::string text;
  for (; counter > 0 || text.size() < std::max<size_t>(width, 1); counter /= base)
    text.insert(0, 1, (format == "X" ? "0123456789ABCDEF" : "0123456789abcdef")[counter % base]);
  return text;
}

std::string with_counter(std::string_view pattern, int64_t counter) {
  std::string text;
  while (!pattern.empty()) {
    if (pattern.starts_with('\\') || pattern.starts_with("$$")) {
      text += {'\\', take_bytes(pattern, 2)[1]};
    } else if (pattern.starts_with("${")) {
      text += counter_text(counter, take_until(pattern, '}').substr(2));
    } else {
      const std::string_view letter = take_bytes(pattern, 1);
      text += letter == "$" ? std::to_string(counter) : letter;
    }
  }
  return text;
}

class ZoneFileReader {
 public:
  explicit ZoneFileReader(NameView zone) : zone_(zone), origin_(zone), owner_(zone) {}

  void read(Words words, bool indented) {
    if (words.empty()) return;
    if (words[0].text.starts_with('$')) return directive(words);
    if (!indented) owner_ = parse_name(words[0].text, origin_);
    record(words.subspan(indented ? 0 : 1));
  }

  ZoneFile file;

 private:
  // Whether the zone's name was written without its final dot, and so was appended to itself.
  bool repeats_zone(NameView name) const { return zone_ != kRoot && is_within(name, doubled_); }

  void directive(Words words) {
    if (same_word(words[0].text, "$GENERATE")) return generate(words.subspan(1));
    if (!is_among(words[0].text, {"$ORIGIN", "$TTL"}))
      refuse(cited(words[0].text) + " is not supported; write out its records");
    if (words.size() != 2) refuse(cited(words[0].text) + " takes one value");
    if (same_word(words[0].text, "$TTL")) {
      default_ttl_ = parse_seconds(words[1].text, kTtlMax);
    } else if (origin_ = parse_name(words[1].text, origin_); origin_ == doubled_ && file.records.empty()) {
      origin_ = zone_;
    }
  }

  void generate(Words words) {
    if (words.size() < 4) refuse("write `$GENERATE FIRST-LAST[/STEP] NAME [TTL] TYPE VALUE`");
    std::string_view range = words[0].text;
    const int64_t first = parse_number(take_until(range, '-'), INT32_MAX);
    const int64_t last = parse_number(take_until(range, '/'), INT32_MAX);
    const int64_t step = range.empty() ? 1 : parse_number(range, INT32_MAX);
    if (first > last || step == 0) refuse("the range " + cited(words[0].text) + " is empty");
    for (int64_t counter = first; counter <= last; counter += step) {
      std::string line;
      for (const Token& word : words.subspan(2)) line += with_counter(word.text, counter) + ' ';
      owner_ = parse_name(with_counter(words[1].text, counter), origin_);
      generated_bytes_ += owner_.size() + line.size() + kRecordOverheadBytes;
      if (generated_bytes_ > kZoneFileBytesMax) refuse("$GENERATE makes more than 16 MiB of records");
      record(Tokenizer(line).entry());
    }
  }

  // Removes what precedes the type, and returns the TTL among it.
  std::optional<uint32_t> take_ttl(Words& words) {
    std::optional<uint32_t> ttl;
    for (; !words.empty(); words = words.subspan(1)) {
      const std::string_view word = words[0].text;
      if (!ttl && !word.empty() && is_digit(word[0])) {
        ttl = last_ttl_ = parse_seconds(word, kTtlMax);
      } else if (is_among(word, {"CH", "HS"})) {
        refuse("only the class IN is supported");
      } else if (!is_among(word, {"IN", "CLASS1"}) && !word.starts_with("[AGE:")) {
        return ttl;
      }
    }
    refuse("a record has the form `NAME [TTL] [IN] TYPE VALUE`");
  }

  bool skips(std::string_view type) {
    if (!is_within(owner_, zone_)) {
      const std::string cause = name_text(owner_) + " is outside the zone " + name_text(zone_);
      if (!minimum_) refuse(cause);  // without the zone's SOA, it may be the wrong file
      file.warn("skipped: " + cause);
    } else if (is_among(type, {"RRSIG", "NSEC", "NSEC3", "NSEC3PARAM"})) {
      file.warn(
          "skipped: DNSSEC's signatures; the zone is served unsigned, so remove its DS from its parent");
    } else if (is_among(type, {"WINS", "WINSR"})) {
      file.warn("skipped: the WINS settings of Windows");
    } else {
      return false;
    }
    return true;
  }

  uint32_t implied_ttl() {
    if (!default_ttl_ && minimum_ && minimum_ != last_ttl_)
      file.warn("there is no $TTL, so a record without a TTL gets the previous one, not the SOA's minimum");
    return default_ttl_.value_or(last_ttl_.value_or(kTtlDefault));
  }

  void record(Words words) {
    const std::optional<uint32_t> own_ttl = take_ttl(words);
    if (skips(words[0].text)) return;
    const Type type = parse_type(words[0].text);
    std::string value = parse_value(type, words.subspan(1), origin_);
    if (type == Type::kSoa) {
      if (owner_ == doubled_) owner_ = zone_;
      if (owner_ != zone_) refuse("the SOA is not that of the zone " + name_text(zone_));
      minimum_ = std::min(read_number(value.substr(value.size() - 4)), kTtlMax);
      if (!default_ttl_ && !last_ttl_) default_ttl_ = minimum_;
    }
    if (type == Type::kCname && owner_ == zone_)
      refuse("the zone's own name cannot have a CNAME; write its A and AAAA records");
    for (const NameView name : {NameView(owner_), type == Type::kCname ? value : host_of(type, value)}) {
      if (repeats_zone(name))
        file.warn(name_text(name) + " has the zone's name twice; is a final dot missing?");
    }
    const uint32_t ttl = own_ttl ? *own_ttl : implied_ttl();
    auto& sets = file.records[owner_];
    RecordSet& set = sets.try_emplace(type, RecordSet{type, ttl}).first->second;
    set.ttl = std::min(set.ttl, ttl);
    set.values.push_back(std::move(value));
    if (type == Type::kCname || type == Type::kSoa) set.check();
    check_alias(owner_, sets);
  }

  const NameView zone_;
  const Name doubled_ = Name(zone_.substr(0, zone_.size() - 1)) + Name(zone_);
  Name origin_, owner_;
  std::optional<uint32_t> default_ttl_, last_ttl_;
  std::optional<uint32_t> minimum_;  // of the SOA, once it is read
  size_t generated_bytes_ = 0;
};

void append_set(std::string& text, NameView name, const RecordSet& set) {
  const std::string start =
      name_text(name) + ' ' + std::to_string(set.ttl) + " IN " + type_text(set.type) + ' ';
  for (const std::string& value : set.values) text += start + value_text(set.type, value) + '\n';
}

}  // namespace

void ZoneFile::warn(const std::string& message) {
  if (warnings.size() < kFileWarningsMax && std::ranges::count(warnings, message) == 0)
    warnings.push_back(message);
}

ZoneFile parse_zone_file(std::string_view text, NameView zone) {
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
  for (auto& [name, sets] : reader.file.records) {
    try {
      for (auto& [type, set] : sets) set.check();
    } catch (const aspen::Error& error) {
      refuse(name_text(name) + ": " + error.what());
    }
  }
  return std::move(reader.file);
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
