#include "core/modules/blob/verify.h"

#include "core/modules/blob/catalog.h"
#include "core/modules/blob/files.h"
#include "core/rt/env.h"

namespace aspen::blob {
namespace {

constexpr const char* kSalvagedPin = "salvaged";

Result<Layout> layout_of(const journal::File& file) {
  Indexer indexer(kChunkBytes);
  ASPEN_TRY(const uint64_t size, file.size());
  for (uint64_t offset = 0; offset < size; offset += kChunkBytes) {
    ASPEN_TRY(const Bytes chunk, read_file(file, offset, kChunkBytes));
    ASPEN_CHECK(indexer.add(chunk));
  }
  return indexer.finish();
}

// Its puts are empty if the catalog has all rows of the blob, or if the file is damaged too.
Result<module::Adoption> adopt_blob(const module::StoppedMember& member, journal::Directory& folder,
                                    const std::string& digest) {
  ASPEN_TRY(const auto file, folder.open(digest));
  ASPEN_TRY(const uint64_t size, file->size());
  ASPEN_TRY(const bool has_entry, member.has_row(entry_key(digest)));
  ASPEN_TRY(const bool has_index,
            size > kChunkBytes ? member.has_row(index_key(digest)) : Result<bool>(true));
  module::Adoption adoption;
  if (has_entry && has_index) return adoption;
  const Result<Layout> layout = layout_of(*file);
  if (!layout || layout->digest != digest) return adoption;
  if (!has_index) adoption.puts.push_back({.key = index_key(digest), .value = layout->index});
  if (has_entry) return adoption;
  const Entry entry{digest, size, kChunkBytes, kReplicasDefault, {member.id()}, {{kSalvagedPin}}};
  adoption.puts.push_back({.key = entry_key(digest), .value = encode_entry(entry)});
  adoption.omission = {"pins", "blob " + digest,
                       fmt::format("they are lost, so it has the pin {:?}", kSalvagedPin)};
  return adoption;
}

class BlobVerifier final : public module::Verifier {
 public:
  Result<> verify(module::StoppedMember& member) override {
    ASPEN_TRY(folder_, member.folder(kDirectoryName));
    if (folder_ != nullptr) {
      ASPEN_TRY(const Verified verified, verify_files(*folder_, member.path(kDirectoryName), member.stop));
      for (const Error& problem : verified.problems) member.note(std::unexpected(problem));
      if (verified.blobs > 0) member.found["blobs"] = {{"count", verified.blobs}, {"bytes", verified.bytes}};
      ASPEN_TRY(names_, folder_->list());
    }
    bool holds = member.is_data_member();  // it makes the folder when it first starts
    ASPEN_CHECK(member.for_each_row(module::Area::blob, [&](BytesView value) {
      const Result<Entry> entry = decode_entry(value);
      if (!entry || !entry->nodes().contains(member.id())) return;
      holds = true;
      if (folder_ != nullptr) member.note(check_blob(member, *entry));
    }));
    if (holds && folder_ == nullptr) member.note_missing(kDirectoryName, "this member's copies of blobs");
    if (missing_ > kNamedMax)
      member.note(fail(Code::CORRUPT, "{} more files of blobs are missing", missing_ - kNamedMax));
    return {};
  }

  Result<> adopt(module::StoppedMember& member, std::vector<module::Adoption>& adoptions) override {
    ASPEN_TRY(folder_, member.folder(kDirectoryName));
    if (folder_ == nullptr) return {};
    ASPEN_TRY(names_, folder_->list());
    for (const std::string& name : names_) {
      if (!is_digest(name)) continue;
      ASPEN_TRY(module::Adoption adoption, adopt_blob(member, *folder_, name));
      if (!adoption.puts.empty()) adoptions.push_back(std::move(adoption));
    }
    return {};
  }

 private:
  static constexpr uint64_t kNamedMax = 100;

  // A file is durable before the catalog lists it. But it is deleted once a majority has unlisted it, which
  // this member's journal may not say yet. So a file that the member was free to delete is not missed.
  Result<> check_blob(module::StoppedMember& member, const Entry& entry) {
    if (!entry.pinned(rt::system_env().wall_now())) return {};
    const std::optional<Coding>& coding = entry.coding;
    const bool coded = coding && coding->wanted && coding->nodes().size() == coding->code.shards();
    if (entry.holders.contains(member.id()) && entry.holders.size() <= entry.replicas && !coded)
      ASPEN_CHECK(check_file(member, entry.layout(), "a copy of a pinned blob"));
    const std::optional<Shard> shard = coding ? coding->shard_of(member.id()) : std::nullopt;
    if (!shard || (!coding->wanted && !entry.holders.empty())) return {};
    return check_file(member, shard->layout(entry.layout()), "a shard of a pinned blob");
  }

  Result<> check_file(module::StoppedMember& member, const Layout& layout, const char* contents) {
    const std::string name = fmt::format("{}/{}", kDirectoryName, layout.digest);
    if (!std::ranges::binary_search(names_, layout.digest)) {
      if (++missing_ <= kNamedMax) member.note_missing(name, contents);
      return {};
    }
    if (!layout.sealed) return {};
    // The hashes of a shard's pieces do not show that whole pieces are cut off.
    ASPEN_TRY(const auto file, folder_->open(layout.digest));
    ASPEN_TRY(const uint64_t size, file->size());
    if (size >= layout.size) return {};
    return fail(Code::CORRUPT, "{} has {} of {} bytes; a running member repairs it from other shards",
                member.path(name), size, layout.size);
  }

  std::shared_ptr<journal::Directory> folder_;
  std::vector<std::string> names_;  // in it, sorted
  uint64_t missing_ = 0;
};

}  // namespace

std::unique_ptr<module::Verifier> make_blob_verifier() {
  return std::make_unique<BlobVerifier>();
}

}  // namespace aspen::blob
