#include "core/kv/extractor.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "core/base/utf8.h"
#include "core/kv/index_limits.h"
#include "core/kv/json_scalars.h"
#include "core/kv/tuple.h"

namespace aspen::kv {
namespace {

constexpr BytesView kKnown =
    "json:POINTER, number:POINTER (RFC 6901, empty or beginning with /), tuple:N, value";

std::unexpected<Error> unknown(BytesView text) {
  return fail(Code::INVALID_ARGUMENT, "the extractor \"{}\" is unknown; there are {}", text, kKnown);
}

// RFC 6901 section 3.
Result<std::vector<std::string>> parse_pointer(BytesView pointer, BytesView text) {
  std::vector<std::string> tokens;
  if (!pointer.empty() && pointer[0] != '/') return unknown(text);
  for (size_t i = 0; i < pointer.size(); ++i) {
    if (pointer[i] == '/') {
      tokens.emplace_back();
    } else if (pointer[i] != '~') {
      tokens.back().push_back(pointer[i]);
    } else if (BytesView escaped = pointer.substr(i, 2); escaped == "~0" || escaped == "~1") {
      tokens.back().push_back(pointer[++i] == '0' ? '~' : '/');
    } else {
      return fail(Code::INVALID_ARGUMENT, "the extractor \"{}\" has a ~ that is neither ~0 nor ~1", text);
    }
  }
  return tokens;
}

Tuple items_of_tuple(BytesView value, size_t item) {
  Result<Tuple> tuple = unpack(value);
  if (!tuple || item >= tuple->size()) return {};
  if (const Tuple* elements = (*tuple)[item].get<Tuple>()) return *elements;
  return {std::move((*tuple)[item])};
}

// A text may be too long to pack.
void shorten_text(TupleItem& item) {
  const Text* text = item.get<Text>();
  size_t size = limits::kIndexValueBytesMax;
  if (text == nullptr || text->utf8.size() <= size) return;
  while (size < text->utf8.size() && (text->utf8[size] & 0xc0) == 0x80) ++size;  // within a character
  item = TupleItem(Text{text->utf8.substr(0, size)});
}

// A scan takes 1 and 1.0 for one value, so it would list a record with both twice. The first one stays.
void drop_equal_numbers(Tuple& items) {
  const auto is_double = [](const TupleItem& item) { return item.get<double>() != nullptr; };
  if (items.size() < 2 || std::ranges::none_of(items, is_double)) return;
  std::set<long double> seen;
  Tuple kept;
  for (TupleItem& item : items) {
    std::optional<long double> number;
    if (const auto* small = item.get<int64_t>()) number = static_cast<long double>(*small);
    if (const auto* large = item.get<uint64_t>()) number = static_cast<long double>(*large);
    if (const auto* real = item.get<double>()) number = static_cast<long double>(*real);
    if (!number || seen.insert(*number).second) kept.push_back(std::move(item));
  }
  items = std::move(kept);
}

}  // namespace

Result<Extractor> Extractor::parse(BytesView text) {
  if (text.size() > limits::kExtractorBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the extractor is {} bytes; at most {}", text.size(),
                limits::kExtractorBytesMax);
  }
  if (!is_utf8(text)) return fail(Code::INVALID_ARGUMENT, "the extractor is not UTF-8");
  Extractor extractor;
  if (text == "value") return extractor;
  const size_t colon = text.find(':');
  if (colon == BytesView::npos) return unknown(text);
  const BytesView name = text.substr(0, colon), rest = text.substr(colon + 1);
  if (name == "json" || name == "number") {
    extractor.kind_ = name == "json" ? Kind::json : Kind::number;
    ASPEN_TRY(extractor.path_, parse_pointer(rest, text));
    return extractor;
  }
  if (name != "tuple") return unknown(text);
  extractor.kind_ = Kind::tuple;
  auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), extractor.item_);
  if (error != std::errc() || end != rest.data() + rest.size()) return unknown(text);
  return extractor;
}

std::vector<Bytes> Extractor::extract(BytesView value) const {
  return first_values(value, limits::kValueBytesMax).values;
}

Extractor::Stored Extractor::whole(BytesView key, BytesView value) const {
  Stored stored = first_values(value, limits::kIndexValuesMax);
  if (!stored.omits && stored.values.size() * key.size() <= limits::kIndexKeyBytesMax) return stored;
  return {{Bytes(kOmitted)}, true};
}

Extractor::Stored Extractor::cut(BytesView value) const {
  if (value.size() > limits::kCutIndexDocumentBytesMax) return {.omits = true};
  Stored stored = first_values(value, limits::kCutIndexValuesMax);
  const auto is_long = [](const Bytes& one) { return one.size() > limits::kCutIndexValueBytesMax; };
  stored.omits |= std::erase_if(stored.values, is_long) > 0;
  return stored;
}

Extractor::Stored Extractor::first_values(BytesView value, size_t count_max) const {
  Tuple items;
  switch (kind_) {
    case Kind::json:
    case Kind::number:
      if (std::optional<Tuple> found = json_scalars(value, path_, count_max + 1)) {
        items = *std::move(found);
      } else {
        items = json_scalars(repaired_json(value), path_, count_max + 1).value_or(Tuple());
        if (count_max == limits::kCutIndexValuesMax)
          return {.omits = !items.empty()};  // cut() repairs nothing
      }
      break;
    case Kind::tuple:
      items = items_of_tuple(value, item_);
      break;
    case Kind::whole:
      items.push_back(Blob{Bytes(value.substr(0, limits::kIndexValueBytesMax))});
      break;
  }
  const bool omits = items.size() > count_max;
  if (omits) items.resize(count_max);
  if (kind_ == Kind::json && count_max != limits::kCutIndexValuesMax) drop_equal_numbers(items);
  std::vector<Bytes> packed;
  for (TupleItem& item : items) {
    if (kind_ == Kind::number) {
      if (const auto* small = item.get<int64_t>()) {
        item = static_cast<double>(*small);
      } else if (const auto* large = item.get<uint64_t>()) {
        item = static_cast<double>(*large);
      } else if (item.get<double>() == nullptr) {
        continue;
      }
    }
    shorten_text(item);
    Result<Bytes> one = pack({std::move(item)});
    if (!one) continue;
    one->resize(std::min(one->size(), limits::kIndexValueBytesMax + 1));
    packed.push_back(*std::move(one));
  }
  std::ranges::sort(packed);
  const auto twice = std::ranges::unique(packed);
  packed.erase(twice.begin(), twice.end());
  return {std::move(packed), omits};
}

}  // namespace aspen::kv
