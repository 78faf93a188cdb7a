#include "core/modules/blob/verify.h"

#include "core/modules/blob/catalog.h"
#include "core/modules/blob/files.h"
#include "core/rt/env.h"

namespace aspen::blob {
namespace {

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
