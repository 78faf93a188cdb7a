#include "layers/ci/nix_cache.hpp"

#include "layers/support/basics.hpp"

namespace ci {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(CachedPath, path, narinfo, digest, size, added_ms)

namespace {

// The offset and the size of a field's value.
std::pair<size_t, size_t> narinfo_span(const string& narinfo, const string& name) {
  const string lines = "\n" + narinfo, label = "\n" + name + ": ";
  const size_t at = lines.find(label);
  if (at == lines.npos || lines.rfind(label) != at || !narinfo.ends_with('\n'))
    throw Error(Code::kInvalidArgument, "the narinfo needs one line with " + name);
  const size_t begin = at + label.size() - 1;
  return {begin, narinfo.find('\n', begin) - begin};
}

string narinfo_field(const string& narinfo, const string& name) {
  const auto [begin, size] = narinfo_span(narinfo, name);
  return narinfo.substr(begin, size);
}

}  // namespace

bool is_nix_hash(string_view text) {
  return text.size() == 32 && text.find_first_not_of("0123456789abcdfghijklmnpqrsvwxyz") == text.npos;
}

string nix_public_key(const string& secret_key) {
  const size_t colon = secret_key.find(':');
  const std::optional<string> pair = layers::from_base64(secret_key.substr(colon + 1));
  if (colon == string::npos || !is_name(secret_key.substr(0, colon), ".-", 255) || !pair ||
      pair->size() != 64)
    throw aspen::UsageError(
        "--nix-key is not a secret key; make one with `nix key generate-secret --key-name NAME`");
  return secret_key.substr(0, colon + 1) + layers::to_base64(pair->substr(32));
}

aspen::BlobReader NixCache::open(const string& hash, const CachedPath& cached) const {
  return ledger_.open_blob(cached.digest, ledger_.node.name_in_store(key(hash)));
}

bool NixCache::intact(const string& hash, const CachedPath& cached) const {
  const aspen::Result<aspen::BlobInfo> blob = ledger_.node.blob_stat(cached.digest).result();
  if (!blob && blob.error().code == Code::kNotFound) return false;
  return std::ranges::count(blob->pins, ledger_.node.name_in_store(key(hash))) > 0;
}

std::optional<CachedPath> NixCache::find(const string& hash) const {
  const std::optional<aspen::Entry> entry = ledger_.node.kv_get(key(hash)).get();
  if (!entry) return std::nullopt;
  const CachedPath cached = layers::parse_json(entry->value);
  return intact(hash, cached) ? std::optional(cached) : std::nullopt;
}

aspen::BlobWriter NixCache::upload() const {
  return ledger_.node.blob_create({.pin = ledger_.node.name_in_store(key("upload")), .ttl = 1h}).get();
}

void NixCache::add(const string& hash, const string& narinfo,
                   const std::map<string, aspen::BlobInfo>& archives) const {
  CachedPath cached{narinfo_field(narinfo, "StorePath"), narinfo, {}, 0, layers::unix_ms()};
  if (!cached.path.starts_with("/nix/store/" + hash + "-") || !layers::is_utf8(narinfo))
    throw Error(Code::kInvalidArgument, "the narinfo is not that of " + hash);
  ledger_.node.transact([&](aspen::Transaction& txn) {
    const std::optional<aspen::Entry> entry = txn.get(key(hash)).get();
    if (entry && intact(hash, layers::parse_json(entry->value))) return;
    const auto archive = archives.find(narinfo_field(narinfo, "URL"));
    if (archive == archives.end() ||
        std::to_string(archive->second.size) != narinfo_field(narinfo, "FileSize"))
      throw Error(Code::kInvalidArgument, "upload the archive before its narinfo");
    cached.digest = archive->second.digest;
    cached.size = archive->second.size;
    const auto [begin, size] = narinfo_span(narinfo, "URL");
    cached.narinfo = string(narinfo).replace(begin, size, "nar/" + hash + "-" + cached.digest + ".nar");
    txn.put(key(hash), layers::json_text(cached));
    txn.pin(cached.digest, key(hash));
  });
}

Strings NixCache::evict(const std::function<bool(const CachedPath&)>& chosen) const {
  Strings paths;
  for (const aspen::Entry& entry : ledger_.node.kv_scan({.prefix = key("")})) {
    const CachedPath cached = layers::parse_json(entry.value);
    if (!chosen(cached)) continue;
    aspen::Batch batch;
    batch.check(entry.key, aspen::If::revision(entry.mod_revision)).erase(entry.key);
    for (const string& pin : {entry.key, key("upload")})
      batch.unpin(cached.digest, ledger_.node.name_in_store(pin));
    if (ledger_.node.kv_apply(batch).get().succeeded) paths.push_back(cached.path);
  }
  return paths;
}

}  // namespace ci
