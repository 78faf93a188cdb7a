#include "core/modules/eventlog/verify.h"

#include "core/group/groups.h"
#include "core/module/custodian.h"
#include "core/modules/eventlog/files.h"
#include "core/modules/eventlog/protocol.h"

namespace aspen::eventlog {
namespace {

class LogVerifier final : public module::Verifier {
 public:
  Result<> verify(module::StoppedMember& member) override {
    ASPEN_TRY(folder_, member.folder(kFolder));
    if (folder_ != nullptr) ASPEN_CHECK(check_files(member));
    ASPEN_CHECK(read_titles(member));
    // A log in memory is not in the journal.
    for (const auto& [group, span] : member.logs()) {
      if (group > kFirstLogGroup && group <= node::kNamedStoreGroupsAfter)
        member.note(check_replica(member, group - kFirstLogGroup, span));
    }
    return {};
  }

  Result<> list(module::StoppedMember& member, module::SavedReplicas& replicas) override {
    ASPEN_CHECK(read_titles(member));
    for (const uint64_t id : placed_)
      replicas[kFirstLogGroup + id] = {.title = titles_.at(id), .has_files = false};
    ASPEN_TRY(folder_, member.folder(kFolder));
    if (folder_ == nullptr) return {};
    ASPEN_TRY(files_, Files::list(*folder_));
    for (const auto& [id, names] : files_) {
      ASPEN_TRY(const Files::Checkpoint found, Files::open(folder_, id, names)->read_checkpoint());
      if (!found.state) continue;
      const std::string name = fmt::format("salvaged-{:x}", id);
      module::SavedReplica& replica = replicas[kFirstLogGroup + id];
      replica = {titles_.contains(id) ? titles_.at(id) : module::object_title("log", name),
                 found.state->applied};
      if (titles_.contains(id)) continue;
      const Entry entry{.name = name,
                        .geometry = found.state->geometry,
                        .network = member.network(),
                        .founders = raft::encode(raft::Config()),
                        .first_settings = found.state->settings,
                        .settings = found.state->settings,
                        .nodes = {member.id()}};
      replica.adoption = {.key = module::system_key(module::Area::event_log, name),
                          .value = codec::encode(entry)};
    }
    return {};
  }

 private:
  Result<> read_titles(const module::StoppedMember& member) {
    return member.for_each_row(module::Area::event_log, [&](BytesView value) {
      const auto entry = codec::decode<Entry>(value, "catalog entry of a log");
      if (!entry) return;
      titles_[entry->id()] = module::object_title("log", entry->name);
      if (entry->places_on(member.id()) && entry->settings.durability != Durability::memory)
        placed_.push_back(entry->id());
    });
  }

  Result<> check_files(module::StoppedMember& member) {
    const auto note = [&](const Error& problem) { member.note(std::unexpected(problem)); };
    ASPEN_TRY(member.found["event_logs"], verify_files(folder_, note, member.stop));
    ASPEN_TRY(files_, Files::list(*folder_));
    uint64_t bytes = 0;
    for (const auto& [id, names] : files_) {
      for (const std::string& name : names) {
        ASPEN_TRY(const auto file, folder_->open(name));
        bytes += file->size().value_or(0);
      }
    }
    member.found["event_log_bytes"] = bytes;
    return {};
  }

  Result<> check_replica(module::StoppedMember& member, uint64_t id, const module::LogSpan& span) {
    const std::string name = fmt::format("{}/{:014x}.0.state", kFolder, id);
    const std::string replica = "the replica of " + (titles_.contains(id) ? titles_.at(id) : "an event log");
    ASPEN_TRY(const Files::Checkpoint found, Files::open(folder_, id, files_[id])->read_checkpoint());
    if (!found.state && found.damaged.empty()) member.note_missing(name, replica);
    if (!found.state) return {};
    const Result<raft::SnapshotMeta> restored = raft::decode_snapshot_meta(found.state->restored);
    return module::check_fit(span, found.state->applied, restored ? std::optional(*restored) : std::nullopt,
                             member.path(name) + ", " + replica);
  }

  std::shared_ptr<journal::Directory> folder_;  // null if there are no files
  Files::Names files_;
  std::map<uint64_t, std::string> titles_;
  std::vector<uint64_t> placed_;  // on this member's disk
};

}  // namespace

std::unique_ptr<module::Verifier> make_log_verifier() {
  return std::make_unique<LogVerifier>();
}

}  // namespace aspen::eventlog
