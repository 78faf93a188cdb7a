// The first byte says what the rest is: 0 and 1 a frame of the backup protocol, 2 a manifest, 3 a file of
// chunks, 4 the bodies of a snapshot's chunks, each behind its size (two bytes, little end first). Checksums
// are put right, so that what comes behind them is reached.
#include <cstdio>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "core/backup/backup_protocol.h"
#include "core/backup/backup_reader.h"
#include "core/journal/memory_directory.h"

namespace aspen::node {
namespace {

using Json = nlohmann::ordered_json;

// Bytes are refused, or they are the one encoding of what was decoded.
template <typename T>
std::string same(const Result<T>& value, BytesView bytes) {
  return !value || encode(*value) == bytes ? "" : "encoding what was decoded gives other bytes";
}

std::string check_manifest(BytesView text) {
  (void)decode_manifest(text, "manifest");
  Json json = Json::parse(text, nullptr, false);
  if (!json.is_object()) return "";
  json.erase("checksum");
  json["checksum"] = to_hex(hash("aspen/backup-manifest/1", {json.dump()}));
  const std::string whole = json.dump(2) + "\n";
  auto manifest = decode_manifest(whole, "manifest");
  if (!manifest) return "";
  (void)summary(*manifest);
  return encode_manifest(*manifest) == whole ? "" : "a manifest was read that is written otherwise";
}

// Whether all of a backup with this one file is as its manifest says.
Result<> check_backup(const Bytes& file, const kv::SnapshotContents& contents) {
  ContentHash hash;
  hash.add(file);
  const BackupManifest manifest{
      .origin = {}, .contents = contents, .files = {{backup_file_name(1), file.size(), hash.finish()}}};
  const std::map<std::string, Bytes> files = {{kManifestName, encode_manifest(manifest)},
                                              {backup_file_name(1), file}};
  ASPEN_TRY(auto reader, BackupReader::open(std::make_unique<journal::MemoryDirectory>(files), "dir"));
  BackupCheck check(*reader);
  for (bool more = true; more;) {
    ASPEN_TRY(more, check.step());
  }
  return {};
}

std::string check_chunks(BytesView rest) {
  Hash previous{};
  Bytes file;
  kv::SnapshotScan scan;
  Result<> scanned;
  while (rest.size() >= 2) {
    const size_t wanted = static_cast<uint8_t>(rest[0]) + 256u * static_cast<uint8_t>(rest[1]);
    const BytesView body = rest.substr(2, std::min(wanted, rest.size() - 2));
    rest.remove_prefix(2 + body.size());
    previous = hash("aspen/kv/snapshot/2", {hash_view(previous), body});
    const Bytes chunk = Bytes(hash_view(previous)).append(body);
    for (int shift = 0; shift < 32; shift += 8) file.push_back(static_cast<char>(chunk.size() >> shift));
    file += chunk;
    if (scanned) scanned = scan.add(chunk);
  }
  auto contents = scan.finish();
  const bool good = scanned && contents;
  if (check_backup(file, good ? *contents : kv::SnapshotContents()).has_value() == good) return "";
  return good ? "a snapshot that is whole makes a backup that is not" : "a backup of what is no snapshot";
}

std::string check(uint8_t kind, BytesView input) {
  switch (kind) {
    case 0:
      return same(decode_backup_request(input), input);
    case 1:
      return same(decode_backup_origin(input), input);
    case 2:
      return check_manifest(input);
    case 3:
      return check_backup(Bytes(input), {}) ? "a backup of nothing is whole" : "";
    default:
      return check_chunks(input);
  }
}

}  // namespace
}  // namespace aspen::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  if (size == 0) return 0;
  // A copy of exactly its size, so that a sanitizer sees any read past the end.
  const std::vector<char> copy(data + 1, data + size);
  const std::string broken = node::check(data[0] % 5, BytesView(copy.data(), copy.size()));
  if (!broken.empty()) {
    std::fprintf(stderr, "broken promise: %s\n", broken.c_str());
    std::abort();
  }
  return 0;
}
