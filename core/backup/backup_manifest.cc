#include "core/backup/backup_manifest.h"

#include <fmt/ranges.h>

#include <nlohmann/json.hpp>

namespace aspen::node {
namespace {

using Json = nlohmann::ordered_json;

constexpr const char* kFormat = "aspen backup";
constexpr std::string_view kChecksumDomain = "aspen/backup-manifest/1";

struct Counter {
  const char* name;
  uint64_t kv::SnapshotContents::* field;
};
constexpr Counter kCounters[] = {
    {"keys", &kv::SnapshotContents::keys},       {"key_bytes", &kv::SnapshotContents::key_bytes},
    {"leases", &kv::SnapshotContents::leases},   {"quotas", &kv::SnapshotContents::quotas},
    {"indexes", &kv::SnapshotContents::indexes}, {"sessions", &kv::SnapshotContents::sessions},
    {"rows", &kv::SnapshotContents::rows},       {"chunks", &kv::SnapshotContents::chunks},
    {"bytes", &kv::SnapshotContents::bytes},
};

Json head(const BackupManifest& manifest) {
  const bool raised = manifest.contents.cluster_version > kv::kClusterVersionFirst;
  const auto of_groups = [](const BackupFile& file) { return backup_part(file.name) == "program_groups"; };
  const auto of_members = [](const BackupFile& file) { return backup_part(file.name) == "restore"; };
  const bool fourth = std::ranges::any_of(manifest.files, of_members);
  const bool third = fourth || !manifest.consistent || manifest.omitted_count > 0 ||
                     std::ranges::any_of(manifest.files, of_groups);
  Json json = {{"format", kFormat},
               {"version", fourth   ? 4
                           : third  ? 3
                           : raised ? 2
                                    : 1},
               {"network_id", manifest.origin.network.to_string()},
               {"node_id", manifest.origin.node.to_string()},
               {"revision", manifest.contents.applied},
               {"term", manifest.origin.term},
               {"time_unix_ns", manifest.contents.time},
               {"compacted", manifest.contents.compacted}};
  for (const Counter& counter : kCounters) json[counter.name] = manifest.contents.*counter.field;
  if (raised || third) {
    json["cluster_version"] = manifest.contents.cluster_version;
    json["system_keys"] = manifest.contents.system_keys;
  }
  json["state"] = to_hex(manifest.contents.state);
  if (!third) return json;
  json["consistent"] = manifest.consistent;
  json["omitted_count"] = manifest.omitted_count;
  json["omitted"] = Json::array();
  for (const module::Omission& one : manifest.omitted)
    json["omitted"].push_back({{"kind", one.kind}, {"name", one.name}, {"reason", one.reason}});
  return json;
}

// Reads members of a document; remembers that one was not as it should be.
class Fields {
 public:
  explicit Fields(const Json& json) : json_(json) {}
  uint64_t number(const char* name) {
    auto found = json_.find(name);
    if (found != json_.end() && found->is_number_unsigned()) return found->get<uint64_t>();
    ok_ = false;
    return 0;
  }
  std::string text(const char* name) {
    auto found = json_.find(name);
    if (found != json_.end() && found->is_string()) return found->get<std::string>();
    ok_ = false;
    return "";
  }
  NodeId id(const char* name) {
    auto id = NodeId::parse(text(name));
    if (id) return *id;
    ok_ = false;
    return {};
  }
  Hash hash(const char* name) {
    Hash out{};
    std::string digits = text(name);
    auto value = [](char c) { return c >= 'a' ? c - 'a' + 10 : c - '0'; };
    ok_ = ok_ && digits.size() == 2 * out.size() &&
          digits.find_first_not_of("0123456789abcdef") == std::string::npos;
    for (size_t i = 0; ok_ && i < out.size(); ++i) {
      out[i] = static_cast<uint8_t>(16 * value(digits[2 * i]) + value(digits[2 * i + 1]));
    }
    return out;
  }
  bool ok() const { return ok_ && json_.is_object(); }

 private:
  const Json& json_;
  bool ok_ = true;
};

std::optional<BackupManifest> read(const Json& json) {
  BackupManifest manifest;
  Fields fields(json);
  manifest.origin = {fields.id("network_id"), fields.id("node_id"), fields.number("term")};
  manifest.contents.applied = fields.number("revision");
  manifest.contents.time = static_cast<WallNs>(fields.number("time_unix_ns"));
  manifest.contents.compacted = fields.number("compacted");
  for (const Counter& counter : kCounters) manifest.contents.*counter.field = fields.number(counter.name);
  if (fields.number("version") > 1) {
    manifest.contents.cluster_version = static_cast<uint32_t>(fields.number("cluster_version"));
    manifest.contents.system_keys = fields.number("system_keys");
  }
  manifest.contents.state = fields.hash("state");
  if (fields.number("version") > 2) {
    manifest.consistent = json.value("consistent", Json()) == true;
    manifest.omitted_count = fields.number("omitted_count");
    for (const Json& one : json.value("omitted", Json())) {
      Fields of_one(one);
      manifest.omitted.push_back({of_one.text("kind"), of_one.text("name"), of_one.text("reason")});
    }
  }
  auto files = json.find("files");
  if (!fields.ok() || files == json.end() || !files->is_array()) return std::nullopt;
  for (const Json& file : *files) {
    Fields of_file(file);
    manifest.files.push_back({of_file.text("name"), of_file.number("bytes"), of_file.hash("blake2b")});
    if (!of_file.ok()) return std::nullopt;
  }
  return manifest;
}

}  // namespace

std::string to_hex(const Hash& hash) {
  return fmt::format("{:02x}", fmt::join(hash, ""));
}

std::string backup_file_name(size_t number, std::string_view part) {
  return fmt::format("{}{}{}{}", part, part.empty() ? "" : "-", number, kChunksSuffix);
}

std::string_view backup_part(std::string_view file_name) {
  return file_name.substr(0, file_name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_"));
}

std::string encode_manifest(const BackupManifest& manifest) {
  Json json = head(manifest);
  json["files"] = Json::array();
  for (const BackupFile& file : manifest.files) {
    json["files"].push_back({{"name", file.name}, {"bytes", file.bytes}, {"blake2b", to_hex(file.hash)}});
  }
  json["checksum"] = to_hex(hash(kChecksumDomain, {json.dump()}));
  return json.dump(2) + "\n";
}

Result<BackupManifest> decode_manifest(BytesView text, const std::string& path) {
  Json json = Json::parse(text, nullptr, false);
  if (!json.is_object()) return fail(Code::CORRUPT, "{} is damaged: it is not JSON", path);
  Fields fields(json);
  if (fields.text("format") != kFormat) return fail(Code::CORRUPT, "{} is not a backup's manifest", path);
  uint64_t version = fields.number("version");
  if (version == 0 || version > kBackupVersion) {
    return fail(Code::UNSUPPORTED,
                "{} has format version {}; this build reads versions 1 to {}: use {} release", path, version,
                kBackupVersion, version > kBackupVersion ? "a newer" : "an older");
  }
  std::optional<BackupManifest> manifest = read(json);
  if (!manifest || encode_manifest(*manifest) != text) {
    return fail(Code::CORRUPT, "{} does not match its checksum", path);
  }
  for (size_t i = 0; i < manifest->files.size(); ++i) {
    if (manifest->files[i].name == backup_file_name(i + 1, backup_part(manifest->files[i].name))) continue;
    return fail(Code::CORRUPT, "{} names '{}' instead of {}", path, manifest->files[i].name,
                backup_file_name(i + 1));
  }
  return *std::move(manifest);
}

std::string summary(const BackupManifest& manifest) {
  Json json = head(manifest);
  json["files"] = manifest.files.size();
  json["stores"] = Json::array();
  uint64_t keys = manifest.contents.keys, bytes = 0;
  for (const auto& [name, contents] : manifest.stores) {
    json["stores"].push_back({{"name", name},
                              {"keys", contents.keys},
                              {"key_bytes", contents.key_bytes},
                              {"bytes", contents.bytes}});
    keys += contents.keys;
  }
  std::map<std::string_view, uint64_t> by_part;
  for (const BackupFile& file : manifest.files) {
    by_part[backup_part(file.name)] += file.bytes;
    bytes += file.bytes;
  }
  json.update(Json{{"blob_bytes", by_part["blobs"]},
                   {"log_bytes", by_part["event_logs"]},
                   {"total_keys", keys},
                   {"total_bytes", bytes},
                   {"history", manifest.history.id},
                   {"parent_history", manifest.history.parent},
                   {"history_since", manifest.history.since}});
  return json.dump();
}

}  // namespace aspen::node
