#include "layers/offsite/formats.hpp"

#include <charconv>
#include <cstring>

namespace offsite {
namespace {

constexpr string_view kIdShape = "99999999-99999999T999999Z-ffffffff";
constexpr size_t kNumberDigits = 8;
constexpr const char* kIdTime = "%Y%m%dT%H%M%SZ";

}  // namespace

inline void to_json(Json& json, const Extent& extent) {
  json = {extent.pack, extent.offset, extent.length};
}
inline void from_json(const Json& json, Extent& extent) {
  extent = {json.at(0), json.at(1), json.at(2)};
}
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(File, name, extents)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Lineage, network_id, revision, history, parent_history, history_since)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Recipe, omitted_count, consistent, outside_blobs, confirmed, finished_ms,
                                   period_ns, packs, files)

string next_id(const string& newest, int64_t now_ms) {
  const string number = std::to_string(newest.empty() ? 1 : std::stoul(newest) + 1);
  if (number.size() > kNumberDigits)
    fail(Code::kLimitExceeded, "the repository has no more ids; use a new path");
  return string(kNumberDigits - number.size(), '0') + number + '-' + time_text(now_ms, kIdTime) + '-' +
         layers::random_hex(4);
}

bool is_id(string_view text) {
  return std::ranges::equal(text, kIdShape, [](unsigned char c, unsigned char shape) {
    if (shape == 'f') return std::isxdigit(c) != 0;
    return shape == '9' ? std::isdigit(c) != 0 : c == shape;
  });
}

string id_in(const string& name) {
  const string id = name.substr(0, name.find('.'));
  return is_id(id) && name.find('/') == string::npos ? id : "";
}

int64_t began_ms(const string& id) {
  return std::max<int64_t>(1, parse_time_ms(id.substr(kNumberDigits + 1), kIdTime));
}

uint64_t File::bytes() const {
  uint64_t sum = 0;
  for (const Extent& extent : extents) sum += extent.length;
  return sum;
}

uint64_t Recipe::bytes() const {
  uint64_t sum = 0;
  for (const File& file : files) sum += file.bytes();
  return sum;
}

void Recipe::for_each_extent(const std::function<void(const Extent&)>& visit) const {
  for (const std::vector<File>* list : {&files, &outside_lists}) {
    for (const File& file : *list) std::ranges::for_each(file.extents, visit);
  }
}

std::optional<Lineage> Lineage::decode(string_view start) try {
  const size_t end = start.find(",\n");
  if (end == string::npos) return std::nullopt;
  return Json::parse(string(start.substr(0, end)) + '}').get<Lineage>();
} catch (const Json::exception&) {
  return std::nullopt;
}

// One JSON object on two lines.
string Recipe::encode() const {
  string first = Json(static_cast<const Lineage&>(*this)).dump();
  first.back() = ',';
  Json rest = *this;
  if (stores) rest["stores"] = *stores;
  rest["outside_lists"] = outside_lists;
  rest["starts_ms"] = starts_ms;
  return first + '\n' + rest.dump().substr(1);
}

std::optional<Recipe> Recipe::decode(string_view bytes) try {
  const Json json = Json::parse(bytes);
  auto recipe = json.get<Recipe>();
  static_cast<Lineage&>(recipe) =
      json.contains("history") ? json.get<Lineage>() : Lineage{json.at("network_id"), json.at("revision")};
  if (json.contains("stores")) recipe.stores = json["stores"].get<aspen::Strings>();
  recipe.outside_lists = json.value("outside_lists", std::vector<File>());
  recipe.starts_ms = json.value("starts_ms", std::vector<int64_t>());
  const auto fits = [&](const Extent& extent) {
    return extent.pack < recipe.packs.size() && extent.length > 0 &&
           uint64_t{extent.offset} + extent.length <= kObjectBytesMax;
  };
  const auto is_valid = [&](const File& file) {
    return file.name.find_first_of("/\n") == string::npos && file.bytes() <= kObjectBytesMax &&
           std::ranges::all_of(file.extents, fits);
  };
  if (!std::ranges::all_of(recipe.files, is_valid) || !std::ranges::all_of(recipe.outside_lists, is_valid) ||
      std::ranges::any_of(recipe.starts_ms, [](int64_t start) { return start < 0 || start > INT64_MAX / 4; }))
    return std::nullopt;
  if (std::ranges::any_of(recipe.packs, [](const string& pack) { return id_in(pack).empty(); }))
    return std::nullopt;
  return recipe;
} catch (const Json::exception&) {
  return std::nullopt;
}

std::optional<MovedBlobs> decode_moved_blobs(string_view bytes) try {
  return Json::parse(bytes).get<MovedBlobs>();
} catch (const Json::exception&) {
  return std::nullopt;
}

void append_to_index(string& index, const Digest& digest, uint32_t length) {
  index.append(digest.begin(), digest.end());
  for (unsigned shift = 0; shift < 32; shift += 8) index += static_cast<char>(length >> shift);
}

std::optional<std::vector<Indexed>> decode_index(string_view bytes, uint32_t pack) {
  constexpr size_t kEntryBytes = sizeof(Digest) + 4;
  if (bytes.empty() || bytes.size() % kEntryBytes != 0) return std::nullopt;
  std::vector<Indexed> records(bytes.size() / kEntryBytes);
  uint32_t offset = 0;
  for (Indexed& record : records) {
    std::memcpy(record.digest.data(), bytes.data(), sizeof(Digest));
    record.extent = {pack, offset, load_u32(bytes.substr(sizeof(Digest)))};
    if (record.extent.length > kObjectBytesMax - offset) return std::nullopt;
    offset += record.extent.length;
    bytes.remove_prefix(kEntryBytes);
  }
  return records;
}

std::optional<TarHeader> TarHeader::decode(string_view block) {
  constexpr size_t kNameBytes = 100, kSizeAt = 124, kSizeEnd = 135;
  if (block.size() != kTarBlockBytes) return std::nullopt;
  TarHeader header{string(block.substr(0, std::min(block.find('\0'), kNameBytes)))};
  const bool sized =
      std::from_chars(&block[kSizeAt], &block[kSizeEnd], header.bytes, 8).ptr == &block[kSizeEnd];
  return sized && header.bytes <= kObjectBytesMax ? std::optional(header) : std::nullopt;
}

}  // namespace offsite
