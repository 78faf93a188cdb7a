#include "layers/offsite/repository.hpp"

namespace offsite {
namespace {

constexpr const char* kMarker = "repository.json";
constexpr const char* kFormat = "aspen repository";
constexpr int kVersion = 1;
constexpr const char* kMarkerRemedy = "copy that file from a new repository with the same key";
constexpr std::chrono::seconds kDiscardTime(3);

}  // namespace

Repository::Repository(const Access& access, bool create, Stop stop)
    : place_(access.location.text()),
      seal_(access.seal),
      stop_(std::move(stop)),
      storage_(open_storage(access.location, access.load_profile, create)) {
  const std::optional<string> marker = find_marker(create);
  if (marker) {
    check_marker(*marker);
  } else if (list(kRecipes).empty()) {
    fail(Code::kNotFound, "there is no repository of backups at " + place_ + "; check the path");
  } else {
    fail(Code::kCorrupt, place_ + '/' + kMarker + " is missing; " + kMarkerRemedy);
  }
}

std::optional<string> Repository::find_marker(bool create) {
  if (auto marker = storage_->get(stop_, kMarker, {})) return marker;
  if (has("manifest.json"))
    fail(Code::kInvalidArgument,
         place_ + " is a plain backup, not a repository; " +
             (create ? "choose another path" : "name it as a local folder, without --key-file"));
  if (create && list(kRecipes).empty()) {
    const Json marker{{"format", kFormat},
                      {"version", kVersion},
                      {"id", layers::random_hex(4)},
                      {"key_check", seal_.key_check()}};
    storage_->put(stop_, kMarker, marker.dump() + '\n', IfPresent::kKeep);
  }
  return storage_->get(stop_, kMarker, {});
}

void Repository::check_marker(const string& text) {
  Json marker = Json::parse(text, nullptr, false);
  const bool ours = marker.is_object() && marker["format"] == kFormat && marker["version"].is_number();
  if (ours && marker["version"] > kVersion)
    fail(Code::kInvalidArgument, "a later release of aspen has made " + place_ + "; use that release");
  if (!ours || !marker["id"].is_string() || !marker["key_check"].is_string())
    fail(Code::kCorrupt, place_ + '/' + kMarker + " is damaged; " + kMarkerRemedy);
  id_ = marker["id"];
  const string check = marker["key_check"];
  if (check == seal_.key_check()) return;
  if (check.empty())
    fail(Code::kInvalidArgument,
         place_ + " is not encrypted; leave out --key-file, or use a new path for encrypted backups");
  if (seal_.key_check().empty())
    fail(Code::kInvalidArgument, place_ + " is encrypted; give its key with --key-file");
  fail(Code::kInvalidArgument,
       "wrong key for " + place_ + "; --key-file must name the key of its first backup");
}

Listing Repository::list(const string& folder) const {
  Listing listing;
  for (const Listed& object : storage_->list(stop_, folder)) {
    if (is_id(folder == kData ? id_in(object.name) : object.name)) listing.emplace(object.name, object);
  }
  return listing;
}

std::optional<string> Repository::read(const string& name) const {
  const std::optional<string> sealed = storage_->get(stop_, name, {});
  return sealed ? seal_.open(name, *sealed) : std::nullopt;
}

std::optional<Recipe> Repository::recipe(const string& id) const {
  const std::optional<string> bytes = read(kRecipes + id);
  return bytes ? Recipe::decode(*bytes) : std::nullopt;
}

std::optional<Lineage> Repository::lineage(const string& id) const {
  const string name = kRecipes + id;
  const std::optional<string> sealed = storage_->get(stop_, name, Range{0, seal_.sealed_block_bytes()});
  const std::optional<string> start = sealed ? seal_.open_blocks(name, 0, *sealed) : std::nullopt;
  if (!start) return std::nullopt;
  if (std::optional<Lineage> found = Lineage::decode(*start)) return found;
  return recipe(id);
}

string Repository::read_range(const string& name, Range range) const {
  const uint64_t first = range.offset / Seal::kBlockBytes, skipped = range.offset % Seal::kBlockBytes;
  const uint64_t blocks = (skipped + range.length - 1) / Seal::kBlockBytes + 1,
                 each = seal_.sealed_block_bytes();
  const std::optional<string> sealed = storage_->get(stop_, name, Range{first * each, blocks * each});
  if (!sealed)
    fail(Code::kCorrupt, place_ + '/' + name + " is missing; use another backup, and make a new one");
  std::optional<string> plain = seal_.open_blocks(name, first, *sealed);
  if (!plain || plain->size() < skipped + range.length)
    fail(Code::kCorrupt,
         place_ + '/' + name + " is damaged; use another backup, and make a new one with --full");
  plain->erase(0, skipped).resize(range.length);
  return *std::move(plain);
}

void Repository::write(const string& name, string_view bytes) {
  const string sealed = seal_.close(name, bytes);
  if (sealed.size() > kObjectBytesMax)
    fail(Code::kLimitExceeded, name + " would exceed 256 MiB; make a backup with --full");
  storage_->put(stop_, name, sealed, IfPresent::kReplace);
  sent_bytes_ += sealed.size();
}

void Repository::discard(const string& name) {
  std::stop_source late;
  const auto removal = std::async(std::launch::async, [&] { storage_->remove(late.get_token(), name); });
  removal.wait_for(kDiscardTime);
  late.request_stop();
}

string Repository::lost_pack(const Recipe& recipe, const Listing& data) const {
  std::vector<uint32_t> last_bytes(recipe.packs.size());
  recipe.for_each_extent([&](const Extent& extent) {
    last_bytes[extent.pack] = std::max(last_bytes[extent.pack], extent.offset + extent.length - 1);
  });
  for (size_t i = 0; i < recipe.packs.size(); ++i) {
    const string name = recipe.packs[i] + kPackSuffix;
    if (!data.contains(name) || data.at(name).bytes <= seal_.sealed_bytes(last_bytes[i])) return kData + name;
  }
  return "";
}

}  // namespace offsite
